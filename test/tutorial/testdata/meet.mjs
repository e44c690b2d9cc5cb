// meet.mjs SCREENSHOT: Alice and Bob join the app of docs/tutorials/web-app.md, and report when they see and hear each other. At Ctrl-C,
// Bob closes his window. The Go test that runs this script has the deadline.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { launchChromium } from '../../../web/e2e/chromium.mjs'

const { chromium } = createRequire(new URL('../../../web/', import.meta.url))('playwright-core')
const interrupted = once(process, 'SIGINT')
const browser = await launchChromium(chromium, { cameraFps: 5, stock: true, handleSIGINT: false })

async function join(name) {
  const page = await browser.newPage({ viewport: { width: 900, height: 420 }, permissions: ['camera', 'microphone'] })
  page.setDefaultTimeout(0)
  page.on('pageerror', (error) => {
    throw error
  })
  await page.goto('http://127.0.0.1:3000')
  await page.getByLabel('Your name').fill(name)
  await page.getByRole('button', { name: 'Join' }).click()
  const status = await page.getByRole('status').filter({ hasText: /./ }).textContent()
  if (status !== 'You are in the room standup.') throw new Error(`${name}: ${status}`)
  return page
}

const tile = (page, name) => page.locator('figure', { hasText: name })

/** Waits until a tile has shown ten frames. */
function sees(page, name) {
  return tile(page, name).locator('video').evaluate(async (video) => {
    for (let frames = 0; frames < 10; frames++) await new Promise((shown) => video.requestVideoFrameCallback(shown))
  })
}

/** Waits until a tile plays a sound that is not silence. The fake microphone beeps. */
function hears(page, name) {
  return tile(page, name).locator('audio').evaluate(async (audio) => {
    const context = new AudioContext()
    const analyser = new AnalyserNode(context, { fftSize: 32768 })
    context.createMediaStreamSource(audio.srcObject).connect(analyser)
    const samples = new Float32Array(analyser.fftSize)
    while (audio.paused || !samples.some((sample) => Math.abs(sample) > 0.01)) {
      await new Promise((later) => setTimeout(later, 100))
      analyser.getFloatTimeDomainData(samples)
    }
  })
}

const pages = { alice: await join('alice'), bob: await join('bob') }
const report = []
for (const [name, other] of [['alice', 'bob'], ['bob', 'alice']]) {
  await Promise.all([sees(pages[name], name), sees(pages[name], other), hears(pages[name], other)])
  report.push(`${name} sees and hears ${other}`)
}
await pages.alice.screenshot({ path: process.argv[2] })
console.log(report.join('\n'))

await interrupted
await pages.bob.close({ runBeforeUnload: true })
await tile(pages.alice, 'bob').waitFor({ state: 'detached' })
await sees(pages.alice, 'alice')
console.log('bob has left, and alice sees only herself')
await browser.close()
