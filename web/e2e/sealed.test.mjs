// Media that nodes encrypt (SRTP) and send without Pion, in a real browser: over UDP, over TCP if a network blocks UDP, and with frames
// that the client library encrypted end to end.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { allMeet, sleep, until, watch } from './people.mjs'
import { useMesh } from './scene.mjs'

/** The value of a node's counter, over all its labels or those given. */
function counted(metrics, name, labels = {}) {
  const all = metrics.filter((m) => m.name === name && Object.entries(labels).every(([k, v]) => m.labels[k] === v))
  assert.ok(all.length > 0, `${name} is not there`)
  return all.reduce((sum, m) => sum + m.value, 0)
}

/** More than a node's call to itself sends, and far less than a call of six seconds. */
const selfCallMessages = 30

/** Counters of nodes: who encrypts, messages, and packets lost towards clients. */
async function counters(mesh, regions) {
  const out = []
  for (const region of regions) {
    const metrics = await mesh.metrics(region)
    out.push({
      node: counted(metrics, 'meridian_sfm_sending_connections_total', { by: 'node' }),
      pion: counted(metrics, 'meridian_sfm_sending_connections_total', { by: 'pion' }),
      messages: counted(metrics, 'meridian_sfm_udp_messages_total'),
      lost: counted(metrics, 'meridian_sfm_drops_total', { reason: 'repeated' }) + counted(metrics, 'meridian_sfm_drops_total', { reason: 'write_failed' }),
    })
  }
  return out
}

/** Watches people, and checks that nodes encrypted their media themselves, over UDP or not, and that no packets were lost. */
async function watchSealed(mesh, regions, people, udp) {
  await sleep(2000) // the bandwidth estimate climbs to its first plateau
  const was = await counters(mesh, regions)
  await sleep(500) // reading the metrics takes processor time from the browsers
  await watch(people, 6)
  for (const [i, now] of (await counters(mesh, regions)).entries()) {
    assert.ok(now.node > 0)
    assert.equal(now.pion, 0)
    assert.equal(now.messages > was[i].messages + selfCallMessages, udp)
    assert.equal(now.lost, was[i].lost)
  }
}

/** Runs in the page before all other scripts: makes its peer connections accessible to tests. */
function keepConnections() {
  const Native = window.RTCPeerConnection
  window.connections = []
  window.RTCPeerConnection = class extends Native {
    constructor(...args) {
      super(...args)
      window.connections.push(this)
    }
  }
}

/** Runs in the page before all other scripts: removes all UDP candidates. */
function blockUDP() {
  const Native = window.RTCPeerConnection
  const passes = (c) => !c?.candidate || / tcp /i.test(c.candidate)
  const passing = (d) => d && { type: d.type, sdp: d.sdp?.split('\r\n').filter((l) => !l.startsWith('a=candidate:') || / tcp /i.test(l)).join('\r\n') }
  window.connections = []
  window.RTCPeerConnection = class extends Native {
    constructor(...args) {
      super(...args)
      window.connections.push(this)
    }

    set onicecandidate(f) {
      super.onicecandidate = f && ((e) => passes(e.candidate) && f(e))
    }

    addIceCandidate(c) {
      return passes(c) ? super.addIceCandidate(c) : Promise.resolve()
    }

    async createOffer(...args) {
      return passing(await super.createOffer(...args))
    }

    async createAnswer(...args) {
      return passing(await super.createAnswer(...args))
    }

    setRemoteDescription(d) {
      return super.setRemoteDescription(passing(d))
    }
  }
}

/** Transport and SRTP cipher of each connection that a page uses. */
function paths(person) {
  return person.page.evaluate(async () => {
    const out = []
    for (const pc of window.connections.filter((c) => c.connectionState === 'connected')) {
      const report = await pc.getStats()
      const transport = [...report.values()].find((s) => s.type === 'transport')
      const pair = report.get(transport?.selectedCandidatePairId)
      // older browsers write SRTP_ before the cipher
      if (pair) out.push({ protocol: report.get(pair.localCandidateId).protocol, srtp: transport.srtpCipher.replace(/^SRTP_/, ''), packets: transport.packetsReceived })
    }
    return out
  })
}

/** The kinds of streams that a page receives, and whether it gets their sender reports. */
function reported(person) {
  return person.page.evaluate(async () => {
    const out = []
    for (const pc of window.connections) {
      const report = await pc.getStats()
      for (const s of report.values()) {
        if (s.type === 'inbound-rtp' && s.packetsReceived > 0) out.push([s.kind, report.get(s.remoteId)?.reportsSent > 0])
      }
    }
    return out.sort()
  })
}

describe('sealed media', () => {
  const scene = useMesh('sealed-mesh')

  scene('the node seals what browsers get', async ({ mesh, us, eu, join }) => {
    const before = [keepConnections]
    const people = await Promise.all([join(us, 'Ada', { pc: 'single', before }), join(eu, 'Grace', { pc: 'dual', before }), join(eu, 'Alan', { pc: 'single', before })])
    await allMeet(people)
    for (const p of people) {
      const ways = await paths(p)
      assert.ok(ways.length > 0)
      for (const w of ways) assert.deepEqual([w.protocol, w.srtp], ['udp', 'AEAD_AES_128_GCM'])
    }
    await watchSealed(mesh, [us, eu], people, true)
    const all = [['audio', true], ['audio', true], ['video', true], ['video', true]]
    for (const p of people) await until(`${p.name} has sender reports of all streams`, async () => assert.deepEqual(await reported(p), all) ?? true)
  })

  scene('encrypted end to end, in layers', async ({ us, eu, join }) => {
    const options = { pc: 'dual', more: { codec: 'vp9' }, key: 'correct horse', viewport: { width: 280, height: 420 } }
    const [ada, grace] = await Promise.all([join(us, 'Ada', options), join(eu, 'Grace', options)])
    await allMeet([ada, grace])
    await until('a small picture', async () => (await grace.from(ada)).video.frameWidth < 640)
    await grace.page.setViewportSize({ width: 1280, height: 900 })
    await until('a large picture', async () => (await grace.from(ada)).video.frameWidth === 640)
    await grace.seesAndHears(ada)
  })

  scene('a participant with the wrong key sees and hears nothing, and does not disturb others', async ({ us, eu, ap, join }) => {
    const options = { pc: 'single', key: 'correct horse', viewport: { width: 320, height: 360 } } // small pages, because three of them encrypt and draw on two processors
    const [ada, grace] = await Promise.all([join(us, 'Ada', options), join(eu, 'Grace', options)])
    await allMeet([ada, grace])
    const mallory = await join(ap, 'Mallory', { ...options, key: 'battery staple' })
    await until('Mallory receives what she cannot read', async () => (await mallory.from(ada))?.video?.bytesReceived > 50_000)
    await mallory.page.getByText('uses another key').waitFor()
    for (const other of [ada, grace]) {
      const { video, audio } = (await mallory.from(other)) ?? {}
      assert.equal(video?.framesDecoded ?? 0, 0)
      assert.equal(audio?.totalAudioEnergy ?? 0, 0)
    }
    await allMeet([ada, grace]) // still
  })
})

describe('a network that blocks UDP', () => {
  const scene = useMesh('tcp-mesh')

  scene('media over TCP', async ({ mesh, us, eu, join }) => {
    const before = [blockUDP]
    const people = await Promise.all([join(us, 'Ada', { pc: 'single', before }), join(eu, 'Grace', { pc: 'dual', before })])
    await allMeet(people)
    for (const p of people) for (const w of await paths(p)) assert.equal(w.protocol, 'tcp')
    await watchSealed(mesh, [us, eu], people, false)
  })
})
