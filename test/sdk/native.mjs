// Callers on @livekit/rtc-node, for `meridian chaos --native`. That package is LiveKit's Rust SDK on libwebrtc. The commands and answers are those of
// web/e2e/stamped.mjs, but a join names its number of peer connections, and there are no listeners:
//
//   {"do":"join","caller":0,"url":"ws://…","token":"…","connections":2}
//
// The SDK gives no access to encoded frames. So the sound is stamped by a tune, and counts as arriving whenever the decoder plays a further note.
import { createInterface } from 'node:readline'
import { Listener, sampleRate, tune } from './tune.mjs'

// The SDK logs to stdout, which is for the answers.
const write = process.stdout.write.bind(process.stdout)
process.stdout.write = process.stderr.write.bind(process.stderr)
const lk = await import('@livekit/rtc-node')
if (process.env.VERBOSE) {
  new lk.VideoSource(2, 2) // The first object creates the bridge to Rust, whose log the SDK drops.
  globalThis._ffiClientInstance.on('ffi_event', ({ message }) => {
    for (const r of message.case === 'logs' ? message.value.records : []) if (r.target.startsWith('livekit')) console.error(new Date().toISOString(), r.message.slice(0, 200))
  })
}

const [width, height, rate] = [160, 90, 20]
const number = (participant) => Number(participant.identity.split('-')[1])
const streams = new Map()
let callers = []

const microphone = new lk.AudioSource(sampleRate, 1)
const camera = new lk.VideoSource(width, height)
void (async () => {
  for (const samples = tune(); ;) await microphone.captureFrame(new lk.AudioFrame(samples, sampleRate, 1, samples.length)) // It waits while the queue is full.
})()
const picture = new Uint8Array(width * height * 1.5)
setInterval(() => {
  const bar = width * (Math.floor(performance.now() / 50) % height)
  camera.captureFrame(new lk.VideoFrame(picture.fill(128).fill(220, bar, bar + width), width, height, lk.VideoBufferType.I420))
}, 1000 / rate)

/** The start and end of a gap that lasts until now, if it is over two seconds. */
const outage = (gap) => (gap > 2000 ? [[Date.now() - gap, Date.now()]] : [])

function arrived(to, from, kind) {
  const [key, now] = [`${to} ${from} ${kind}`, performance.now()]
  const { gap = 0, outages = [], last = now } = streams.get(key) ?? {}
  streams.set(key, { to, from, kind, gap: Math.max(gap, now - last), outages: [...outages, ...outage(now - last)], last: now })
}

/** Notes what a track brings until the returned reader is cancelled. */
function watch(to, from, track) {
  const listener = track.kind === lk.TrackKind.KIND_AUDIO && new Listener()
  const reader = (listener ? new lk.AudioStream(track, { sampleRate, frameSizeMs: 20 }) : new lk.VideoStream(track)).getReader()
  void (async () => {
    for (let frame; !(frame = await reader.read()).done;) {
      if (!listener || listener.hearsNextNote(frame.value.data)) arrived(to, from, listener ? 'audio' : 'video')
    }
  })()
  return reader
}

const commands = {
  async join({ caller, url, token, connections }) {
    const room = new lk.Room()
    const me = { caller, room, ended: 0, readers: new Map() }
    callers.push(me)
    room.on(lk.RoomEvent.TrackSubscribed, (track, publication, from) => me.readers.set(publication, watch(caller, number(from), track)))
    room.on(lk.RoomEvent.TrackUnsubscribed, (_, publication) => {
      me.ended++
      void me.readers.get(publication)?.cancel()
    })
    room.on(lk.RoomEvent.ParticipantDisconnected, () => me.ended++)
    await room.connect(url, token, { autoSubscribe: true, dynacast: false, singlePeerConnection: connections === 1 })
    const publish = (track, options) => room.localParticipant.publishTrack(track, new lk.TrackPublishOptions(options))
    await publish(lk.LocalAudioTrack.createAudioTrack('microphone', microphone), { source: lk.TrackSource.SOURCE_MICROPHONE, dtx: false, red: false })
    await publish(lk.LocalVideoTrack.createVideoTrack('camera', camera), { source: lk.TrackSource.SOURCE_CAMERA, simulcast: false })
    const { subscriberStats } = await room.getRtcStats()
    if ((subscriberStats.length > 0 ? 2 : 1) !== connections) throw new Error(`the SDK does not use ${connections} peer connections`)
  },
  async leave() {
    await Promise.all(callers.flatMap(({ readers }) => [...readers.values()].map((reader) => reader.cancel())))
    await Promise.all(callers.map(({ room }) => room.disconnect()))
    callers = []
    streams.clear()
  },
  look() {},
  explain: () => callers.flatMap(({ caller, room }) => [...room.remoteParticipants.values()].map((from) => {
    const subscribed = [...from.trackPublications.values()].filter((p) => p.track)
    return `${caller}←${number(from)} ${subscribed.length} of ${from.trackPublications.size} tracks`
  })).join(', '),
}

async function obey(command) {
  const detail = await commands[command.do](command)
  const now = performance.now()
  const flowing = [...streams.values()].map(({ to, from, kind, gap, outages, last }) => ({ to, from, kind, gap: Math.max(gap, now - last), outages: [...outages, ...outage(now - last)], age: now - last }))
  if (command.restart) for (const s of streams.values()) Object.assign(s, { gap: 0, outages: [] })
  return {
    detail,
    streams: flowing,
    callers: callers.map(({ caller, room, ended }) => ({
      caller, ended, state: lk.ConnectionState[room.connectionState], id: room.localParticipant?.sid, sees: [...room.remoteParticipants.values()].map((p) => p.sid),
    })),
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const answer = await obey(JSON.parse(line)).catch((err) => ({ error: err.message }))
  write(`${JSON.stringify(answer)}\n`)
}
process.exit()
