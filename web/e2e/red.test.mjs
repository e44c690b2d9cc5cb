// Audio with redundancy (RFC 2198): browsers send it if the node offers it, and receive it if they accept it. Other browsers receive plain
// Opus of the same microphone.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { until } from './people.mjs'
import { useMesh } from './scene.mjs'

/** Runs in the page before all other scripts: its browser appears unable to receive redundancy. */
function plainOpus() {
  const Native = window.RTCPeerConnection
  const without = (d) => d && { type: d.type, sdp: d.sdp?.replace(/^(m=audio .*) 63\b/gm, '$1').replace(/^a=(rtpmap|fmtp|rtcp-fb):63 .*\r\n/gm, '') }
  window.RTCPeerConnection = class extends Native {
    async createOffer(...args) {
      return without(await super.createOffer(...args))
    }

    setRemoteDescription(d) {
      return super.setRemoteDescription(without(d))
    }
  }
}

/** Statistics of a page's microphone, or of another's microphone as received: { packets, bytes, first }. first is the codec it sends. */
function audio(person, other) {
  return person.page.evaluate(async (name) => {
    const { room } = window.__meridian
    const who = name ? [...room.remoteParticipants.values()].find((p) => p.name === name) : room.localParticipant
    const track = who?.getTrackPublication('microphone')?.track
    const report = await track?.getRTCStatsReport?.()
    const stream = report && [...report.values()].find((s) => s.type === (name ? 'inbound-rtp' : 'outbound-rtp'))
    return stream && { packets: stream.packetsReceived ?? stream.packetsSent, bytes: stream.bytesReceived ?? stream.bytesSent, first: track.sender?.getParameters().codecs[0].mimeType }
  }, other?.name)
}

describe('redundant audio', () => {
  const scene = useMesh('red-mesh')

  scene('is forwarded to browsers that accept it until their path is known to be clean, and removed for others', async ({ us, eu, join }) => {
    const ada = await join(us, 'Ada', { pc: 'single' })
    const grace = await join(eu, 'Grace', { pc: 'single' })
    const alan = await join(eu, 'Alan', { pc: 'single', before: [plainOpus] })
    await Promise.all([grace.seesAndHears(ada, { video: false }), alan.seesAndHears(ada, { video: false }), grace.seesAndHears(alan, { video: false })])
    assert.equal((await audio(ada)).first.toLowerCase(), 'audio/red')
    assert.equal((await audio(alan)).first.toLowerCase(), 'audio/opus')
    const look = () => Promise.all([audio(grace, ada), audio(alan, ada)])
    const [whole, plain] = await until('a path without losses gets no copies', async () => {
      const was = await look()
      const now = await until('200 packets each', async () => {
        const now = await look()
        return now.every((a, i) => a.packets >= was[i].packets + 200) && now
      })
      const [whole, plain] = now.map((a, i) => (a.bytes - was[i].bytes) / (a.packets - was[i].packets))
      return whole < 1.1 * plain && now.map((a) => a.bytes / a.packets)
    })
    assert.ok(whole > 1.1 * plain, `${whole} bytes a packet with redundancy at first, ${plain} without`)
  })
})
