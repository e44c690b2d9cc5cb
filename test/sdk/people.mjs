// Runs in the page: participants, their cameras and microphones, and what they see and hear.

/** The deadline of every wait, in milliseconds. Only a hang reaches it. */
const patience = 120_000

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms))
export const bytes = (s) => new TextEncoder().encode(s)
export const text = (b) => new TextDecoder().decode(b)

export function expect(ok, what) {
  if (!ok) throw new Error(what)
}

export async function eventually(what, probe) {
  for (const end = Date.now() + patience; ; await sleep(50)) {
    const got = await probe()
    if (got) return got
    if (Date.now() > end) throw new Error(`${what}: not within ${patience} ms`)
  }
}

/** The next event for which test is true. */
export function next(room, name, test = () => true) {
  const promise = new Promise((resolve, reject) => {
    const timer = setTimeout(() => finish(reject, new Error(`${room.localParticipant.identity} gets no ${name} for ${test}`)), patience)
    const listener = (...args) => {
      try {
        if (test(...args)) finish(resolve, args)
      } catch (err) {
        finish(reject, err)
      }
    }
    const finish = (how, value) => {
      clearTimeout(timer)
      room.off(name, listener)
      how(value)
    }
    room.on(name, listener)
  })
  promise.catch(() => {}) // it may fail before somebody awaits it
  return promise
}

/** The returned function fails if there was such an event since. */
export function never(room, name, test) {
  let count = 0
  const listener = (...args) => (count += test(...args) ? 1 : 0)
  room.on(name, listener)
  return async () => {
    await sleep(100)
    room.off(name, listener)
    expect(count === 0, `${room.localParticipant.identity} got ${name}`)
  }
}

/** A camera of 640×360 pixels whose picture moves. */
export function camera() {
  const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 })
  const pen = canvas.getContext('2d')
  const stream = canvas.captureStream(8)
  const track = stream.getVideoTracks()[0]
  let x = 0
  const timer = setInterval(() => {
    if (track.readyState === 'ended') clearInterval(timer)
    pen.fillStyle = `hsl(${(x += 7) % 360} 80% 50%)`
    pen.fillRect(x % 600, 100, 40, 40)
  }, 125)
  return track
}

let speakers
/** A microphone with a steady tone. */
export function microphone() {
  speakers ??= new AudioContext()
  const tone = new OscillatorNode(speakers, { frequency: 440 })
  const out = speakers.createMediaStreamDestination()
  tone.connect(out)
  tone.start()
  return out.stream.getAudioTracks()[0]
}

const grew = async (who, of, source, counter, more) => {
  const value = async () => (await who.stats(of, source))[counter] ?? 0
  let from
  await eventually(`${who.localParticipant.identity} gets ${source} of ${of.localParticipant.identity}`, async () => {
    const now = await value()
    if (from === undefined || now < from) from = now // a new connection counts from 0
    return now >= from + more
  }).catch(async (err) => {
    throw new Error(`${err.message}; ${await subscription(who, of, source)}`)
  })
}

/** What a participant knows of another's source, for the message of a failure. */
async function subscription(who, of, source) {
  const publication = who.getParticipantByIdentity(of.localParticipant.identity)?.getTrackPublication(source)
  const { packetsReceived, packetsLost, framesReceived, framesDecoded, pliCount } = await who.stats(of, source)
  const sender = of.localParticipant.getTrackPublication?.(source)?.track?.sender
  const sent = [...((await sender?.getStats())?.values() ?? [])].filter((s) => s.type === 'outbound-rtp').map((s) => s.packetsSent)
  return JSON.stringify({
    states: [who.state, of.state], sid: publication?.trackSid, subscribed: publication?.isSubscribed, stream: publication?.track?.streamState,
    sent, packetsReceived, packetsLost, framesReceived, framesDecoded, pliCount,
  })
}

/** Waits until a camera arrives in some width. A failure says what its publisher sends, and what limits that. */
export async function awaitWidth(who, of, test) {
  const width = async () => (await who.stats(of, 'camera')).frameWidth
  await eventually(`a width for ${test}`, async () => test(await width())).catch(async (err) => {
    const report = await of.localParticipant.getTrackPublication('camera').track.sender.getStats()
    const sent = [...report.values()].filter((s) => s.type === 'outbound-rtp')
      .map((s) => [s.frameWidth, s.framesPerSecond, s.qualityLimitationReason])
    throw new Error(`${err.message}; it is ${await width()}, and the publisher sends ${JSON.stringify(sent)}`)
  })
}

/** Waits for new frames of a source. */
export const frames = (who, of, source = 'camera') => grew(who, of, source, 'framesDecoded', 3)
/** Waits for sound of a source. Browsers decode it only while it is played. */
export const sound = (who, of, source = 'microphone') => grew(who, of, source, 'totalAudioEnergy', 1e-6)

/** Adds stats(), and plays sound. */
function observed(room) {
  room.stats = async (of, source) => {
    const track = room.getParticipantByIdentity(of.localParticipant.identity)?.getTrackPublication(source)?.track
    const report = await track?.receiver?.getStats()
    return [...(report?.values() ?? [])].find((s) => s.type === 'inbound-rtp') ?? {}
  }
  room.on('trackSubscribed', (track) => track.kind === 'audio' && document.body.append(track.attach()))
  room.on('trackUnsubscribed', (track) => track.detach().forEach((view) => view.remove()))
  return room
}

/** Joins with a camera and a microphone, and waits until it sees and hears the other participant. It stays in the room. */
export async function call({ lk, url, token, other, media = [camera(), microphone()] }) {
  const me = observed(new lk.Room())
  await me.connect(url, token)
  await me.localParticipant.publishTrack(media[0], { source: lk.Track.Source.Camera })
  await me.localParticipant.publishTrack(media[1], { source: lk.Track.Source.Microphone })
  const them = { localParticipant: { identity: other } }
  await frames(me, them)
  await sound(me, them)
}

/** join(name, node, options) opens a Room of the SDK. node is an index into urls. */
export function meeting({ lk, urls, token, room, all }) {
  return async (name, node, options = {}) => {
    const who = observed(new lk.Room({ dynacast: false, ...options.room }))
    await who.connect(urls[node], await token(options.in ?? room, name, options.grant), options.connect)
    all.push(who)
    return who
  }
}

/** Runs one scenario. The three participants are kept between scenarios, and join again if they are gone. */
export async function play(setup, run) {
  setup.all ??= []
  const join = meeting(setup)
  setup.people ??= {}
  const people = setup.people
  await Promise.all(['alice', 'bob', 'carol'].map(async (name, i) => {
    if (people[name]?.state === 'connected') return
    people[name] = await join(name, i)
    if (i > 0) return
    const { Source } = setup.lk.Track
    await people.alice.localParticipant.publishTrack(camera(), { source: Source.Camera, name: 'cam' })
    await people.alice.localParticipant.publishTrack(microphone(), { source: Source.Microphone, name: 'mic' })
  }))
  try {
    await run({ ...setup, ...people, join })
  } catch (err) {
    // The next scenario starts anew, so that one failure is reported once.
    await Promise.all(setup.all.splice(0).map((who) => who.disconnect()))
    throw err
  }
}
