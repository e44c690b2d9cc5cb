// A call from join to leave. The session owns the livekit-client Room and turns its events into immutable snapshots for the components.
import {
  ConnectionState, DisconnectReason, type LocalTrack, MediaDeviceFailure, type Participant, type ReconnectContext, type RemoteTrack, Room,
  RoomEvent, Track, VideoPresets,
} from 'livekit-client'
import {
  CodecChoice, DirectPath, type DirectRule, type Encryption, keepConnected, ownUrl, watchStalls,
} from '@meridian/client'
import { fetchRefusal, candidates, type Candidate, fastest, type Grant, requestGrant, type Edge } from '../edges'
import { t } from '../i18n'
import type { Codec } from '../params'
import type { Access } from '../access'
import { type Device, deviceProblem, encryptionProblem, endProblem, joinProblem, type Problem, worthAnotherEdge } from '../problems'
import type { ConsentView } from '../recording/consent'
import { BlurError, blurProblem, wantsBlur } from './blur'
import { isTrusted } from './data'
import { DataMeter } from './datameter'
import { Devices } from './devices'
import { type Cipher, cipherFor } from './encryption'
import { Inspector } from './inspect'
import type { LockView } from './lockwords'
import { type Permissions, permissionsOf } from './permissions'
import { QualityMeter, type Stat } from './quality'
import { RoomRecording } from './recording'
import { isCall, speakerName } from './speaker'
import { StandIns } from './standins'
import { type ChatEntry, type Tile, tilesOf } from './view'

export interface JoinRequest {
  room: string
  name: string
  identity: string
  /** Chosen by the user; undefined: the nearest. */
  region?: string
  clientIp?: string
  /** An access token from the link, and its claims. */
  token?: string
  access?: Access
  /** Encrypts the call end to end. */
  key?: string
  /** In a call between users: its encryption at the start. setEncryption takes the later states. */
  encryption?: Encryption
  /** The chat so far, if the page returns to the call. */
  chat?: ChatEntry[]
  edges: Edge[]
  camera?: string
  microphone?: string
  cameraOn: boolean
  microphoneOn: boolean
  singlePeerConnection?: boolean
  video: 360 | 540 | 720
  codec?: Codec
  /** Gives the edge and the token in place of POST /v1/edge. It is asked again before the session moves to another edge. */
  grant?(): Promise<Grant>
}

export type Phase = 'connecting' | 'connected' | 'reconnecting' | 'moving' | 'ended'

export interface Snapshot {
  phase: Phase
  /** Set in phase 'ended', unless the user left. */
  problem?: Problem
  /** Problems that did not end the call: the latest one of each subject. */
  notices: Problem[]
  tiles: Tile[]
  chat: ChatEntry[]
  micOn: boolean
  cameraOn: boolean
  screenOn: boolean
  permissions: Permissions
  audioBlocked: boolean
  /** Nothing arrives from the edge. */
  stalled: boolean
  /** Undefined in a room without any encryption. */
  lock?: LockView
  region?: string
  url?: string
  /** The other participant's media does not pass through the mesh. */
  direct: boolean
  lowBandwidth: boolean
  blur: boolean
  /** Set while the room is recorded. */
  recording?: ConsentView
  mayRecord: boolean
}

/** What a notice is about. */
type Subject = Device | 'screen' | 'chat' | 'key'

const chatTopic = 'chat'
const maxChatEntries = 500
export const maxChatLength = 2000

/** How often the list of edges is tried before the call ends. */
const moveRounds = 3
const tickMs = 2000
const admissionTimeoutMs = 10_000

const final = new Set<DisconnectReason | undefined>([
  DisconnectReason.CLIENT_INITIATED, DisconnectReason.DUPLICATE_IDENTITY, DisconnectReason.PARTICIPANT_REMOVED,
  DisconnectReason.ROOM_DELETED, DisconnectReason.ROOM_CLOSED,
])

/** A camera or microphone that is being opened; undefined if it is not wanted or fails. */
type Opening = Promise<LocalTrack | undefined>

function stopAll(tracks: Opening[]): void {
  for (const opening of tracks) void opening.then((track) => track?.stop())
}

const unsent = (device: Device): Problem => device === 'camera'
  ? { title: t('Your camera could not be sent'), text: t('Switch the camera off and on again.') }
  : { title: t('Your microphone could not be sent'), text: t('Switch the microphone off and on again.') }

export class Session {
  readonly room: Room
  readonly inspect: Inspector
  readonly quality = new QualityMeter()
  readonly data = new DataMeter()
  readonly recording: RoomRecording
  private readonly devices: Devices
  private readonly direct: DirectPath
  private readonly standIns: StandIns
  private directRule: DirectRule = 'never'
  private readonly ticker = setInterval(() => void this.tick().catch(() => undefined), tickMs)
  /** Set by prepare. */
  private prepared?: Promise<void>
  private snapshot: Snapshot
  private listeners = new Set<() => void>()
  private dirty = false
  private stalled = false
  private phase: Phase = 'connecting'
  private problem?: Problem
  private readonly notices = new Map<Subject, Problem>()
  private chat: ChatEntry[]
  private grant?: Grant
  private edge?: Candidate
  private readonly cipher: Cipher
  private wantMic: boolean
  private wantCamera: boolean
  private left = false
  private connecting = false

  constructor(readonly req: JoinRequest) {
    this.chat = req.chat ?? []
    this.wantMic = req.microphoneOn && req.access?.microphone !== false
    this.wantCamera = req.cameraOn && req.access?.camera !== false
    this.cipher = cipherFor(req, () => this.changed())
    const codec = req.codec === 'av1' && this.cipher.options.encryption ? 'vp9' : req.codec // The library cannot encrypt AV1.
    const size = req.video === 360 ? VideoPresets.h360 : req.video === 540 ? VideoPresets.h540 : VideoPresets.h720
    this.room = new Room({
      adaptiveStream: true,
      dynacast: true,
      disconnectOnPageLeave: !req.grant, // A call between users outlasts a reload.
      ...this.cipher.options,
      ...(req.singlePeerConnection === undefined ? {} : { singlePeerConnection: req.singlePeerConnection }),
      audioCaptureDefaults: { deviceId: req.microphone, echoCancellation: true, noiseSuppression: true, autoGainControl: true },
      videoCaptureDefaults: { deviceId: req.camera, resolution: { ...size.resolution, frameRate: req.video === 360 ? 15 : 30 } },
      publishDefaults: { ...(codec && { videoCodec: codec }), simulcast: true, dtx: true, stopMicTrackOnMute: false },
      reconnectPolicy: { nextRetryDelayInMs: (c) => this.retryDelay(c) },
    })
    this.inspect = new Inspector(this.room, () => ({ url: this.edge && ownUrl(this.edge), region: this.edge?.region }))
    this.devices = new Devices(this.room, (err) => this.deviceFailed('camera', err))
    const { cipher, room } = this
    this.direct = new DirectPath(room, {
      keys: { get settled() { return cipher.settled }, get proof() { return cipher.proof }, accepts: (type) => isTrusted(room, type) },
      onChange: () => this.changed(),
    })
    new CodecChoice(room, { codec, direct: () => this.direct.connection })
    this.standIns = new StandIns(this.room)
    this.recording = new RoomRecording(this.room, () => this.changed(), () => this.edge?.url)
    this.listen()
    this.snapshot = this.build()
    window.__meridian = { room: this.room, stats: () => this.inspect.stats(), direct: () => this.direct.connection, quality: () => this.quality.result() }
  }

  // for useSyncExternalStore
  subscribe = (listener: () => void) => {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }
  getSnapshot = () => this.snapshot

  /** What the user has switched on, also while the devices are being opened. */
  get wanted(): Pick<JoinRequest, 'cameraOn' | 'microphoneOn'> {
    return { cameraOn: this.wantCamera, microphoneOn: this.wantMic }
  }

  /** Joins the call. It resolves when the call is connected or has failed (see the snapshot), and never rejects. */
  start(): Promise<void> {
    return this.enter(() => this.connect())
  }

  /** Connects while a call rings, unseen and without media. It never rejects. */
  async prepare(video: boolean): Promise<void> {
    this.wantMic = this.wantCamera = false
    this.prepared = this.connect().then(() => this.standIns.publish(video))
    await this.prepared.catch((err: unknown) => this.end(joinProblem(err)))
  }

  /** Publishes in a prepared session as soon as the node allows it. If it does not, the session connects anew once the call is accepted. */
  answer(cameraOn: boolean, accepted: Promise<unknown>): Promise<void> {
    ;[this.wantMic, this.wantCamera] = [true, cameraOn]
    if (!this.room.canPlaybackAudio) void this.startAudio() // the browser allows it now that the user has touched the page
    return this.enter(async () => {
      await this.prepared
      if (await this.admitted()) return
      await accepted
      this.connecting = true // so that this is not taken for the end of the call
      await this.room.disconnect(false)
      await this.connect()
    })
  }

  /** Takes the next state of the encryption of a call between users. */
  setEncryption(state: Encryption): void {
    if (this.phase === 'ended') return
    this.cipher.update?.(state)
    if (!this.cipher.impossible) return
    this.end(encryptionProblem)
    void this.room.disconnect(true)
  }

  /** Lets media go directly while only one other participant is in the room. */
  allowDirect(rule: DirectRule): void {
    this.directRule = rule
    this.changed()
  }

  /** Changes devices or their use, and tells the user if that fails. */
  adjust(device: Device, change: (devices: Devices) => Promise<void>): Promise<void> {
    return this.guard(device, () => change(this.devices))
  }

  /** The switch moves only once no camera is on its way out, so that it never shows a blur that the picture lacks. */
  async setBlur(on: boolean): Promise<void> {
    const ready = () => this.phase === 'ended' || (this.phase === 'connected' && this.devices.settled)
    while (!ready()) await this.until(ready, tickMs)
    if (this.phase === 'ended' || on === wantsBlur()) return
    this.changed()
    await this.guard('camera', () => this.devices.setBlur(on))
  }

  leave(): void {
    this.left = true
    void this.room.disconnect(true)
    this.end(undefined)
  }

  async toggleMic(): Promise<void> {
    this.wantMic = !this.room.localParticipant.isMicrophoneEnabled
    await this.guard('microphone', () => this.room.localParticipant.setMicrophoneEnabled(this.wantMic))
  }

  /** After a host has muted the user, a move to another edge must not open the microphone again. */
  stayMuted(): void {
    this.wantMic = false
    this.changed()
  }

  async toggleCamera(): Promise<void> {
    this.wantCamera = !this.room.localParticipant.isCameraEnabled
    await this.guard('camera', () => this.room.localParticipant.setCameraEnabled(this.wantCamera))
  }

  async toggleScreen(): Promise<void> {
    try {
      await this.room.localParticipant.setScreenShareEnabled(!this.room.localParticipant.isScreenShareEnabled, { audio: true, contentHint: 'detail' })
    } catch (err) {
      // the user closed the browser's dialog
      if ((err as Error).name !== 'NotAllowedError') this.notify('screen', { title: t('The screen cannot be shared'), text: t('Choose another window or screen, and try again.') })
    }
    this.changed()
  }

  async say(text: string): Promise<void> {
    const trimmed = text.trim().slice(0, maxChatLength)
    if (!trimmed) return
    try {
      if (!this.cipher.maySend) throw new Error('the call has no key yet')
      await this.room.localParticipant.publishData(new TextEncoder().encode(JSON.stringify({ text: trimmed })), { reliable: true, topic: chatTopic })
      this.addChat({ from: this.req.name, local: true, text: trimmed })
    } catch {
      this.notify('chat', { title: t('Your message was not sent'), text: t('The connection is interrupted. Try again when the call is back.') })
    }
  }

  async startAudio(): Promise<void> {
    await this.room.startAudio().catch(() => undefined)
    this.changed()
  }

  dismissNotice(notice: Problem): void {
    for (const [subject, shown] of this.notices) if (shown === notice) this.notices.delete(subject)
    this.changed()
  }

  // ---- connecting

  /** Opens camera and microphone while ready runs, and publishes them afterwards. */
  private async enter(ready: () => Promise<void>): Promise<void> {
    if (this.cipher.impossible) return this.end(encryptionProblem) // never join unencrypted instead
    const tracks = this.capture()
    try {
      await ready()
      await this.publish(tracks)
    } catch (err) {
      stopAll(tracks)
      if (!this.left) this.end(joinProblem(err))
    }
  }

  private async connect(): Promise<void> {
    if (this.cipher.impossible) return this.end(encryptionProblem)
    const { room, identity, region, clientIp, token, access } = this.req
    const name = access?.mayRename === false ? undefined : this.req.name
    this.grant = await fastest(await (this.req.grant?.() ?? requestGrant({ room, name, identity, region, clientIp, token }, this.req.edges)))
    await this.cipher.start?.()
    await this.connectAny(candidates(this.grant, region))
    this.setPhase('connected')
  }

  /** Waits until the others see the participant. Resolves to false if that takes too long, and to true if the session has ended. */
  private admitted(): Promise<boolean> {
    return this.until(() => this.phase === 'ended' || this.room.localParticipant.permissions?.hidden === false, admissionTimeoutMs)
  }

  /** Waits for a snapshot at which holds is true. Resolves to false after timeoutMs. */
  private until(holds: () => boolean, timeoutMs?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const check = () => holds() && done(true)
      const timer = timeoutMs && setTimeout(() => done(false), timeoutMs)
      const unsubscribe = this.subscribe(check)
      const done = (result: boolean) => {
        clearTimeout(timer)
        unsubscribe()
        resolve(result)
      }
      check()
    })
  }

  private async connectAny(list: Candidate[]): Promise<void> {
    let last: unknown = new Error('no edge to connect to')
    this.connecting = true
    try {
      for (const c of list) {
        if (this.left) throw last
        try {
          this.inspect.connectStarted()
          // With other edges in the list, the next edge is a better retry than the same one.
          await this.room.connect(ownUrl(c), this.grant!.participant_token, {
            maxRetries: list.length > 1 ? 0 : 2, websocketTimeout: 5000, peerConnectionTimeout: 10_000,
          })
          this.inspect.connected()
          this.edge = c
          keepConnected(this.room, c, list, { onMove: (edge) => (this.edge = edge), region: this.req.region, network: this.grant!.network })
          watchStalls(this.room, (stalled) => {
            this.stalled = stalled
            this.changed()
          })
          return
        } catch (err) {
          last = err
          if (!worthAnotherEdge(err)) throw err
        }
      }
      throw (await fetchRefusal(list.map((c) => c.url), this.grant!.participant_token)) ?? last
    } finally {
      this.connecting = false
    }
  }

  /** The library's back-off, which ends early if there is another edge. */
  private retryDelay({ retryCount, elapsedMs }: ReconnectContext): number | null {
    const others = (this.grant?.edges.filter((e) => !e.draining).length ?? 0) > 1
    if (others && navigator.onLine && retryCount >= 3 && elapsedMs > 3000) return null
    return [0, 300, 1200, 2700, 4800][retryCount] ?? (retryCount < 12 ? 7000 : null)
  }

  private async onDisconnected(reason: DisconnectReason | undefined): Promise<void> {
    if (this.left || this.connecting || this.phase === 'ended') return
    if (reason === DisconnectReason.PARTICIPANT_REMOVED && this.recording.leaving) return this.end(undefined)
    if (final.has(reason) || (this.prepared && this.room.localParticipant.permissions?.hidden)) {
      return this.end(endProblem(reason === undefined ? undefined : DisconnectReason[reason]))
    }
    this.setPhase('moving')
    const tracks = this.capture()
    try {
      await this.move()
      this.setPhase('connected')
      await this.recording.consent.repeatRefusal()
      await this.publish(tracks)
    } catch {
      stopAll(tracks)
      if (!this.left) this.end(endProblem(undefined))
    }
  }

  /** Connects to another edge. The one that just failed is tried last. */
  private async move(): Promise<void> {
    this.grant = (await this.req.grant?.()) ?? this.grant
    const all = candidates(this.grant!)
    const list = [...all.filter((c) => c.url !== this.edge?.url), ...all.filter((c) => c.url === this.edge?.url)]
    for (let round = 1; ; round++) {
      try {
        return await this.connectAny(list)
      } catch (err) {
        if (this.left || round === moveRounds || !worthAnotherEdge(err)) throw err
        await new Promise((r) => setTimeout(r, 1000 * round))
      }
    }
  }

  // ---- own tracks

  /** Opens microphone and camera as chosen by the user, while the connection is being set up. Never rejects. */
  private capture(): Opening[] {
    const open = async (device: Device, wanted: boolean) => {
      if (!wanted) return undefined
      try {
        return (await this.room.localParticipant.createTracks(device === 'camera' ? { video: true } : { audio: true }))[0]
      } catch (err) {
        this.deviceFailed(device, err)
        return undefined
      }
    }
    return [open('microphone', this.wantMic), open('camera', this.wantCamera)]
  }

  /** A stand-in is replaced as soon as its device is open. Other tracks are published together, in one negotiation. */
  private async publish(tracks: Opening[]): Promise<void> {
    await this.until(() => this.phase === 'ended' || this.cipher.maySend)
    await Promise.all(
      ([Track.Source.Microphone, Track.Source.Camera] as const).map(async (what, i) => {
        const track = await tracks[i]
        if (this.phase === 'ended') return track?.stop()
        try {
          // A stand-in cannot take over a processor.
          if ((await this.standIns.replace(what, track?.getProcessor() ? undefined : track)) || !track) return
          await Promise.all(tracks)
          await this.room.localParticipant.publishTrack(track)
        } catch {
          track?.stop()
          await this.publishAgain(what).catch(() => this.notify(what, unsent(what)))
        }
      }),
    )
    this.changed()
  }

  /** The library gives up a track whose announcement is interrupted by a reconnect. A move to another edge publishes all tracks itself. */
  private async publishAgain(source: Track.Source): Promise<void> {
    await this.until(() => this.phase !== 'reconnecting')
    if (this.phase !== 'connected') return
    const me = this.room.localParticipant
    await (source === Track.Source.Camera ? me.setCameraEnabled(this.wantCamera) : me.setMicrophoneEnabled(this.wantMic))
  }

  private async guard(device: Device, f: () => Promise<unknown>): Promise<void> {
    try {
      await f()
      this.notices.delete(device)
    } catch (err) {
      this.deviceFailed(device, err)
    }
    this.changed()
  }

  private deviceFailed(device: Device, err: unknown): void {
    if (device === 'camera') this.wantCamera = false
    else this.wantMic = false
    if (MediaDeviceFailure.getFailure(err) || err instanceof Error) this.notify(device, err instanceof BlurError ? blurProblem : deviceProblem(device, err, true))
  }

  // ---- events

  private listen(): void {
    const changed = () => this.changed()
    this.cipher.attach(this.room, (notice) => this.notify('key', notice))
    this.room
      .on(RoomEvent.Disconnected, (reason) => void this.onDisconnected(reason))
      .on(RoomEvent.Reconnecting, () => this.setPhase('reconnecting'))
      .on(RoomEvent.SignalReconnecting, () => this.setPhase('reconnecting'))
      .on(RoomEvent.Reconnected, () => this.setPhase('connected'))
      .on(RoomEvent.TrackSubscribed, (track, publication) => (!publication.isEncrypted || this.room.hasE2EESetup ? this.play(track) : changed())) // Encrypted sound would be noise.
      .on(RoomEvent.TrackUnsubscribed, (track) => this.unplay(track))
      .on(RoomEvent.DataReceived, (payload, from, _kind, topic, encryption) => isTrusted(this.room, encryption) && this.onData(payload, from, topic))
      .on(RoomEvent.MediaDevicesError, (err, kind) => kind && this.deviceFailed(kind === 'videoinput' ? 'camera' : 'microphone', err)) // a screen has no kind
    for (const event of [
      RoomEvent.ParticipantConnected, RoomEvent.ParticipantDisconnected, RoomEvent.TrackMuted, RoomEvent.TrackUnmuted, RoomEvent.TrackPublished,
      RoomEvent.TrackUnpublished, RoomEvent.LocalTrackPublished, RoomEvent.LocalTrackUnpublished, RoomEvent.ActiveSpeakersChanged,
      RoomEvent.ConnectionQualityChanged, RoomEvent.ParticipantNameChanged, RoomEvent.ParticipantAttributesChanged,
      RoomEvent.AudioPlaybackStatusChanged, RoomEvent.ConnectionStateChanged, RoomEvent.ParticipantPermissionsChanged,
      RoomEvent.TrackStreamStateChanged, RoomEvent.RecordingStatusChanged, RoomEvent.ActiveDeviceChanged, RoomEvent.SignalConnected,
      RoomEvent.ParticipantEncryptionStatusChanged,
    ] as const) {
      this.room.on(event, changed)
    }
  }

  private async tick(): Promise<void> {
    const tracks = [...this.room.remoteParticipants.values()].flatMap((p) => [...p.trackPublications.values()].flatMap((pub) => pub.track ?? []))
    const { connection } = this.direct
    // Only calls between users report their quality.
    const reports = !this.req.grant ? [] : await Promise.all(connection ? [connection.getStats()] : tracks.map((t) => t.getRTCStatsReport()))
    this.quality.add(reports.flatMap((r) => [...(r?.values() ?? [])] as Stat[]))
    this.quality.bridgedMs = this.direct.bridgedMs
    const { publisher, subscriber } = this.room.engine?.pcManager ?? {}
    for (const pc of [publisher, subscriber, connection]) if (pc) this.data.add(pc, (await pc.getStats())?.values() ?? [])
    await this.devices.tick(performance.now())
    if (this.req.grant || this.devices.lowBandwidth) this.changed()
  }

  private play(track: RemoteTrack): void {
    if (track.kind === Track.Kind.Audio) {
      const element = track.attach()
      element.hidden = true
      document.body.append(element)
    }
    this.changed()
  }

  private unplay(track: RemoteTrack): void {
    for (const element of track.detach()) if (element instanceof HTMLAudioElement) element.remove()
    this.changed()
  }

  private onData(payload: Uint8Array, from: Participant | undefined, topic: string | undefined): void {
    if (topic !== chatTopic) return
    try {
      const { text } = JSON.parse(new TextDecoder().decode(payload)) as { text?: unknown }
      const name = from ? speakerName(from, this.room) : t('Somebody')
      if (typeof text === 'string' && text) {
        this.addChat({ from: name, local: false, text: text.slice(0, maxChatLength) })
      }
    } catch {
      // a message of another application
    }
  }

  private addChat(entry: Pick<ChatEntry, 'from' | 'local' | 'text'>): void {
    this.chat = [...this.chat, { ...entry, id: (this.chat.at(-1)?.id ?? 0) + 1, at: new Date() }].slice(-maxChatEntries)
    this.changed()
  }

  // ---- snapshots

  private setPhase(phase: Phase): void {
    if (this.phase === 'ended') return
    this.phase = phase
    this.changed()
  }

  private notify(subject: Subject, notice: Problem | undefined): void {
    if (notice) this.notices.set(subject, notice)
    else this.notices.delete(subject)
    this.changed()
  }

  private end(problem: Problem | undefined): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.problem = problem
    clearInterval(this.ticker)
    this.cipher.stop?.()
    for (const p of this.room.remoteParticipants.values()) {
      for (const pub of p.trackPublications.values()) if (pub.track) this.unplay(pub.track as RemoteTrack)
    }
    this.changed()
  }

  /** Several events in one turn of the event loop cause one snapshot. */
  private changed(): void {
    if (this.dirty) return
    this.dirty = true
    queueMicrotask(() => {
      this.direct.allow(this.phase === 'ended' || this.devices.lowBandwidth ? 'never' : this.directRule) // The mesh adapts to a narrow path better.
      this.recording.update()
      if (this.phase !== 'ended' && this.room.localParticipant.permissions?.hidden === false) this.cipher.review?.()
      this.dirty = false
      this.snapshot = this.build()
      for (const l of this.listeners) l()
    })
  }

  private build(): Snapshot {
    const local = this.room.localParticipant
    const remotes = [...this.room.remoteParticipants.values()].sort((a, b) => (a.joinedAt?.getTime() ?? 0) - (b.joinedAt?.getTime() ?? 0) || (a.identity < b.identity ? -1 : 1))
    const people = this.room.state === ConnectionState.Disconnected ? [local] : [...remotes, local]
    const me = {
      identity: this.req.identity, name: this.req.name, region: this.edge?.region, inCall: isCall(this.room),
      backCamera: this.devices.back, videoPaused: this.devices.videoPaused,
    }
    return {
      phase: this.phase,
      problem: this.problem,
      notices: [...this.notices.values()],
      tiles: people.flatMap((p) => tilesOf(p, me, this.direct.video)),
      chat: this.chat,
      micOn: local.isMicrophoneEnabled,
      cameraOn: local.isCameraEnabled,
      screenOn: local.isScreenShareEnabled,
      permissions: permissionsOf(local, this.req.access),
      stalled: this.stalled,
      audioBlocked: !this.room.canPlaybackAudio,
      lock: this.cipher.lock,
      region: this.edge?.region,
      url: this.edge && ownUrl(this.edge),
      direct: this.direct.active,
      lowBandwidth: this.devices.lowBandwidth,
      blur: wantsBlur(),
      recording: this.recording.consent.view,
      mayRecord: this.recording.mayRecord,
    }
  }
}
