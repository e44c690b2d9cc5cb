// A second peer connection between the only two participants of a room, which carries their camera and microphone in place of the mesh.
//
// The room stays connected and carries the signalling, whose messages docs/apps/direct.md describes. No address leaves a device unless both allow
// the direct path.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Encryption_Type, RemoteParticipant, Room } from 'livekit-client'
import { DirectMedia } from './directmedia.js'
import { directHasFailed, directQualifies, pingEveryMs, Pings } from './pings.js'
import { limitsSubscribers, stunServers } from './sdk.js'
import { clock } from './silence.js'

/** When media goes directly: never, if that is 10 ms faster than the mesh, or whenever it is no worse. The stricter rule of the two devices holds. */
export type DirectRule = 'never' | 'faster' | 'no_worse'

/** What a direct path needs of a room's end-to-end encryption. FrameEncryption has it. */
export interface DirectKeys {
  /** No key is changing, and nobody is being warned. */
  readonly settled: boolean
  /** What only the holders of the present key know. */
  readonly proof?: string
  /** Reports whether to believe a data message with this encryption. */
  accepts(type: Encryption_Type | undefined): boolean
}

export interface DirectOptions {
  /** A room with end-to-end encryption never goes directly without them. */
  keys?: DirectKeys
  /** Is called when active, video or connection may have changed. */
  onChange?(): void
}

/** The other's camera on the direct path. While it is leaving, show the room's track below it: the mesh is about to send that again. */
export interface DirectVideo {
  identity: string
  stream: MediaStream
  leaving: boolean
}

const topic = 'meridian.direct'
/** Tells the node that a participant's media comes directly, for timelines and usage. */
const directAttribute = 'meridian.direct'
/** Only nodes hold this ceiling. */
const ceilingAttribute = 'meridian.max_kbit'
/** After the two are alone, so that their first frames come first. */
const startAfterMs = 1500
/** An offer may get lost: livekit-client 2.23 drops reliable data for two seconds after a full reconnect (attemptingReconnect in RTCEngine.ts). */
const offerAgainAfterMs = 1500
const decideWithinMs = 15_000
/** A path that is given up carries media for this long, until the mesh does. */
const handOverMs = 1200
const firstPauseMs = 20_000
const maxPauseMs = 600_000
const maxMessageBytes = 32_768

const roomEvents = [
  'participantConnected', 'participantDisconnected', 'participantPermissionsChanged', 'participantAttributesChanged', 'connectionStateChanged',
  'recordingStatusChanged', 'trackPublished', 'trackUnpublished', 'trackSubscribed', 'trackUnsubscribed', 'trackMuted', 'trackUnmuted',
  'localTrackPublished', 'localTrackUnpublished', 'activeDeviceChanged',
] as const

type Signal =
  | { type: 'ready'; rule?: DirectRule }
  | { type: 'use' | 'stop' }
  | { type: 'ping' | 'pong'; id: number }
  | { type: 'description'; description: RTCSessionDescriptionInit; proof?: string }
  | { type: 'candidate'; candidate: RTCIceCandidateInit }

/** One attempt. */
interface Path {
  pc: RTCPeerConnection
  channel: RTCDataChannel
  peer: RemoteParticipant
  rule: DirectRule
  /** That of the other's camera in the room, which the path asks for too. */
  codec?: string
  began: number
  direct: Pings
  mesh: Pings
  ticks: number
  /** Set once media is sent on it. */
  media?: DirectMedia
}

export class DirectPath {
  /** The time for which the other was heard on the direct path while the mesh was silent. Report it as bridged_ms. */
  bridgedMs = 0
  private rule: DirectRule = 'never'
  private peer?: RemoteParticipant
  private path?: Path
  /** Paths that were given up, and still carry media. */
  private readonly closing = new Set<Path>()
  private notBefore = 0
  private pauseMs = firstPauseMs
  private readyAt = -Infinity
  private readyCount = 0
  private reported?: string
  private timer?: ReturnType<typeof setInterval>
  /** Signals are handled in order. */
  private handled: Promise<unknown> = Promise.resolve()

  /** Nothing happens before allow. The path ends when the room disconnects. */
  constructor(private readonly room: Room, private readonly options: DirectOptions = {}) {
    room.on('dataReceived', (payload, from, _kind, about, encryption) => {
      if (about !== topic || !from || from !== this.peer || payload.length > maxMessageBytes || options.keys?.accepts(encryption) === false) return
      this.handled = this.handled.then(() => this.receive(JSON.parse(new TextDecoder().decode(payload)) as Signal)).catch(() => this.fail())
    })
    room.on('reconnected', () => (this.reported = undefined))
    for (const event of roomEvents) room.on(event, () => this.update())
  }

  /** Sets the rule. Call it again when the keys have changed. */
  allow(rule: DirectRule): void {
    if (rule !== this.rule && rule !== 'never' && this.path?.media === undefined) this.readyCount = 0
    this.rule = rule
    this.update()
  }

  /** Reports whether the other's media comes directly. */
  get active(): boolean {
    return this.path?.media?.playing ?? false
  }

  /** The connection that carries the other's media while active, as for its statistics. */
  get connection(): RTCPeerConnection | undefined {
    return this.active ? this.path?.pc : undefined
  }

  /** Show this in place of the other's camera track. The direct audio plays by itself. */
  get video(): DirectVideo | undefined {
    for (const path of [this.path, ...this.closing]) {
      const stream = path?.media?.video
      if (stream) return { identity: path.peer.identity, stream, leaving: path !== this.path }
    }
    return undefined
  }

  private update(): void {
    const { room } = this
    for (const path of [this.path, ...this.closing]) if (path && !this.mayExchange(path.peer)) this.close(path)
    const [other, third] = room.remoteParticipants.values()
    const saving = [room.localParticipant, other].some((p) => Number(p?.attributes[ceilingAttribute]) > 0)
    const allowed = this.rule !== 'never' && room.engine?.rtcConfig.iceTransportPolicy !== 'relay' // An app that asks for that hides its address.
    const peer = allowed && other && !third && !room.isRecording && !saving && this.mayExchange(other) ? other : undefined
    if (peer !== this.peer) {
      this.stop()
      clearInterval(this.timer)
      ;[this.peer, this.notBefore, this.readyCount] = [peer, clock() + startAfterMs, 0]
      if (peer) this.timer = setInterval(() => void this.tick().catch(() => this.fail()), pingEveryMs)
    }
    const codec = peer && DirectMedia.codecOf(peer)
    if (this.path && codec && codec !== (this.path.codec ?? 'video/vp8')) this.stop() // The next path has the new codec.
    for (const path of [this.path, ...this.closing]) path?.media?.follow()
    this.report()
  }

  /** Reports whether the nodes would pass media both ways. If not, a path closes at once: its other end may be somebody who was removed. */
  private mayExchange(peer: RemoteParticipant): boolean {
    const { room } = this
    return room.state !== 'disconnected' && room.remoteParticipants.get(peer.identity) === peer && (this.options.keys?.settled ?? !room.hasE2EESetup)
      && [room.localParticipant, peer].every((p) => p.permissions?.canSubscribe !== false) && !limitsSubscribers(room)
  }

  private report(): void {
    const { localParticipant: own, state } = this.room
    const value = this.active ? '1' : ''
    if (state !== 'connected' || value === (this.reported ?? own.attributes[directAttribute] ?? '')) return
    this.reported = value
    void own.setAttributes({ [directAttribute]: value }).catch(() => undefined)
  }

  private changed(): void {
    this.report()
    this.options.onChange?.()
  }

  /** The participant with the lesser identity offers, and decides which path to take. */
  private get offers(): boolean {
    return this.room.localParticipant.identity < (this.peer?.identity ?? '')
  }

  private signal(s: Signal, to = this.peer): void {
    const options = { topic, reliable: s.type !== 'ping' && s.type !== 'pong', destinationIdentities: [to?.identity ?? ''] }
    void this.room.localParticipant.publishData(new TextEncoder().encode(JSON.stringify(s)), options).catch(() => undefined) // Pings notice what is missing.
  }

  private async receive(s: Signal): Promise<void> {
    const { path, peer } = this
    if (!peer) return
    if (s.type === 'ping') return this.signal({ type: 'pong', id: s.id })
    if (s.type === 'description' && s.proof !== this.options.keys?.proof) return // Somebody who has left can still encrypt with an earlier key.
    const unanswered = path && !path.pc.remoteDescription && clock() - path.began > offerAgainAfterMs
    if (s.type === 'ready' && this.offers && (!path || unanswered) && clock() > this.notBefore) {
      path?.pc.close()
      const { pc } = this.open(peer, s.rule === 'no_worse' ? this.rule : 'faster')
      for (const kind of ['audio', 'video']) pc.addTransceiver(kind)
      return this.describe(pc)
    }
    if (s.type === 'description' && s.description.type === 'offer' && !this.offers && clock() - this.readyAt < decideWithinMs) {
      this.stop(false)
      const { pc } = this.open(peer, this.rule)
      await pc.setRemoteDescription(s.description)
      for (const t of pc.getTransceivers()) t.direction = 'sendrecv'
      return this.describe(pc)
    }
    if (!path) return
    if (s.type === 'description') await path.pc.setRemoteDescription(s.description)
    else if (s.type === 'candidate') await path.pc.addIceCandidate(s.candidate).catch(() => undefined) // It may be of an earlier attempt.
    else if (s.type === 'pong') path.mesh.answer(s.id, clock())
    else if (s.type === 'use') this.use(path)
    else if (s.type === 'stop') this.fail(false)
  }

  private open(peer: RemoteParticipant, rule: DirectRule): Path {
    const pc = new RTCPeerConnection({ bundlePolicy: 'max-bundle', iceServers: stunServers(this.room) })
    const channel = pc.createDataChannel('pings', { negotiated: true, id: 0, ordered: false, maxRetransmits: 0 })
    const path: Path = { pc, channel, peer, rule, codec: DirectMedia.codecOf(peer), began: clock(), direct: new Pings(), mesh: new Pings(), ticks: 0 }
    pc.onicecandidate = ({ candidate }) => candidate && path === this.path && this.signal({ type: 'candidate', candidate: candidate.toJSON() })
    pc.ontrack = ({ track }) => (track.enabled = false) // React Native plays all audio that arrives.
    channel.onmessage = ({ data }) => {
      const id = Number(data) // a ping, or with a minus its answer
      if (id < 0) path.direct.answer(-id, clock())
      else if (id > 0 && channel.readyState === 'open') channel.send(`${-id}`)
    }
    return (this.path = path)
  }

  private async describe(pc: RTCPeerConnection): Promise<void> {
    DirectMedia.prefer(pc, this.path?.codec)
    await pc.setLocalDescription()
    if (pc === this.path?.pc) this.signal({ type: 'description', description: pc.localDescription!.toJSON(), proof: this.options.keys?.proof })
  }

  private async tick(): Promise<void> {
    this.update() // Nothing announces a change of the subscription permissions, or a track's new device.
    const { path } = this
    const now = clock()
    if (!path) {
      if (!this.peer || this.offers || now < this.notBefore) return
      this.readyAt = now
      this.notBefore = now + Math.min(2000 * 2 ** Math.max(this.readyCount++ - 4, 0), 30_000) // The other may not be ready yet, or never.
      return this.signal({ type: 'ready', rule: this.rule })
    }
    if (path.channel.readyState === 'open' || path.media) {
      const id = path.direct.send(now)
      if (path.channel.readyState === 'open') path.channel.send(`${id}`)
      if (path.ticks++ % (path.media ? 10 : 2) === 0) {
        if (this.active) this.bridgedMs += path.mesh.silenceAdded(now)
        this.signal({ type: 'ping', id: path.mesh.send(now) })
      }
    }
    if (path.media) {
      if (directHasFailed(path.direct, path.mesh)) this.fail()
      else if (await path.media.playWhatArrives()) this.changed()
    } else if (now - path.began > decideWithinMs) {
      this.fail()
    } else if (this.offers && directQualifies(path.direct, path.mesh, path.rule === 'no_worse')) {
      this.signal({ type: 'use' })
      this.use(path)
    }
  }

  private use(path: Path): void {
    path.media ??= new DirectMedia(this.room, path.peer, path.pc)
    path.media.follow()
  }

  /** Gives up the path, and tries again later. */
  private fail(tell = true): void {
    if (!this.path) return
    this.stop(tell)
    ;[this.notBefore, this.readyCount] = [clock() + this.pauseMs, 0]
    this.pauseMs = Math.min(2 * this.pauseMs, maxPauseMs)
  }

  /** Returns to the mesh. The path closes when that has had time to take over. */
  private stop(tell = true): void {
    const { path } = this
    if (!path) return
    if (tell) this.signal({ type: 'stop' }, path.peer)
    this.path = undefined
    this.closing.add(path)
    path.media?.leave()
    setTimeout(() => this.close(path), handOverMs)
    this.changed()
  }

  private close(path: Path): void {
    if (path === this.path) this.stop()
    if (!this.closing.delete(path)) return
    path.media?.close()
    path.pc.close()
    this.changed()
  }
}
