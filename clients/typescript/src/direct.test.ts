import { EventEmitter } from 'node:events'
import type { Room } from 'livekit-client'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type DirectKeys, DirectPath, type DirectRule } from './direct.js'
import { directRule } from './directrule.js'
import { directHasFailed, directQualifies, Pings } from './pings.js'
import type { Call, User } from './types.js'

/** The network of a test: one-way latencies, and the connections that were opened. */
let net: { meshMs: number; directMs: number; open: FakeConnection[] }

class FakeConnection {
  connectionState = 'connected'
  remoteDescription?: { sdp: string }
  localDescription?: { toJSON(): unknown }
  readonly id = net.open.push(this) - 1
  readonly transceivers = ['audio', 'video'].map((kind) => ({
    receiver: { track: { kind, enabled: false }, getStats: async () => new Map([[0, { type: 'inbound-rtp', packetsReceived: +this.gets(kind), framesDecoded: +this.gets(kind) }]]) },
    sender: { track: null as unknown, async replaceTrack(track: unknown) { this.track = track } },
  }))
  readonly channel = {
    readyState: 'open', onmessage: (() => undefined) as (message: { data: string }) => void,
    send: (data: string) => this.other?.connectionState === 'connected' && net.directMs < Infinity && setTimeout(() => this.other!.channel.onmessage({ data }), net.directMs),
  }

  get other() { return net.open[Number(this.remoteDescription?.sdp)] }
  gets(kind: string): boolean { return Boolean(this.other?.transceivers.find((t) => t.receiver.track.kind === kind)!.sender.track) }
  createDataChannel() { return this.channel }
  addTransceiver() {}
  getTransceivers() { return this.transceivers }
  getReceivers() { return this.transceivers.map((t) => t.receiver) }
  async setRemoteDescription(d: { sdp: string }) { this.remoteDescription = d }
  async setLocalDescription() { this.localDescription = { toJSON: () => ({ type: this.remoteDescription ? 'answer' : 'offer', sdp: `${this.id}` }) } }
  close() { this.connectionState = 'closed' }
}

class FakeParticipant {
  attributes: Record<string, string> = {}
  permissions = { canSubscribe: true }
  readonly tracks = Object.fromEntries(['microphone', 'camera'].map((source) => [source, {
    isSubscribed: true, isDesired: true, isMuted: false, enabled: true, track: { mediaStreamTrack: { enabled: true } },
    setEnabled(on: boolean) { this.enabled = on },
  }]))

  constructor(readonly identity: string) {}
  getTrackPublication(source: string) { return this.tracks[source] }
  async setAttributes(more: Record<string, string>) { Object.assign(this.attributes, more) }
}

function pair(rules: DirectRule[], keys?: DirectKeys, encrypted = Boolean(keys)) {
  const people = ['alice', 'bob'].map((name, i) => {
    const peer = new FakeParticipant(i ? 'alice' : 'bob')
    const publishData = async (payload: Uint8Array, { topic }: { topic: string }): Promise<unknown> =>
      setTimeout(() => people[1 - i]!.room.emit('dataReceived', payload, people[1 - i]!.peer, undefined, topic), net.meshMs)
    const room = Object.assign(new EventEmitter(), {
      state: 'connected', isRecording: false, hasE2EESetup: encrypted, options: {}, engine: { rtcConfig: {} }, getActiveDevice: () => undefined,
      localParticipant: Object.assign(new FakeParticipant(name), { publishData }), remoteParticipants: new Map([[peer.identity, peer]]),
    })
    const path = new DirectPath(room as unknown as Room, { keys })
    path.allow(rules[i]!)
    return { room, peer, path, meshAudio: peer.tracks.microphone! }
  })
  return [people[0]!, people[1]!] as const
}

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const connected = () => net.open.filter((pc) => pc.connectionState === 'connected').length

describe('a direct path', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'setInterval', 'clearInterval', 'performance'] })
    vi.stubGlobal('RTCPeerConnection', FakeConnection)
    vi.stubGlobal('MediaStream', class { constructor(private readonly tracks: unknown[]) {} getTracks() { return this.tracks } })
    net = { meshMs: 20, directMs: 20, open: [] }
  })
  afterEach(() => void vi.useRealTimers().unstubAllGlobals())

  const direct = async (keys?: DirectKeys) => {
    const people = pair(['no_worse', 'no_worse'], keys)
    await pass(8000)
    expect(people.map((p) => p.path.active)).toEqual([true, true])
    return people
  }

  it.each([
    { rules: ['no_worse', 'no_worse'], directMs: 25, active: true },
    { rules: ['no_worse', 'no_worse'], directMs: 40, active: false },
    { rules: ['no_worse', 'faster'], directMs: 20, active: false },
    { rules: ['faster', 'no_worse'], directMs: 20, active: false },
    { rules: ['faster', 'faster'], directMs: 10, active: true },
    { rules: ['no_worse', 'no_worse'], directMs: Infinity, active: false },
  ])('with $rules and $directMs ms against 20 is taken: $active', async ({ rules, directMs, active }) => {
    net.directMs = directMs
    const people = pair(rules as DirectRule[])
    await pass(10_000)
    for (const { path, peer, room } of people) {
      expect([path.active, Boolean(path.video), room.localParticipant.attributes['meridian.direct'] === '1']).toEqual([active, active, active])
      expect(Object.values(peer.tracks).map((t) => t.enabled), 'the mesh sends what does not come directly').toEqual([!active, !active])
    }
  })

  it('tells no address unless both allow it, have their keys and save no data', async () => {
    const keys = { settled: true, accepts: () => true }
    pair(['no_worse', 'never'])
    pair(['never', 'no_worse'])
    pair(['no_worse', 'no_worse'], undefined, true)
    pair(['no_worse', 'no_worse'], { ...keys, settled: false })
    pair(['no_worse', 'no_worse'], { ...keys, accepts: () => false })
    pair(['no_worse', 'no_worse'])[1].room.localParticipant.attributes['meridian.max_kbit'] = '500'
    await pass(60_000)
    expect(net.open).toEqual([])
  })

  it('returns to the mesh within a second of its death, and is tried again', async () => {
    const people = await direct()
    net.directMs = Infinity
    await pass(900)
    for (const { path, meshAudio } of people) expect([path.active, meshAudio.enabled, meshAudio.track.mediaStreamTrack.enabled]).toEqual([false, true, true])
    net.directMs = 20
    await pass(30_000)
    expect(people.map((p) => p.path.active)).toEqual([true, true])
  })

  it.each(['a third person', 'a recording'])('goes on until the mesh has taken over for %s', async (cause) => {
    const [alice] = await direct()
    if (cause === 'a recording') alice.room.isRecording = true
    else alice.room.remoteParticipants.set('carol', new FakeParticipant('carol'))
    alice.room.emit(cause === 'a recording' ? 'recordingStatusChanged' : 'participantConnected')
    await pass(500)
    expect([alice.meshAudio.enabled, alice.path.video?.leaving, connected()]).toEqual([true, true, 2])
    expect(net.open[0]!.transceivers[0]!.receiver.track.enabled).toBe(true)
    await pass(1000)
    expect([alice.path.video, connected()]).toEqual([undefined, 0])
  })

  it.each(['is removed', 'may no longer subscribe', 'does not get the next key'])('closes at once if the other %s', async (cause) => {
    const keys = { settled: true, accepts: () => true }
    const [alice] = await direct(keys)
    if (cause === 'is removed') alice.room.remoteParticipants.clear()
    else if (cause === 'may no longer subscribe') alice.peer.permissions.canSubscribe = false
    else keys.settled = false
    alice.room.emit('participantPermissionsChanged')
    expect([net.open[0]!.connectionState, alice.path.video]).toEqual(['closed', undefined])
  })

  it('plays nothing that a host has muted, whatever the other sends', async () => {
    const [alice] = await direct()
    for (const track of Object.values(alice.peer.tracks)) track.isMuted = true
    alice.room.emit('trackMuted')
    expect(net.open[0]!.getReceivers().map((r) => r.track.enabled)).toEqual([false, false])
    expect(alice.path.video).toBeUndefined()
  })
})

describe('the rule of a call', () => {
  const call = { direct: true, state: 'active', invitations: [{ user: 'alice' }, { user: 'bob' }] } as Call
  const me = (settings: Partial<User>) => ({ id: 'alice', devices: [], ...settings })
  it('is the new one only with contacts', () => {
    expect(directRule(call, me({ contacts: ['bob'] }))).toBe('no_worse')
    expect(directRule(call, me({ contacts: ['carol'] }))).toBe('never')
    expect(directRule(call, undefined, 'faster')).toBe('faster')
  })
  it('obeys the switches and a block', () => {
    expect(directRule({ ...call, direct: false }, me({ contacts: ['bob'] }), 'no_worse')).toBe('never')
    expect(directRule(call, me({ contacts: ['bob'], direct: false }), 'no_worse')).toBe('never')
    expect(directRule(call, me({ contacts: ['bob'], blocked: ['bob'] }), 'no_worse')).toBe('never')
  })
})

describe('pings', () => {
  /** Pings with these round trips; null is lost. */
  function pings(...rtts: (number | null)[]) {
    const p = new Pings()
    for (const rtt of rtts) {
      const id = p.send(0)
      if (rtt !== null) p.answer(id, rtt)
    }
    return p
  }
  const times = (n: number, rtt: number | null) => Array<number | null>(n).fill(rtt)
  const mesh = pings(90, 100, 400)

  it('speak for a path that loses nothing', () => {
    expect(directQualifies(pings(20, 20), mesh, true)).toBe(false)
    expect(directQualifies(pings(...times(8, 20), null), mesh, true)).toBe(true)
    expect(directQualifies(pings(null, ...times(8, 20)), mesh, true)).toBe(false)
  })

  it('speak against one that is silent, lossy or slow', () => {
    expect(directHasFailed(pings(...times(30, 20), null, 20, null, null), mesh)).toBe(false)
    expect(directHasFailed(pings(...times(30, 20), ...times(4, null)), mesh)).toBe(true)
    expect(directHasFailed(pings(...times(8, 0).flatMap(() => [null, 20, 20, 20])), mesh)).toBe(true)
    expect(directHasFailed(pings(...times(40, 20), ...times(21, 200)), mesh)).toBe(true)
  })

  it('count a silence of the mesh from one answer to the next', () => {
    const mesh = new Pings()
    const added = [true, true, false, false, true, true].map((answered, n) => {
      const ms = mesh.silenceAdded(2000 * n)
      const id = mesh.send(2000 * n)
      if (answered) mesh.answer(id, 2000 * n + 50)
      return ms
    })
    expect(added).toEqual([0, 0, 0, 4000, 2000, 0])
  })
})
