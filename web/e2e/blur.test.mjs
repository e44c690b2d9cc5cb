// Background blur, judged by the frames that leave the page and by the picture that the other side gets.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { press } from './controls.mjs'
import { openPage, Person, until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { Device, isAccessible } from './users.mjs'

/**
 * Runs in a page before all other scripts. Its camera shows a chessboard, and nobody in front of it. contrast(picture) is near 127 for that
 * board and near 0 for a blurred one. sent lists the contrast of each frame of each video track that is given to a sender.
 */
function chessboard() {
  const open = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices)
  if (!open) return
  window.cameras = []
  navigator.mediaDevices.getUserMedia = async (wanted) => {
    if (!wanted.video) return open(wanted)
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 })
    const pen = canvas.getContext('2d', { willReadFrequently: true })
    const stream = canvas.captureStream()
    const [track] = stream.getTracks()
    track.applyConstraints = async () => undefined
    const timer = setInterval(() => {
      if (track.readyState === 'ended') clearInterval(timer)
      for (let x = 0; x < 40; x++) for (let y = 0; y < 23; y++) Object.assign(pen, { fillStyle: (x + y) % 2 ? '#fff' : '#000' }).fillRect(8 * x, 8 * y, 8, 8)
    }, 500)
    window.cameras.push(track)
    return stream
  }

  const pen = new OffscreenCanvas(320, 180).getContext('2d', { willReadFrequently: true })
  window.contrast = (picture) => {
    pen.drawImage(picture, 0, 0, 320, 180)
    const greens = pen.getImageData(0, 0, 320, 180).data.filter((_, i) => i % 4 === 1)
    const mean = greens.reduce((sum, g) => sum + g, 0) / greens.length
    return mean < 60 || mean > 200 ? NaN : greens.reduce((sum, g) => sum + Math.abs(g - mean), 0) / greens.length // An empty picture is not a blurred one.
  }

  window.sent = []
  const watched = new WeakSet()
  const watch = (track) => {
    if (track?.kind !== 'video' || track.readyState === 'ended' || watched.has(track)) return
    watched.add(track)
    const write = (frame) => {
      window.sent.push(window.contrast(frame))
      frame.close()
    }
    new MediaStreamTrackProcessor({ track, maxBufferSize: 30 }).readable.pipeTo(new WritableStream({ write })).catch(() => undefined)
  }
  for (const [{ prototype }, name] of [[RTCPeerConnection, 'addTransceiver'], [RTCPeerConnection, 'addTrack'], [RTCRtpSender, 'replaceTrack']]) {
    const original = prototype[name]
    prototype[name] = function (track, ...rest) {
      watch(track)
      return original.call(this, track, ...rest)
    }
  }
}

/** Runs in a page. */
function withoutWebGL() {
  const { getContext } = HTMLCanvasElement.prototype
  HTMLCanvasElement.prototype.getContext = function (kind, options) {
    return kind === '2d' ? getContext.call(this, kind, options) : null
  }
}

const sharp = (contrast) => contrast > 80
const blurred = (contrast) => contrast < 30
const blurSwitch = ({ page }) => page.getByRole('switch', { name: /^Blur background/ })
const refusal = ({ page }) => page.getByText('The background cannot be blurred')
const remote = '.tile[data-local=false] video'

function shows({ page, name }, video, is) {
  return until(`${name}'s ${video} is ${is.name}`, async () => {
    const contrast = await page.locator(video).last().evaluate((v) => (v.videoWidth ? window.contrast(v) : NaN))
    assert.ok(is(contrast), `the contrast is ${contrast}`)
    return true
  }, { interval: 500 })
}

/** Waits for some more frames, and fails if any since the last call was not blurred. */
async function sendsOnlyBlurred({ page, name }) {
  await until(`${name} sends frames`, () => page.evaluate(() => window.sent.length >= 3))
  assert.deepEqual((await page.evaluate(() => window.sent.splice(0))).filter((contrast) => !blurred(contrast)), [])
}

/** Opens the lobby of a room. requests lists the URLs that the page asks for. */
async function inLobby(browser, node, room) {
  const page = await openPage(browser.browser, { viewport: { width: 390, height: 844 }, before: [chessboard] })
  const person = Object.assign(new Person(page, 'Ada'), { requests: [] })
  browser.people.add(person)
  person.context.on('request', (r) => person.requests.push(r.url()))
  await page.goto(`${node.http}/?${new URLSearchParams({ room, name: 'Ada', region: node.name, video: '360', codec: 'vp8' })}`)
  await shows(person, '.preview video', sharp)
  return person
}

describe('background blur', () => {
  const scene = useMesh('blur-mesh', { flags: ['--enable-unsafe-swiftshader'] }) // WebGL without a GPU

  scene('is loaded on request from the own origin, and holds from the first frame', async ({ mesh, us, room, browser, join }) => {
    const ada = await inLobby(browser, us, room)
    const model = () => ada.requests.filter((url) => /blurrer|vision_wasm|tflite/.test(url))
    assert.deepEqual(model(), [])
    await blurSwitch(ada).click()
    await shows(ada, '.preview video', blurred)
    await isAccessible(ada.page)
    assert.deepEqual([...new Set(model().map((url) => new URL(url).origin))], [us.http])

    await ada.control('join').click()
    const grace = await join(us, 'Grace', { before: [chessboard] })
    await shows(grace, remote, blurred)
    await sendsOnlyBlurred(ada)

    await press(ada.page, 'camera')
    await grace.page.locator(remote).waitFor({ state: 'detached' })
    await press(ada.page, 'camera')
    await shows(grace, remote, blurred)
    await sendsOnlyBlurred(ada)

    await press(ada.page, 'settings')
    await blurSwitch(ada).click()
    await shows(grace, remote, sharp)
    assert.ok((await ada.page.evaluate(() => window.sent)).some(sharp))
    await blurSwitch(ada).evaluate(async (input) => {
      input.click()
      do await new Promise((r) => setTimeout(r))
      while (!input.checked)
      window.sent = []
    })
    await shows(grace, remote, blurred)
    await sendsOnlyBlurred(ada)

    // The page measures its distance to every edge.
    const origins = mesh.regions.map((r) => r.http)
    assert.deepEqual(ada.requests.filter((url) => !origins.includes(new URL(url).origin)), [])
  })

  scene('holds in a call that is answered, where the camera replaces a stand-in', async ({ us, browser }) => {
    const [alice, bob] = await Promise.all(['Alice', 'Bob'].map((name) => Device.start(browser, us, { name, before: [chessboard] })))
    await bob.page.evaluate(() => localStorage.setItem('meridian.prefs', JSON.stringify({ blur: true })))
    await bob.page.reload()
    await bob.online()
    await alice.press('Video call Bob')
    await bob.rings(alice)
    await until('Bob has connected while it rings', () => bob.page.evaluate(() => window.__meridian?.room.localParticipant.trackPublications.size === 2))
    await bob.page.evaluate(() => (window.sent = []))
    await bob.press('Answer with video')
    await shows(alice, remote, blurred)
    await sendsOnlyBlurred(bob)
  })

  scene('runs its model in WebGL where there is a GPU', async ({ us, room, browser }) => {
    const ada = await inLobby(browser, us, room)
    await ada.page.evaluate(() => {
      const { getExtension } = WebGL2RenderingContext.prototype
      WebGL2RenderingContext.prototype.getExtension = function (name) {
        return name === 'WEBGL_debug_renderer_info' ? null : getExtension.call(this, name) // which would give away the emulation
      }
    })
    await blurSwitch(ada).click()
    await shows(ada, '.preview video', blurred)
    assert.doesNotMatch(ada.log.join('\n'), /delegate for CPU/)
  })

  for (const [without, deprive] of [
    ['WebGL', (page) => page.evaluate(withoutWebGL)],
    ['the model', (page) => page.route('**/*.tflite', (route) => route.abort())],
  ]) {
    scene(`says so without ${without}, and keeps the camera off`, async ({ us, room, browser }) => {
      const ada = await inLobby(browser, us, room)
      await deprive(ada.page)
      await blurSwitch(ada).click()
      await refusal(ada).waitFor()
      await ada.control('join').click()
      await ada.connected()
      await press(ada.page, 'camera')
      await refusal(ada).waitFor()
      assert.deepEqual(await ada.page.evaluate(() => [window.sent, window.cameras.filter((c) => c.readyState === 'live').length]), [[], 0])

      await press(ada.page, 'settings')
      await blurSwitch(ada).click()
      await refusal(ada).waitFor({ state: 'detached' })
      await ada.control('close-sheet').click()
      await press(ada.page, 'camera')
      await shows(ada, '.tile video', sharp)
    })
  }
})
