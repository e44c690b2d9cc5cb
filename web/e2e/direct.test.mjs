// Direct calls of the TypeScript library behind NATs of each kind, and their return to the mesh.
//
//   alice ── NAT ──┬── NAT ── bob      each in a network namespace
//                 node
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { chromiumPath } from './chromium.mjs'
import { addHelper } from './helper.mjs'
import { binary, stopperOf } from './mesh.mjs'
import { maxFreeze, sleep, until } from './people.mjs'
import { openSDKPage } from './sdkpage.mjs'

const skip = process.env.MERIDIAN_NO_NETNS === '1' && 'no network namespaces here (MERIDIAN_NO_NETNS=1)'
const node = '203.0.113.1'
const secret = 'a-secret-of-this-test-and-nowhere-else'

/** The rules of nftables for each kind of NAT (RFC 3489 §5), for packets that come in and go out. */
const kinds = {
  'full cone': { inward: 'dnat to $host', outward: 'masquerade' },
  'restricted cone': { inward: 'ip saddr @contacted dnat to $host', outward: 'masquerade' },
  'port-restricted cone': { outward: 'masquerade' },
  symmetric: { outward: 'masquerade fully-random' },
}

/** A symmetric NAT sends from a port that the other does not know, so the other has to accept any. */
const canMeet = (a, b) => ![[a, b], [b, a]].some(([one, other]) => one === 'symmetric' && !kinds[other].inward)

describe('a direct call', { skip }, () => {
  const space = (name) => `meridian-direct-${process.pid}-${name}`
  const spaces = ['world', 'nat0', 'nat1', 'device0', 'device1'].map(space)
  const ip = (name, ...commands) => execFileSync('ip', ['-n', space(name), '-batch', '-'], { input: commands.join('\n') })
  const within = (name, command, input) => execFileSync('ip', ['netns', 'exec', space(name), ...command], { input })
  const pages = []
  let dir, stop
  let rooms = 0

  before(async () => {
    dir = mkdtempSync(join(tmpdir(), 'meridian-direct-'))
    for (const name of spaces) execFileSync('ip', ['netns', 'add', name])
    ip('world', 'link set lo up', 'link add net type bridge', `addr add ${node}/24 dev net`, 'link set net up')
    for (const i of [0, 1]) {
      ip('world', `link add nat${i} type veth peer name wan netns ${space(`nat${i}`)}`, `link set nat${i} master net up`)
      ip(`nat${i}`, `link add lan type veth peer name eth0 netns ${space(`device${i}`)}`, `addr add 203.0.113.1${i}/24 dev wan`, `addr add 10.${i}.0.1/24 dev lan`, 'link set wan up', 'link set lan up')
      ip(`device${i}`, 'link set lo up', `addr add 10.${i}.0.2/24 dev eth0`, 'link set eth0 up', `route add default via 10.${i}.0.1`)
      within(`nat${i}`, ['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward'])
      setNAT(i, 'symmetric')
    }
    writeFileSync(join(dir, 'meridian.yaml'), JSON.stringify({
      node: { id: 'us-east-1', region: 'us-east', drain_deadline: '1s' }, data_dir: join(dir, 'data'), keys: { test: secret },
      mesh: { listen: `${node}:7946`, bootstrap: true, create_ca: true }, http: { listen: `${node}:7880`, tls: { mode: 'plain' } }, turn: { enabled: true, udp_port: 3478 },
    }))
    const child = spawn('ip', ['netns', 'exec', space('world'), binary, 'serve', join(dir, 'meridian.yaml')], { stdio: ['ignore', 'ignore', 'pipe'] })
    stop = stopperOf(child)
    let log = ''
    child.stderr.on('data', (text) => (log += text))
    await until('the node is ready', () => child.exitCode !== null || within('world', ['curl', '-sf', `http://${node}:7880/readyz`]))
    assert.equal(child.exitCode, null, log)
    for (const i of [0, 1]) {
      const executablePath = join(dir, `chromium-${i}`)
      writeFileSync(executablePath, `#!/bin/sh\nexec ip netns exec ${space(`device${i}`)} ${chromiumPath} "$@"\n`)
      chmodSync(executablePath, 0o755)
      pages[i] = await openSDKPage({ executablePath, at: `http://${node}:7880/healthz` })
      await addHelper(pages[i])
      await pages[i].evaluate(defineCaller)
    }
  })
  afterEach(() => both(() => window.leave()))
  after(async () => {
    await Promise.all(pages.map((page) => page.context().browser().close()))
    await stop?.()
    for (const name of spaces) execFileSync('ip', ['netns', 'del', name])
    rmSync(dir, { recursive: true, force: true })
  })

  function setNAT(i, kind) {
    const { inward, outward } = kinds[kind]
    within(`nat${i}`, ['nft', '-f', '-'], `flush ruleset
      define host = 10.${i}.0.2
      table ip router {
        set contacted { type ipv4_addr; flags dynamic; }
        chain arriving { type nat hook prerouting priority -100; ${inward ? `iifname wan meta l4proto udp ${inward};` : ''} }
        chain own { type filter hook input priority 0; iifname wan drop; }
        chain passing { type filter hook forward priority 0; oifname wan add @contacted { ip daddr }; }
        chain leaving { type nat hook postrouting priority 100; oifname wan ${outward}; }
      }`)
  }

  const both = (f) => Promise.all(pages.map((page) => page.evaluate(f)))
  const token = (identity) => execFileSync(binary, ['token', '--key', 'test', '--secret', secret, '--room', `room-${rooms}`, '--identity', identity], { encoding: 'utf8' }).trim()
  const enter = (i, identity, speaks) => pages[i].evaluate((args) => window.enter(...args), [`ws://${node}:7880`, token(identity), speaks])
  const areDirect = (want) => until(`both are ${want ? 'direct' : 'on the mesh'}`, async () => (await both(() => window.path.active)).every((is) => is === want))

  /** Returns the longest silence that either has heard since the last call, in milliseconds. */
  const silence = async () => Math.max(...(await both(() => window.silence())))

  async function call(a, b) {
    rooms++
    ;[a, b].forEach((kind, i) => setNAT(i, kind))
    await Promise.all(['alice', 'bob'].map((name, i) => enter(i, name, true)))
    await until('they hear each other', async () => (await silence()) < 100)
  }

  const names = Object.keys(kinds)
  for (const [a, b] of names.flatMap((a, i) => names.slice(i).map((b) => [a, b]))) {
    it(`${canMeet(a, b) ? 'is found' : 'is not missed'} between a ${a} and a ${b} NAT`, async () => {
      await call(a, b)
      if (canMeet(a, b)) await areDirect(true)
      else await until('both have given up', async () => (await both(() => window.connections.at(-1).connectionState)).every((state) => state === 'closed'))
      await sleep(1000)
      assert.deepEqual(await both(() => window.path.active), [canMeet(a, b), canMeet(a, b)])
      const gap = await silence()
      assert.ok(gap < 1000 * maxFreeze, `audio was missing for ${gap} ms`)
    })
  }

  for (const [cause, limit, begin] of [
    ['a third person', 1000 * maxFreeze, () => enter(0, 'carol', false)],
    ['the death of its path', 3000, () => within('nat0', ['nft', 'add rule ip router passing ip daddr 203.0.113.11 drop; add rule ip router passing ip saddr 203.0.113.11 drop'])],
  ]) {
    it(`returns to the mesh after ${cause}`, async (t) => {
      await call('port-restricted cone', 'port-restricted cone')
      await areDirect(true)
      await sleep(2000)
      await silence()
      await begin()
      await areDirect(false)
      await sleep(2500) // The path has closed by then.
      const gap = await silence()
      t.diagnostic(`audio was missing for ${gap} ms after ${cause}`)
      assert.ok(gap < limit)
    })
  }
})

/** Runs in the page: a participant who sends a steady tone, and notes when the other's is audible on either path. */
function defineCaller() {
  let rooms = []
  let [heardAt, longest] = [0, 0]
  const listened = new WeakSet()
  async function listen(track) {
    if (!track || listened.has(track)) return
    listened.add(track)
    for await (const chunk of new window.MediaStreamTrackProcessor({ track }).readable) {
      const samples = new Float32Array(chunk.numberOfFrames)
      chunk.copyTo(samples, { planeIndex: 0, format: 'f32-planar' })
      chunk.close()
      if (samples.some((s) => Math.abs(s) > 0.05)) [heardAt, longest] = [performance.now(), Math.max(longest, performance.now() - heardAt)]
    }
  }
  window.silence = () => Math.round(Math.max(longest, performance.now() - heardAt, (longest = 0)))
  const audio = new AudioContext()
  const microphone = new MediaStreamAudioDestinationNode(audio, { channelCount: 1 })
  const tone = new OscillatorNode(audio, { type: 'sawtooth', frequency: 200 })
  tone.connect(new GainNode(audio, { gain: 0.3 })).connect(microphone)
  tone.start()

  window.enter = async (url, token, speaks) => {
    const room = new window.LivekitClient.Room()
    rooms.push(room)
    if (!speaks) return room.connect(url, token, { autoSubscribe: false })
    room.on('trackSubscribed', (track) => track.attach() && listen(track.mediaStreamTrack))
    const path = (window.path = new window.Meridian.DirectPath(room, { onChange: () => listen(path.connection?.getReceivers().find((r) => r.track.kind === 'audio').track) }))
    path.allow('no_worse')
    await room.connect(url, token)
    await room.localParticipant.publishTrack(microphone.stream.getAudioTracks()[0].clone(), { source: 'microphone', dtx: false })
  }
  window.leave = async () => {
    await Promise.all(rooms.map((room) => room.disconnect()))
    rooms = []
  }
}
