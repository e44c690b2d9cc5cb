// A viewer of the clip of `meridian bench ingress`. It prints {} when it is ready. Then each line of stdin is a command, and gets a line of JSON:
//
//   {"do":"join","url":"ws://…","token":"…"}   watches with the SDK, and answers after the first frame
//   {"do":"whep","url":"http://…"}             the same by WHEP
//   {"do":"look"}                              the frames that were shown and the beeps that were played since the last command
//   {"do":"leave"}                             the same, and stops watching
import { createInterface } from 'node:readline'
import { openSDKPage } from './sdkpage.mjs'

const page = await openSDKPage()
await page.evaluate(defineViewer)
process.stdout.write('{}\n')
for await (const line of createInterface({ input: process.stdin })) {
  const answer = await page.evaluate((c) => window.commands[c.do](c), JSON.parse(line)).catch((err) => ({ error: err.message.split('\n')[0] }))
  process.stdout.write(`${JSON.stringify(answer)}\n`)
}
await page.context().browser().close()
process.exit()

/** Defines window.commands. A page function. */
function defineViewer() {
  const numberBits = 8 // as in bench/ingest/clip.go
  const [frames, beeps] = [[], []]
  const origin = Date.now() - performance.now()
  let video, hangUp

  /** Returns the number in the stripe at the top of the frame, if its complement agrees. */
  async function readNumber() {
    const frame = new window.VideoFrame(video)
    const { width, height } = frame.visibleRect
    const rect = { x: 0, y: 2 * Math.round(height / 40), width, height: 2 }
    const row = new Uint8Array(frame.allocationSize({ rect }))
    await frame.copyTo(row, { rect })
    frame.close()
    let bits = 0
    for (let i = 0; i < 2 * numberBits; i++) if (row[Math.floor(((i + 0.5) * width) / (2 * numberBits))] > 127) bits |= 1 << i
    const number = bits % (1 << numberBits)
    return number + (bits >> numberBits) === (1 << numberBits) - 1 ? number : undefined
  }

  /** Notes when the browser takes the start of each beep from its jitter buffer. */
  async function listen(track) {
    let loudAt = 0
    for await (const chunk of new window.MediaStreamTrackProcessor({ track, maxBufferSize: 50 }).readable) {
      const [now, samples] = [origin + performance.now(), new Float32Array(chunk.numberOfFrames)]
      chunk.copyTo(samples, { planeIndex: 0, format: 'f32-planar' })
      const loud = samples.findIndex((s) => Math.abs(s) > 0.15)
      if (loud >= 0 && now - loudAt > 1000) beeps.push(now + (1000 * loud) / chunk.sampleRate)
      if (loud >= 0) loudAt = now
      chunk.close()
    }
  }

  /** The milliseconds from the jitter buffer to the speaker. */
  async function playoutDelay() {
    const playout = [...(await window.connections.findLast((c) => c.getReceivers().length).getStats()).values()].find((s) => s.type === 'media-playout')
    return playout?.totalSamplesCount ? (1000 * playout.totalPlayoutDelay) / playout.totalSamplesCount : 0
  }

  async function watch(connect) {
    const began = performance.now()
    video = document.body.appendChild(Object.assign(document.createElement('video'), { autoplay: true, width: 320 }))
    const first = Promise.withResolvers()
    const shown = async (_, { expectedDisplayTime }) => {
      video.requestVideoFrameCallback(shown)
      const number = await readNumber()
      if (number === undefined) return
      frames.push({ at: origin + expectedDisplayTime, number })
      first.resolve(expectedDisplayTime - began)
    }
    video.requestVideoFrameCallback(shown)
    setTimeout(() => first.reject(new Error('no frame of the clip within 30 s')), 30_000)
    await connect((track) => {
      if (track.kind === 'video') return (video.srcObject = new MediaStream([track]))
      document.body.append(Object.assign(new Audio(), { autoplay: true, srcObject: new MediaStream([track]) }))
      listen(track)
    })
    return { first_frame_ms: await first.promise }
  }

  window.commands = {
    join: ({ url, token }) => watch(async (play) => {
      const room = new window.LivekitClient.Room()
      hangUp = () => room.disconnect()
      await room.on('trackSubscribed', (track) => play(track.mediaStreamTrack)).connect(url, token)
    }),
    whep: ({ url }) => watch(async (play) => {
      const connection = new RTCPeerConnection()
      hangUp = () => connection.close()
      connection.ontrack = ({ track }) => play(track)
      for (const kind of ['video', 'audio']) connection.addTransceiver(kind, { direction: 'recvonly' })
      await connection.setLocalDescription()
      const answer = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/sdp' }, body: connection.localDescription.sdp })
      if (!answer.ok) throw new Error(`WHEP: ${answer.status} ${await answer.text()}`)
      await connection.setRemoteDescription({ type: 'answer', sdp: await answer.text() })
    }),
    async look() {
      const delay = await playoutDelay()
      return { frames: frames.splice(0), beeps: beeps.splice(0).map((at) => at + delay), lines: video.videoHeight }
    },
    async leave() {
      const seen = await window.commands.look()
      await hangUp()
      document.body.replaceChildren()
      return seen
    },
  }
}
