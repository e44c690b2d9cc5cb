// A participant of a call in a browser, with camera, microphone and the others' videos. It prints an empty JSON object when it is ready and
// joins when it reads a line; each later line is the path for a screenshot. Four times a second it prints received and shown media as a line
// of JSON, until stdin ends. `meridian bench call` runs several and evaluates their output.
//
//   node caller.mjs ws://10.77.0.1:7880 TOKEN LINES OTHERS [perceive] [staccato] [helper]
//
// With "perceive" it speaks, and reports what it hears and sees; "staccato" chooses that speech.
// With "helper" it connects through the TypeScript library.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { defineCamera } from './camera.mjs'
import { definePerceive, speech } from './perceived.mjs'
import { openSDKPage, tell } from './sdkpage.mjs'
import { defineWatch } from './seen.mjs'
import { defineVoice } from './voice.mjs'

const [url, token, lines, others, ...options] = process.argv.slice(2)
const wav = options.includes('perceive') && speech(options.includes('staccato'))
const page = await openSDKPage().catch((err) => {
  console.error(err.message.split('\n')[0]) // the rest is the browser's log
  process.exit(1)
})
for (const define of [defineWatch, defineVoice, defineCamera, definePerceive]) await page.evaluate(define)
if (options.includes('helper')) await (await import('./helper.mjs')).addHelper(page)
const commands = createInterface({ input: process.stdin })
process.stdout.write('{}\n')
await once(commands, 'line')
commands.on('line', async (file) => {
  await page.screenshot({ path: file })
  process.stdout.write(`${JSON.stringify({ saved: file })}\n`)
})
await page.evaluate(call, [url, token, Number(lines), Number(others), wav])
await tell(page, 250)

async function call([url, token, lines, others, wav]) {
  // A higher pixel density requests large frames for small elements. Drawing them in full size needs more than two processors.
  const room = new window.LivekitClient.Room({ adaptiveStream: { pixelDensity: Math.max(lines / 360, 1) }, dynacast: true })
  const [width, height] = others > 2 ? [320, 180] : [640, 360]
  const person = wav ? await window.perceive(room, lines, wav) : { microphone: await window.voice(), age: (video) => window.age(video) }
  window.watch(room, () => [window.element(width, height)], person.age)
  const { sample } = window
  window.sample = async () => ({ ...(await sample()), perception: person.report?.() })
  const tracks = [[window.camera(lines), { source: 'camera' }], [person.microphone, { source: 'microphone' }]]
  await (window.Meridian?.connect(room, url, token) ?? room.connect(url, token))
  await Promise.all(tracks.map(([track, options]) => room.localParticipant.publishTrack(track, options)))
}
