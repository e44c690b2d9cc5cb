// A browser with the unchanged SDK changes its network during a call: existing connections stop working at once, and new ones work. Before
// it reconnects, the SDK waits for a time set by the node.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { binary, launch } from './mesh.mjs'
import { chromiumPath } from './chromium.mjs'
import { until } from './people.mjs'
import { openSDKPage } from './sdkpage.mjs'

const skip = process.env.MERIDIAN_NO_NETNS === '1' && 'no network namespaces here (MERIDIAN_NO_NETNS=1)'

/** Seconds of silence after which the node wants a client to reconnect. `meridian chaos address` measures how long pictures stand in all. */
const pingTimeout = 2

describe('a client that moves to another network', { skip }, () => {
  const namespace = `meridian-move-${process.pid}`
  let dir
  let mesh
  let page

  before(async () => {
    dir = mkdtempSync(join(tmpdir(), 'meridian-move-'))
    execFileSync('ip', ['netns', 'add', namespace])
    // A browser needs a route to consider itself online.
    for (const words of ['link set lo up', 'link add name eth0 type veth peer name eth1', 'link set eth1 up', 'link set eth0 up', 'addr add 10.9.9.9/24 dev eth0', 'route add default via 10.9.9.1']) {
      execFileSync('ip', ['-n', namespace, ...words.split(' ')])
    }
    firewall('ct state new accept') // tracks connections from the start, so that later rules can distinguish old and new ones
    mesh = await launch('move', ['dev', '--regions', 'us-east'], { program: inside(binary) })
    page = await openSDKPage({ executablePath: inside(chromiumPath), at: `${mesh.ready.regions[0].http}/healthz` })
    await page.evaluate(meet)
  })
  after(async () => {
    await page?.context().browser().close()
    await mesh?.stop()
    execFileSync('ip', ['netns', 'del', namespace])
    if (dir) rmSync(dir, { recursive: true, force: true })
  })

  for (const single of [false, true]) {
    it(`sees and is seen again, with ${single ? 'one peer connection' : 'two'}`, async () => {
      const room = `move-${single}`
      const enter = (identity) => page.evaluate(([url, token, single]) => window.enter(url, token, single), [
        mesh.ready.regions[0].url, execFileSync(binary, ['token', '--room', room, '--identity', identity], { encoding: 'utf8' }).trim().split('\n').at(-1), single,
      ])
      const frames = () => page.evaluate(() => window.pictures)
      const both = async (what, since) => {
        await until(what, async () => (await frames()).every((n, i) => n > (since[i] ?? 0) + 10), { interval: 50 })
      }
      await enter('bob')
      firewall('ct state new ct mark set 1')
      await enter('alice')
      await both('they see each other', [0, 0])
      await page.evaluate(() => void window.rooms[1].engine.on('resuming', () => window.resumes++))
      assert.equal(await page.evaluate(() => window.rooms[1].engine.client.pingTimeoutDuration), pingTimeout)
      const sessions = () => page.evaluate(() => window.rooms.map((r) => r.localParticipant.sid))
      const began = await sessions()
      firewall('ct mark 1 drop')
      const moved = Date.now()
      await until('the SDK notices', () => page.evaluate(() => window.resumes > 0), { interval: 50 })
      await both('they see each other again', await frames())
      console.log(`pictures were back after ${((Date.now() - moved) / 1000).toFixed(1)} s`)
      // If the first attempt to resume runs into one of the SDK's long timeouts, it makes another one or joins anew.
      assert.equal(await page.evaluate(() => window.resumes), 1, 'attempts to resume')
      assert.deepEqual(await sessions(), began, 'the SDK has joined anew')
      await page.evaluate(() => window.leave())
      firewall('ct state new accept')
    })
  }

  /** Replaces the firewall's rule for packets sent in the namespace. */
  function firewall(rule) {
    execFileSync('ip', ['netns', 'exec', namespace, 'nft', '-f', '-'], {
      input: `table inet move { chain sent { type filter hook output priority 0; }; }\nflush chain inet move sent\nadd rule inet move sent ${rule}\n`,
    })
  }

  /** A script that runs a program in the namespace. */
  function inside(program) {
    const script = join(dir, basename(program))
    writeFileSync(script, `#!/bin/sh\nexec ip netns exec ${namespace} ${program} "$@"\n`)
    chmodSync(script, 0o755)
    return script
  }
})

/** Runs in the page: participants send a video that changes all the time, and count the frames that they receive from each other. */
function meet() {
  window.enter = async (url, token, singlePeerConnection) => {
    const room = new window.LivekitClient.Room({ singlePeerConnection })
    const i = window.rooms.push(room) - 1
    window.pictures.push(0)
    room.on('trackSubscribed', (track) => {
      const video = document.body.appendChild(track.attach())
      const count = () => {
        window.pictures[i]++
        video.requestVideoFrameCallback(count)
      }
      video.requestVideoFrameCallback(count)
    })
    await room.connect(url, token)
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 })
    const paint = canvas.getContext('2d')
    setInterval(() => {
      paint.fillStyle = `hsl(${performance.now() % 360} 80% 50%)`
      paint.fillRect(0, 0, 320, 180)
    }, 50)
    await room.localParticipant.publishTrack(canvas.captureStream(20).getVideoTracks()[0], { source: 'camera', simulcast: false })
  }
  window.leave = async () => {
    await Promise.all((window.rooms ?? []).map((r) => r.disconnect()))
    Object.assign(window, { rooms: [], pictures: [], resumes: 0 })
  }
  return window.leave()
}
