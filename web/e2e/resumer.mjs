// Two people in browsers call each other over a mesh of three nodes, one in each region. Then the first one, alice, whose node owns the
// room, loses her connection:
//
//   resume      her signalling is cut; she resumes on the same node
//   takeover    her node is killed (SIGKILL); she resumes on another one
//   drain       her node drains; she resumes on another one
//
// Writes one JSON object per trial to stdout. `meridian bench failover` evaluates them.
//
//   node resumer.mjs HOW TRIALS PORT
import { execFileSync } from 'node:child_process'
import { connect, createServer } from 'node:net'
import { pathToFileURL } from 'node:url'
import { binary, launch, patience } from './mesh.mjs'
import { sleep, until } from './people.mjs'
import { openSDKPage } from './sdkpage.mjs'

/** Runs one trial. The mesh uses 30 ports from the given one on. */
export async function trial(how, port) {
  const mesh = await launch(`resumer-${how}`, ['dev', '--port', String(port)])
  const nodes = mesh.ready.regions
  const name = await oneName(nodes)
  const page = await openSDKPage()
  page.setDefaultTimeout(patience)
  try {
    await page.evaluate(meet)
    const enter = (identity, url) => {
      const token = execFileSync(binary, ['token', '--room', 'resume', '--identity', identity], { encoding: 'utf8' }).trim().split('\n').at(-1)
      return page.evaluate(([identity, url, token]) => window.enter(identity, url, token), [identity, url, token])
    }
    await enter('alice', name.url)
    await until('her node owns the room', () => ownsRoom(nodes[0]))
    await enter('bob', nodes[1].url)
    await page.waitForFunction(() => ['alice', 'bob'].every((id) => window.people[id].frames.length > 40))
    await sleep(1000)
    const before = await page.evaluate(() => window.start())
    if (how !== 'resume') name.moveTo(2)
    if (how === 'takeover') process.kill(nodes[0].pid, 'SIGKILL')
    if (how === 'resume') name.cut()
    if (how === 'drain') {
      await fetch(`${nodes[0].http}/v1/drain?within=40s`, { method: 'POST', headers: { authorization: 'Bearer devsecret-devsecret-devsecret-32ch' } })
    }
    await page.waitForFunction(() => window.events.includes('alice reconnected') || window.events.includes('alice disconnected'))
    await sleep(2000)
    const after = await page.evaluate(() => window.result())
    const handedOver = /^meridian_sfm_handovers_total\{result="ok"\} 1$/m.test(await (await fetch(`${nodes[2].http}/metrics`)).text())
    return { how, ...after, kept: after.ids === before, handedOver }
  } finally {
    await page.context().browser().close()
    name.close()
    await mesh.stop()
  }
}

async function ownsRoom({ http, node }) {
  const { rooms } = await (await fetch(`${http}/v1/status`)).json()
  return rooms.some((r) => r.owner === node)
}

/** A name for all nodes, as from DNS with health checks: connections go to one of them. */
async function oneName(nodes) {
  let to = 0
  const open = new Set()
  const server = createServer((client) => {
    const node = connect(Number(new URL(nodes[to].http).port), '127.0.0.1')
    for (const [a, b] of [[client, node], [node, client]]) {
      open.add(a)
      a.pipe(b)
      a.on('error', () => a.destroy()).on('close', () => {
        open.delete(a)
        b.destroy()
      })
    }
  })
  await new Promise((listening) => server.listen(0, '127.0.0.1', listening))
  const cut = () => open.forEach((s) => s.destroy())
  return { url: `ws://127.0.0.1:${server.address().port}`, moveTo: (i) => (to = i), cut, close: () => (server.close(), cut()) }
}

/** Runs in the page. */
function meet() {
  window.people = {}
  window.events = []
  window.enter = async (identity, url, token) => {
    const room = new window.LivekitClient.Room()
    const me = (window.people[identity] = { room, frames: [], got: new Set() })
    const count = (video) => {
      me.frames.push(performance.now())
      video.requestVideoFrameCallback(() => count(video))
    }
    for (const event of ['reconnected', 'disconnected', 'participantDisconnected', 'trackUnsubscribed']) room.on(event, () => window.events.push(`${identity} ${event}`))
    room.on('dataReceived', (data) => me.got.add(new TextDecoder().decode(data)))
    room.on('trackSubscribed', (track) => {
      const video = document.body.appendChild(track.attach())
      if (track.kind === 'video') video.requestVideoFrameCallback(() => count(video))
    })
    await room.connect(url, token)
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 })
    const paint = canvas.getContext('2d')
    setInterval(() => {
      paint.fillStyle = `hsl(${performance.now() % 360} 80% 50%)`
      paint.fillRect(0, 0, 320, 180)
    }, 40)
    await room.localParticipant.publishTrack(canvas.captureStream(25).getVideoTracks()[0], { source: 'camera', simulcast: false })
  }
  const ids = () => {
    const { localParticipant } = window.people.alice.room
    return [localParticipant.sid, ...localParticipant.getTrackPublications().map((t) => t.trackSid)].join(' ')
  }
  const gap = (frames, since) => {
    const last = frames.findLastIndex((t) => t <= since)
    return Math.max(...frames.slice(Math.max(last, 0)).map((t, i, all) => (all[i + 1] ?? performance.now()) - t))
  }
  window.start = () => {
    window.events = []
    window.since = performance.now()
    window.sent = 0
    window.talk = setInterval(() => window.people.bob.room.localParticipant.publishData(new TextEncoder().encode(`${window.sent++}`), { reliable: true }), 50)
    return ids()
  }
  window.result = async () => {
    clearInterval(window.talk)
    const { alice, bob } = window.people
    // A message counts as lost only if it is still missing after a minute.
    for (const end = performance.now() + 60_000; alice.got.size < window.sent && performance.now() < end; ) await new Promise((r) => setTimeout(r, 50))
    return {
      ids: ids(), seen_gap_ms: gap(bob.frames, window.since), sees_gap_ms: gap(alice.frames, window.since),
      left: window.events.filter((e) => e !== 'alice reconnected').length, lost: window.sent - alice.got.size,
    }
  }
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const [how, trials, port] = process.argv.slice(2)
  for (let i = 0; i < Number(trials); i++) process.stdout.write(`${JSON.stringify(await trial(how, Number(port)))}\n`)
  process.exit()
}
