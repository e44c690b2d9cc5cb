// Bitrate ceilings in browsers: a publisher obeys the node's REMB, and a subscriber gets what fits.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe } from 'node:test'
import { press } from './controls.mjs'
import { binary } from './mesh.mjs'
import { allMeet, sleep, until } from './people.mjs'
import { useMesh } from './scene.mjs'

async function setTags(node, name, tags) {
  const token = execFileSync(binary, ['token', '--admin'], { encoding: 'utf8' }).trim()
  const res = await fetch(`${node.http}/twirp/livekit.RoomService/CreateRoom`, {
    method: 'POST', headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' }, body: JSON.stringify({ name, tags }),
  })
  assert.ok(res.ok, await res.text())
}

/** Returns the kbit/s of SRTP that a page sends and receives in the next ten seconds, by its own clock. */
async function rates(person) {
  const read = () => person.page.evaluate(async () => {
    const stats = [...(await window.__meridian.room.engine.pcManager.publisher.getStats()).values()]
    const sum = (type, way) => stats.filter((s) => s.type === type).reduce((n, s) => n + s[`bytes${way}`] + s[`headerBytes${way}`] + 16 * s[`packets${way}`], 0)
    return { at: stats[0].timestamp, up: sum('outbound-rtp', 'Sent'), down: sum('inbound-rtp', 'Received') }
  })
  const from = await read()
  await sleep(10_000)
  const to = await read()
  return { up: (8 * (to.up - from.up)) / (to.at - from.at), down: (8 * (to.down - from.down)) / (to.at - from.at) }
}

/** Runs in a page before all other scripts: its camera shows changing tiles, which take all the bitrate that the encoder is given. */
function busyCamera() {
  const open = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices)
  navigator.mediaDevices.getUserMedia = async (wanted) => {
    const stream = await open(wanted)
    for (const track of stream.getVideoTracks()) {
      const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 })
      const pen = canvas.getContext('2d')
      setInterval(() => {
        for (let i = 0; i < 150; i++) {
          pen.fillStyle = `hsl(${360 * Math.random()} 60% 50%)`
          pen.fillRect(640 * Math.random(), 360 * Math.random(), 20, 20)
        }
      }, 66)
      track.stop()
      stream.removeTrack(track)
      stream.addTrack(canvas.captureStream(15).getVideoTracks()[0])
    }
    return stream
  }
}

describe('bitrate ceilings', () => {
  const scene = useMesh('ceilings-mesh')

  scene('hold in both directions, and the app shows the data used', async ({ us, eu, room, join }) => {
    const options = { pc: 'single', viewport: { width: 1280, height: 900 }, before: [busyCamera] }
    const [ada, grace] = await Promise.all([join(us, 'Ada', options), join(eu, 'Grace', options)])
    await allMeet([ada, grace])
    await until('more than the ceilings flows without them', async () => Object.values(await rates(ada)).every((kbit) => kbit > 330))

    await setTags(eu, room, { 'meridian.publisher_kbit': '300' })
    await sleep(3000)
    const { up } = await rates(ada)
    assert.ok(up < 330, `Ada sends ${up} kbit/s`)
    await grace.seesAndHears(ada)

    await setTags(eu, room, { 'meridian.publisher_kbit': '0', 'meridian.subscriber_kbit': '250' })
    await sleep(3000)
    const { down } = await rates(ada)
    assert.ok(down < 275, `Ada receives ${down} kbit/s`)
    await ada.seesAndHears(grace)
    console.log(`under ceilings of 300 and 250 kbit/s: ${up.toFixed(0)} sent, ${down.toFixed(0)} received`)

    await setTags(eu, room, { 'meridian.subscriber_kbit': '0' })
    await until('the browser sends more again', async () => (await rates(ada)).up > 330)

    await press(ada.page, 'info')
    await ada.control('data-used').getByText(/^[1-9][\d.]* MB$/).waitFor()
  })
})
