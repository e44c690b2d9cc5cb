// A recording from the record button to the player, with a participant who joins late in another region.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { press } from './controls.mjs'
import { asPhone, chooses } from './devices.mjs'
import { sharedURL } from './mesh.mjs'
import { until } from './people.mjs'
import { useMesh } from './scene.mjs'

const recordedMs = 3000

describe('recordings', () => {
  const scene = useMesh('record-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  const recordAndPlay = (graces, codec) => async ({ us, eu, room, join }) => {
    const asked = { room: `asked-${room}` } // `meridian dev` asks for consent in rooms with such a name
    const ada = await join(us, 'Ada', { ...asked, ...chooses() })
    await press(ada.page, 'record')
    await ada.press('Start recording')
    await agree(ada)

    const grace = await join(eu, 'Grace', { ...asked, ...graces })
    assert.ok(await grace.control('recording-sign').isVisible(), 'the sign is there as soon as the call is')
    assert.match(await grace.control('recording-status').textContent(), /^This call is being recorded/)
    await agree(grace)
    await ada.seesAndHears(grace)
    for (const person of [ada, grace]) await until(`${person.name} sends ${codec}`, async () => (await person.page.evaluate(cameraCodec)) === codec)

    const row = ada.control('recordings').getByRole('listitem')
    const seconds = async () => /(\d+):(\d\d)/.exec(await row.locator('small').textContent())?.slice(1).reduce((m, s) => 60 * m + Number(s), 0) ?? 0
    const both = await seconds()
    await until('both are recorded for a while', async () => (await seconds()) >= both + recordedMs / 1000)
    await ada.press('Stop recording')
    await grace.control('recording-sign').waitFor({ state: 'detached' })
    await grace.close()
    await ada.leave()

    await row.and(ada.page.locator('[data-state=complete], [data-state=failed], [data-state=aborted]')).waitFor()
    assert.match(await row.innerText(), /Ready · \d+:\d\d · [\d.]+\s[kM]B/)
    await ada.page.goto(`${us.http}/?${new URLSearchParams(asked)}`) // a reload of the lobby's URL
    await ada.press(/^Play the recording/)
    const player = ada.control('recording-player')
    await until('the player has the video', () => player.evaluate((v) => v.readyState >= v.HAVE_CURRENT_DATA))
    assert.ok((await player.evaluate((v) => v.duration)) >= recordedMs / 1000 - 1)
    // A script reads only the video of its page's origin.
    await player.evaluate((v, shared) => void (v.src = v.src.replace(shared, '')), sharedURL(us))
    await until('this node serves it too', () => player.evaluate((v) => v.readyState >= v.HAVE_CURRENT_DATA))
    await player.evaluate(observe)
    await until('the player shows both cameras and plays sound', () => ada.page.evaluate(() => window.played.cameras && window.played.sound))

    await ada.press(/^Delete the recording/)
    await ada.press('Delete')
    await row.waitFor({ state: 'detached' })
  }

  scene('a call in vp9 is recorded with consent, and played after hanging up', recordAndPlay(chooses(), 'vp9'))
  scene('a recording goes on when the cameras change to vp8 for a phone', recordAndPlay(asPhone, 'vp8'))
})

/** Runs in the page. */
const cameraCodec = () => window.__meridian.room.localParticipant.getTrackPublication('camera')?.track?.codec

/** Agrees by keyboard: the question takes the focus, and its second button is the yes. */
async function agree(person) {
  await person.control('recording-question').and(person.page.locator(':focus')).waitFor()
  for (const key of ['Tab', 'Tab', 'Enter']) await person.page.keyboard.press(key)
  await person.control('recording-question').waitFor({ state: 'detached' })
  await person.control('recording-sign').and(person.page.locator('[data-included=true]')).waitFor()
}

/** Runs in the page. It repeats the end of the video, and notes in window.played whether it has sound, and the green of two fake cameras side by side. */
function observe(video) {
  const played = (window.played = { cameras: false, sound: false })
  const audio = new AudioContext()
  const analyser = new AnalyserNode(audio, { fftSize: 32768 })
  audio.createMediaElementSource(video).connect(analyser)
  const samples = new Float32Array(analyser.fftSize)
  const canvas = new OffscreenCanvas(8, 5).getContext('2d', { willReadFrequently: true })
  const green = (x, y) => {
    const [r, g, b] = canvas.getImageData(x, y, 1, 1).data
    return g > r + 40 && g > b + 40
  }
  video.onended = () => {
    video.currentTime = Math.max(0, video.duration - 3)
    void video.play()
  }
  video.onended()
  setInterval(() => {
    canvas.drawImage(video, 0, 0, 8, 5)
    played.cameras ||= green(1, 2) && green(6, 2) && !green(1, 0) // a single camera would fill the top too
    analyser.getFloatTimeDomainData(samples)
    played.sound ||= samples.some((s) => Math.abs(s) > 0.01)
  }, 200)
}
