// Keeps a room of LiveKit's SDK in step with a phone's call: when to join, when to join again, and when the microphone and the camera are on.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Room } from 'livekit-client'
import { CodecChoice } from './codec.js'
import { DirectPath, type DirectRule, type DirectVideo } from './direct.js'
import { directRule } from './directrule.js'
import { ownUrl } from './edges.js'
import { type Connection, edgeOf } from './mesh.js'
import type { Phone } from './phone.js'
import type { User } from './types.js'
import { keepConnected } from './watch.js'

export interface MediaOptions {
  /** Makes a room. Each call gets a new one, and so does each attempt to join again. */
  room(): Room
  /** Runs before a call's first room connects, as for an audio session. */
  open?(): Promise<unknown>
  /** Runs after its last room has disconnected. */
  close?(): Promise<unknown>
  /** Gets what has failed, such as a denied camera. The call goes on if it can. */
  onError?(error: unknown): void
  /**
   * Lets a call of two go without the mesh whenever that is no worse, with contacts or with anybody. The two then learn each other's IP addresses.
   * The app has to show directVideo. Default: calls stay on the mesh.
   */
  direct?: 'contacts' | 'anybody'
  /** Sends the camera in the best codec that all devices of the call handle well. Default: the room's publishDefaults hold. */
  bestCodec?: boolean
}

export interface MediaState {
  /** Set while it is connected. */
  room?: Room
  /** The camera is to be on. It begins on only in a video call that the user has started or answered on this device. */
  camera: boolean
  /** The other's media comes directly. */
  direct?: boolean
  /** Takes the place of the other's camera track. */
  directVideo?: DirectVideo
}

type MediaPhone = Pick<Phone, 'state' | 'subscribe' | 'setMuted' | 'reconnect' | 'connectionLost'> & Partial<Pick<Phone, 'api'>>
type Source = 'microphone' | 'camera'

/** The attempts to join in a row, after which the user has dropped out. */
const maxAttempts = 3
const retryMs = 1000
/** A room that has lasted this long resets the attempts. */
const steadyMs = 10_000
/** The DisconnectReasons after which joining again would be wrong: a duplicate identity, a removal, a deleted room. */
const dismissed: unknown[] = [2, 4, 5]

/** Carries the audio and video of the calls of a phone that was made with encryption: 'off'. It publishes nothing in an encrypted call. */
export class CallMedia {
  private current: MediaState = { camera: false }
  private readonly listeners = new Set<() => void>()
  /** The call whose media is carried. */
  private carried?: { id: string; over: AbortController }
  /** The call has rung or was dialed here. */
  private invited = false
  /** Calls follow each other in this chain, so that close comes before the next open. */
  private calls: Promise<unknown> = Promise.resolve()
  private applying: Promise<unknown> = Promise.resolve()
  /** The source that apply is turning off. Any other mute is the server's. */
  private muting?: Source
  /** The direct path of the connected room, and the settings that its rule depends on. */
  private direct?: { path: DirectPath; me?: User }

  constructor(private readonly phone: MediaPhone, private readonly options: MediaOptions) {
    phone.subscribe(() => this.follow())
    this.follow()
  }

  get state(): MediaState {
    return this.current
  }

  /** Calls a listener after each change of the state, until the returned function is called. It fits React's useSyncExternalStore. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  /** Turns the camera on or off for the rest of the current call. For the microphone, call the phone's setMuted. */
  setCamera(camera: boolean): void {
    this.show({ camera })
    this.apply()
  }

  private show(change: Partial<MediaState>): void {
    this.current = { ...this.current, ...change }
    for (const listener of [...this.listeners]) listener()
  }

  private follow(): void {
    const { call } = this.phone.state
    const id = call?.connection && call.record?.id
    if (id !== this.carried?.id) {
      this.carried?.over.abort()
      const carried = (this.carried = id ? { id, over: new AbortController() } : undefined)
      this.show({ room: undefined, camera: Boolean(id && this.invited && call.record?.video) })
      if (carried) this.calls = this.calls.then(() => this.carry(carried.over.signal)).catch((err: unknown) => this.options.onError?.(err))
    }
    if (!call || call.phase !== 'joining') this.invited = call?.phase === 'dialing' || call?.phase === 'incoming'
    this.apply()
    this.direct?.path.allow(this.rule())
  }

  private rule(): DirectRule {
    const record = this.phone.state.call?.record
    return record && record.id === this.carried?.id ? directRule(record, this.direct?.me, this.options.direct === 'anybody' ? 'no_worse' : 'never') : 'never'
  }

  private async goDirectly(room: Room): Promise<void> {
    const path: DirectPath = new DirectPath(room, { onChange: () => path === this.direct?.path && this.show({ direct: path.active, directVideo: path.video }) })
    const direct: typeof this.direct = (this.direct = { path })
    direct.me = await this.phone.api?.me()
    if (direct === this.direct) path.allow(this.rule())
  }

  private async carry(over: AbortSignal): Promise<void> {
    if (over.aborted) return
    await this.options.open?.().catch((err: unknown) => this.options.onError?.(err))
    for (let attempts = 0, first = this.phone.state.call?.connection; !over.aborted; first = undefined) {
      const began = Date.now()
      try {
        if (dismissed.includes(await this.stay(first ?? (await this.phone.reconnect()), over))) attempts = maxAttempts
        else if (Date.now() - began > steadyMs) attempts = -1
      } catch (err) {
        if (!over.aborted) this.options.onError?.(err)
      }
      if (over.aborted) break
      if (++attempts >= maxAttempts) {
        void this.phone.connectionLost()
        break
      }
      await new Promise((resolve) => setTimeout(resolve, attempts * retryMs))
    }
    await this.options.close?.()
  }

  /** Stays in a room until the call is over or the SDK gives up, and returns the SDK's reason. */
  private async stay(connection: Connection, over: AbortSignal): Promise<unknown> {
    if (over.aborted) return undefined
    const room = this.options.room()
    if (this.options.bestCodec) new CodecChoice(room, { direct: () => this.direct?.path.connection })
    let leave: (reason?: unknown) => void = () => undefined
    const left = new Promise((resolve) => (leave = resolve))
    const hangUp = () => void room.disconnect().then(leave, leave) // It also ends an attempt to connect.
    room.once('disconnected', leave)
    over.addEventListener('abort', hangUp)
    room.on('reconnected', () => this.apply())
    room.on('trackUnmuted', () => this.apply())
    room.on('localTrackPublished', () => this.apply()) // A camera that changes its codec counts as off for a moment.
    room.on('trackMuted', ({ source }, participant) => participant === room.localParticipant && this.muted(source))
    try {
      const edge = edgeOf(connection)
      await room.connect(ownUrl(edge), connection.token)
      if (over.aborted) return undefined
      keepConnected(room, edge, connection.edges)
      this.show({ room })
      this.apply()
      if (this.options.direct) this.goDirectly(room).catch((err: unknown) => this.options.onError?.(err))
      return await left
    } finally {
      over.removeEventListener('abort', hangUp)
      this.direct = undefined
      if (this.current.room === room) this.show({ room: undefined })
      if (this.current.direct || this.current.directVideo) this.show({ direct: false, directVideo: undefined })
      await room.disconnect()
    }
  }

  /** Makes a source that the server has muted, or that cannot be opened, the user's choice: so nothing turns it on but the user. */
  private muted(source: string): void {
    if (source === this.muting) return
    if (source === 'microphone') this.phone.setMuted(true)
    else if (source === 'camera') this.show({ camera: false })
  }

  private apply(): void {
    this.applying = this.applying.then(() => this.turn('microphone')).then(() => this.turn('camera'))
  }

  private async turn(source: Source): Promise<void> {
    const [{ room, camera }, { call }] = [this.current, this.phone.state]
    if (!room || !call) return
    const own = room.localParticipant
    const on = call.encryption.plain && (source === 'camera' ? camera : !call.muted)
    // The SDK cannot publish while it reconnects.
    if (on === (source === 'camera' ? own.isCameraEnabled : own.isMicrophoneEnabled) || (on && room.state !== 'connected')) return
    this.muting = on ? undefined : source
    try {
      await (source === 'camera' ? own.setCameraEnabled(on) : own.setMicrophoneEnabled(on))
    } catch (err) {
      if (this.current.room !== room || room.state !== 'connected') return
      this.muted(source)
      this.options.onError?.(err)
    } finally {
      this.muting = undefined
    }
  }
}
