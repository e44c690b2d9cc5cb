// The two ends of a broadcast: an encoder whose picture has a clock, and viewers who read it.
import { spawn } from 'node:child_process'
import { signedToken } from './closed.mjs'
import { stopperOf } from './mesh.mjs'
import { openPage, Person, until } from './people.mjs'

const [clockBits, clockMs] = [16, 10]
const [columns, rows, fps] = [160, 90, 30]

/** Sends a backend's request for a room, and returns the JSON of its answer. */
export async function asBackend(node, room, method, path, body) {
  const token = signedToken({ exp: Math.floor(Date.now() / 1000) + 600, video: { room, roomAdmin: true, ingressAdmin: true } })
  const res = await fetch(node.http + path, { method, headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' }, body: body && JSON.stringify(body) })
  if (!res.ok) throw new Error(`${method} ${path}: ${res.status} ${await res.text()}`)
  return res.status === 204 ? undefined : res.json()
}

/** A mesh that has just started may have no quorum yet. */
export const makeBroadcast = (node, room, terms) => until('a link is made', () => asBackend(node, room, 'POST', '/v1/broadcasts', terms))

export async function makeStreamKey(node, room) {
  const ingress = { input_type: 'RTMP_INPUT', room_name: room, participant_identity: 'obs', participant_name: 'Studio' }
  const made = await until('an ingress is made', () => asBackend(node, room, 'POST', '/twirp/livekit.Ingress/CreateIngress', ingress))
  return made.stream_key ?? made.streamKey
}

/** Returns a grey frame. Its first two stripes have the time and its complement, and the last has noise, so that it has a real bitrate. */
function frameAt(now) {
  const frame = Buffer.alloc(columns * rows)
  const time = Math.round(now / clockMs)
  for (let i = 0; i < frame.length; i++) {
    const [stripe, bit] = [Math.floor((6 * i) / frame.length), (time >> Math.floor(((i % columns) * clockBits) / columns)) & 1]
    frame[i] = stripe < 2 ? 255 * (bit ^ stripe) : stripe < 5 ? 128 : 96 + 64 * Math.random()
  }
  return frame
}

/**
 * Streams by RTMP to a node of `meridian dev` as OBS does by default: x264 at veryfast with B-frames and 250 frames between keyframes, at a constant
 * rate, and AAC. Its zerolatency variant has no B-frames and no lookahead. Returns { stop, exited }.
 */
export function startEncoder(node, key, { height = 360, zerolatency = false } = {}) {
  const rate = `${Math.round(6000 * (height / 1080) ** 2)}k`
  const args = `-v error -probesize 32 -f rawvideo -pix_fmt gray -s ${columns}x${rows} -r ${fps} -i - -f lavfi -i sine=440:r=48000 -shortest
    -vf scale=${(16 * height) / 9}:${height}:flags=neighbor,format=yuv420p -c:v libx264 -preset veryfast ${zerolatency ? '-tune zerolatency' : '-bf 3'} -g 250
    -b:v ${rate} -maxrate ${rate} -bufsize ${rate} -c:a aac -b:a 160k -ac 2 -f flv rtmp://127.0.0.1:${Number(new URL(node.http).port) + 4}/live/${key}`
  const ffmpeg = spawn('ffmpeg', args.split(/\s+/), { stdio: ['pipe', 'ignore', 'ignore'] })
  ffmpeg.stdin.on('error', () => undefined) // It exits when its node dies.
  let [began, sent] = [Date.now(), 0]
  const camera = setInterval(() => {
    for (; began + (1000 * sent) / fps <= Date.now(); sent++) ffmpeg.stdin.write(frameAt(began + (1000 * sent) / fps))
  }, 10)
  const exited = new Promise((resolve) => ffmpeg.once('exit', resolve).once('error', resolve)).then(() => clearInterval(camera))
  const stop = stopperOf(ffmpeg)
  return { exited, stop: () => (ffmpeg.stdin.destroy(), stop()) }
}

export class Viewer extends Person {
  /** Opens a link at a node, whose region it asks for. options: query, and those of openPage. */
  static async open(browser, node, code, name, { query, ...options } = {}) {
    const viewer = new Viewer(await openPage(browser.browser, { viewport: { width: 640, height: 480 }, ...options }), name)
    browser.people.add(viewer)
    viewer.requests = []
    viewer.page.on('request', (request) => viewer.requests.push(request))
    await viewer.page.goto(`${node.http}/?${new URLSearchParams({ region: node.name, ...query })}#watch=${code}`)
    return viewer
  }

  is(phase, via) {
    return this.page.locator(`[data-testid=watch][data-phase=${phase}]${via ? `[data-via=${via}]` : ''}`).waitFor()
  }

  /** Returns the time at which the frame on the screen was captured, and how long ago that is; undefined without such a frame. */
  clock() {
    return this.page.evaluate(readClock, [clockBits, clockMs])
  }

  /** Waits until it shows frames that were captured from now on. */
  async plays(via) {
    const now = Date.now()
    await until(`${this.name} shows new frames`, async () => (await this.clock())?.capturedAt > now)
    await this.is('live', via)
  }

  /** Turns the sound on, and waits for the encoder's tone. */
  async hears() {
    await this.press('Turn sound on')
    await until(`${this.name} hears the tone`, () => this.page.evaluate(hearsTone))
  }

  height() {
    return this.page.evaluate(() => document.querySelector('video')?.videoHeight)
  }
}

/** A page function. */
async function readClock([bits, unitMs]) {
  const video = [...document.querySelectorAll('video')].at(-1)
  const shown = await new Promise((resolve) => {
    video?.requestVideoFrameCallback((_, frame) => resolve(frame))
    setTimeout(resolve, 1000)
  })
  if (!shown) return undefined
  const at = Date.now() - performance.now() + shown.expectedDisplayTime
  const context = new window.OffscreenCanvas(8 * bits, 72).getContext('2d', { willReadFrequently: true })
  context.drawImage(video, 0, 0, 8 * bits, 72)
  const stripe = (y) => Array.from({ length: bits }, (_, i) => (context.getImageData(8 * i + 4, y, 1, 1).data[1] > 127) << i).reduce((a, b) => a | b)
  const [time, period] = [stripe(6), 2 ** bits]
  if (time + stripe(18) !== period - 1) return undefined
  const behindMs = ((at / unitMs - time) % period) * unitMs
  return { behindMs, capturedAt: at - behindMs }
}

/** A page function. */
async function hearsTone() {
  const media = document.querySelector('audio') ?? document.querySelector('video')
  if (media.muted || media.paused) return false
  const context = new window.AudioContext()
  const analyser = context.createAnalyser()
  context.createMediaStreamSource(media.srcObject ?? media.captureStream()).connect(analyser)
  await new Promise((resolve) => setTimeout(resolve, 500))
  const levels = new Float32Array(analyser.frequencyBinCount)
  analyser.getFloatFrequencyData(levels)
  const loudest = Math.max(...levels)
  await context.close()
  return loudest > -60 && Math.abs((levels.indexOf(loudest) * context.sampleRate) / analyser.fftSize - 440) < 40
}
