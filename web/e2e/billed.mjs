// The participants of `meridian bench bill`, all in one browser. Each line of stdin is a command, and gets a line of JSON:
//
//   node billed.mjs CLIP LINES
//   {"do":"join","people":[{"url":"ws://…","token":"…","publishes":true}],"tile":360,"library":true,"direct":false}
//   {"do":"look"}     what was seen since the last look, in the format of report in bench/bill
//   {"do":"leave"}
import { execFileSync } from 'node:child_process'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { defineCamera } from './camera.mjs'
import { addHelper } from './helper.mjs'
import { speech } from './perceived.mjs'
import { openSDKPage } from './sdkpage.mjs'

const [clip, lines] = [process.argv[2], Number(process.argv[3])]
const page = await open().catch((err) => {
  console.error(err.message.split('\n')[0]) // the rest is the browser's log
  process.exit(1)
})
const devTools = await page.context().browser().newBrowserCDPSession()
process.stdout.write('{}\n')
for await (const line of createInterface({ input: process.stdin })) {
  const answer = await page.evaluate((c) => window.obey(c), JSON.parse(line)).catch((err) => ({ error: err.message.split('\n')[0] }))
  const { processInfo } = await devTools.send('SystemInfo.getProcessInfo')
  process.stdout.write(`${JSON.stringify({ ...answer, cpu_s: processInfo.reduce((sum, p) => sum + p.cpuTime, 0) })}\n`)
}
await page.context().browser().close()
process.exit()

async function open() {
  const size = `${(lines * 16) / 9}:${lines}`
  const args = ['-v', 'error', '-i', clip, '-t', '7', '-vf', `fps=20,scale=${size}`, '-pix_fmt', 'yuv420p', '-f', 'rawvideo', '-']
  let frames
  try {
    frames = execFileSync('ffmpeg', args, { maxBuffer: 1 << 30, stdio: 'pipe' })
  } catch (cause) {
    throw new Error(cause.code === 'ENOENT' ? 'the cameras need ffmpeg: install it' : `ffmpeg finds no video in ${clip}: name another --clip`, { cause })
  }
  const files = createServer((req, res) => (req.url === '/frames' ? res.end(frames) : res.setHeader('content-type', 'text/html').end('<!doctype html><body style="margin:0">')))
  await new Promise((listening) => files.listen(0, '127.0.0.1', listening))
  const page = await openSDKPage({ at: `http://localhost:${files.address().port}` })
  await page.setViewportSize({ width: 2600, height: 1600 })
  await addHelper(page)
  await page.evaluate(defineCamera)
  await page.evaluate(definePeople, [lines, speech()])
  return page
}

/** Defines window.obey(command). A page function. */
async function definePeople([lines, wav]) {
  Object.defineProperty(navigator, 'hardwareConcurrency', { value: 8 }) // The library chooses as on a laptop, whatever this machine is.
  const all = new Uint8Array(await (await fetch('/frames')).arrayBuffer())
  const frameBytes = (lines * lines * 16 * 1.5) / 9
  window.footage = Array.from({ length: all.length / frameBytes }, (_, i) => all.subarray(i * frameBytes, (i + 1) * frameBytes))
  const camera = window.camera(lines)
  const audio = new AudioContext({ sampleRate: 48000 })
  const buffer = await audio.decodeAudioData(Uint8Array.from(atob(wav), (c) => c.charCodeAt(0)).buffer)
  await audio.resume()

  let people = []
  let news = { ssim: [], frames: 0, redundant_bytes: 0 }

  /** Posts the bytes of the copies in audio that arrives as RED (RFC 2198). A worker function. */
  function countCopies() {
    const transform = (frame, out) => {
      const data = new Uint8Array(frame.data)
      if (frame.getMetadata().mimeType === 'audio/red') for (let i = 0; data[i] & 0x80; i += 4) postMessage(4 + (((data[i + 2] & 3) << 8) | data[i + 3]))
      out.enqueue(frame)
    }
    self.onrtctransform = ({ transformer: t }) => t.readable.pipeThrough(new TransformStream({ transform })).pipeTo(t.writable).catch(() => undefined)
  }
  const counter = new Worker(URL.createObjectURL(new Blob([`(${countCopies})()`])))
  counter.onmessage = ({ data }) => (news.redundant_bytes += data)
  const count = (receiver) => receiver.track.kind === 'audio' && (receiver.transform ??= new window.RTCRtpScriptTransform(counter))
  window.RTCPeerConnection = class extends window.RTCPeerConnection {
    constructor(config) {
      super(config)
      this.viaServer = config?.viaServer
      if (this.viaServer) this.addEventListener('track', ({ receiver }) => count(receiver))
    }

    addTransceiver(...args) { // A receiver takes a transform only when it is new.
      const transceiver = super.addTransceiver(...args)
      if (this.viaServer) count(transceiver.receiver)
      return transceiver
    }
  }

  /** Adds a video, and compares two frames a second with the camera's. */
  function tile(height) {
    const video = Object.assign(document.createElement('video'), { muted: true, autoplay: true })
    video.style.cssText = `display:inline-block;width:${(height * 16) / 9}px;height:${height}px`
    document.body.append(video)
    let [comparedAt, counted] = [0, 0]
    const shown = async (_, { presentedFrames }) => {
      video.requestVideoFrameCallback(shown)
      news.frames += presentedFrames - counted
      counted = presentedFrames
      const at = Date.now()
      if (at - comparedAt < 500) return
      comparedAt = at
      const frame = new window.VideoFrame(video)
      const age = await window.age(frame, at)
      if (age !== undefined) {
        const ssim = await window.ssim(frame, at - age, lines, lines / height)
        news.ssim.push(ssim)
      }
      frame.close()
    }
    video.requestVideoFrameCallback(shown)
    return video
  }

  /** People take turns to speak, for 3.5 s each. */
  function microphone(index, speakers) {
    const [mouth, gate, out] = [new AudioBufferSourceNode(audio, { buffer, loop: true }), new GainNode(audio), new MediaStreamAudioDestinationNode(audio, { channelCount: 1 })]
    for (let turn = 0; turn < 1000; turn++) gate.gain.setValueAtTime(Number(turn % speakers === index), audio.currentTime + 3.5 * turn)
    mouth.connect(gate).connect(out)
    mouth.start()
    return { track: out.stream.getAudioTracks()[0], stop: () => mouth.stop() }
  }

  const commands = {
    async join({ people: list, tile: height, library, direct }) {
      const speakers = list.filter((p) => p.publishes).length
      for (const [i, { url, token, publishes }] of list.entries()) {
        const room = new window.LivekitClient.Room({ adaptiveStream: { pixelDensity: 1 }, dynacast: true, webAudioMix: { audioContext: audio } })
        const me = { room }
        people.push(me)
        const tiles = {}
        room.on('trackSubscribed', (track, _, from) => (track.kind === 'video' ? track.attach((tiles[from.identity] ??= tile(height))) : track.attach()))
        if (library) new window.Meridian.CodecChoice(room)
        if (direct) {
          const onChange = () => {
            if (me.path.video) (me.tile ??= tile(height)).srcObject ??= me.path.video.stream
          }
          me.path = new window.Meridian.DirectPath(room, { onChange })
          me.path.allow('no_worse')
        }
        await room.connect(url, token, { rtcConfig: { viaServer: true } })
        if (!publishes) continue
        me.microphone = microphone(i, speakers)
        await Promise.all([[camera.clone(), 'camera'], [me.microphone.track, 'microphone']].map(([track, source]) => room.localParticipant.publishTrack(track, { source })))
      }
    },
    async look() {
      const reports = await Promise.all(window.connections.filter((c) => c.connectionState === 'connected').map((c) => c.getStats()))
      const out = { ...news, kinds: {}, direct: people.filter((p) => p.path?.active).length, codecs: [] }
      news = { ssim: [], frames: 0, redundant_bytes: 0 }
      for (const report of reports) {
        for (const s of report.values()) {
          if (s.type !== 'inbound-rtp') continue
          out.kinds[s.ssrc] = s.kind
          if (s.framesPerSecond) out.codecs.push(`${report.get(s.codecId)?.mimeType.slice('video/'.length)} ${s.frameHeight}p`)
        }
      }
      return out
    },
    async leave() {
      await Promise.all(people.map(({ room }) => room.disconnect()))
      for (const p of people) p.microphone?.stop()
      people = []
      document.body.replaceChildren()
    },
  }
  window.obey = (command) => commands[command.do](command)
}
