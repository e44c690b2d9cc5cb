// Binds the current call of the library's Phone to a Session, for users and for guests.
import { type Call, type Connection, type CurrentCall, directRule, type EndedCall, type Phone, type PhoneOptions, type User } from '@meridian/client'
import type { JoinRequest, Session } from '../call/session'
import type { ChatEntry } from '../call/view'
import type { Edge, Grant } from '../edges'
import { t } from '../i18n'
import { loadPrefs } from '../prefs'
import type { Problem } from '../problems'
import { libraryStorage } from '../project'
import { dataOf, keepData } from './dataused'
import { tabStorage } from './tab'

export type MediaOptions = Pick<JoinRequest, 'video' | 'codec' | 'key' | 'singlePeerConnection'>

/** Whether a call begins with the camera and the microphone on. */
export type Wanted = Pick<JoinRequest, 'cameraOn' | 'microphoneOn'>

export interface LineState {
  call?: CurrentCall
  joinable: Call[]
  /** Set while the user is in the call's room, or on the way there. */
  session?: Session
  /** How the last call has ended. problem is set if its session failed. Each end is a new object. */
  ended?: EndedCall & { problem?: Problem }
}

/** The URL of the page without parameters, with a slash at its end. */
export const home = () => new URL('.', location.href).href

/** Returns the options that every Phone of this page has. */
export function phoneOptions({ key }: MediaOptions): PhoneOptions {
  const encryptsFrames = 'RTCRtpScriptTransform' in globalThis || 'createEncodedStreams' in (globalThis.RTCRtpSender?.prototype ?? {})
  return { urls: home(), storage: libraryStorage(), callStorage: tabStorage, encryption: key || !encryptsFrames ? 'off' : 'auto' }
}

/** A room closes a moment before or after the inbox says why. */
const reasonWithinMs = 2000
const wantedKey = 'meridian.wanted'
const chatKey = 'meridian.chat'

export const grantOf = ({ url, token, edges, network }: Connection): Grant => ({ server_url: url, participant_token: token, edges: edges as Edge[], network })

interface Bound {
  id: string
  session: Session
  /** False while the session is only connected for a ring. */
  entered: boolean
  encryption: CurrentCall['encryption']
  /** The chat as it is kept for a reload. */
  chat?: ChatEntry[]
  /** Gets the first connection of a session that was opened before it. */
  connect?(connection: Connection): void
  timer?: ReturnType<typeof setTimeout>
}

export class Line {
  private state: LineState = { joinable: [] }
  private readonly listeners = new Set<() => void>()
  private readonly stopped = new AbortController()
  /** The page is being left. The next one may return to the call. */
  private hidden = false
  private sessions?: typeof Session
  private loading = false
  private bound?: Bound
  /** The ID of the call that the user answers. */
  private answering?: string
  private lastEnd?: EndedCall
  private problem?: Problem
  private me?: User

  /** The phone is made with phoneOptions. */
  constructor(
    readonly client: Phone,
    private readonly options: MediaOptions,
  ) {
    this.lastEnd = client.state.ended
    const { signal } = this.stopped
    signal.addEventListener('abort', client.subscribe(() => this.follow()))
    addEventListener('pagehide', () => this.setHidden(true), { signal })
    addEventListener('pageshow', () => this.setHidden(false), { signal })
    this.load()
  }

  // for useSyncExternalStore
  subscribe = (listener: () => void) => {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }
  getSnapshot = () => this.state

  /** Takes the user's settings, whose contacts decide about direct calls. */
  setUser(me: User): void {
    this.me = me
    this.follow()
  }

  /** Says how the next call begins. During a call it follows the user's buttons, so that a reload finds them as they were. */
  want({ cameraOn, microphoneOn }: Wanted): void {
    tabStorage.setItem(wantedKey, JSON.stringify({ cameraOn, microphoneOn }))
  }

  /** Answers the incoming call, or a waiting one, and opens camera and microphone meanwhile. Throws ApiError. */
  async answer(cameraOn: boolean, id = this.state.call?.record?.id): Promise<void> {
    if (!id || id === this.answering || (id === this.bound?.id && this.bound.entered)) return
    if (this.bound?.id !== id || this.bound.session.getSnapshot().phase === 'ended') this.release()
    const { bound } = this
    this.answering = id
    this.want({ cameraOn, microphoneOn: true })
    const accepted = this.client.answer({ id, prepared: Boolean(bound) })
    // The request leaves before the page opens devices and draws the call.
    setTimeout(() => {
      if (!bound || bound !== this.bound) return
      bound.entered = true
      void bound.session.answer(cameraOn, accepted)
      this.follow()
    })
    await accepted.finally(() => (this.answering = undefined))
  }

  /** Declines, cancels or leaves. */
  hangUp(): void {
    void this.client.hangUp()
  }

  /** Leaves the room, and follows the phone no longer. */
  stop(): void {
    this.stopped.abort()
    this.release()
  }

  /** The page leaves the room but not the call, which the mesh ends if the device does not return. */
  private setHidden(hidden: boolean): void {
    this.hidden = hidden
    if (hidden) this.release()
    else this.follow()
  }

  /** livekit-client is most of the page's code, so it is loaded apart. */
  private load(): void {
    if (this.loading) return
    this.loading = true
    import('../call/session').then((module) => {
      this.sessions = module.Session
      this.follow()
    }, () => {
      this.loading = false
      if (!this.client.state.call?.connection) return
      this.problem = { title: t('The call could not be loaded'), text: t('Check your connection, and reload the page.'), retry: true }
      this.hangUp()
    })
  }

  private follow(): void {
    if (this.hidden || this.stopped.signal.aborted) return
    const { call, joinable, ended } = this.client.state
    const justEnded = ended !== this.lastEnd
    this.lastEnd = ended
    if (justEnded || this.bound?.id !== call?.record?.id) this.release()
    if (justEnded && ended?.reason !== 'failed') tabStorage.removeItem(chatKey)
    if (call && !this.sessions) this.load()
    if (call && !this.bound) this.bind(call)
    const { bound } = this
    if (bound && call) {
      if (call.connection) bound.connect?.(call.connection)
      if (call.encryption !== bound.encryption) bound.session.setEncryption((bound.encryption = call.encryption))
      bound.session.allowDirect(bound.entered && call.record ? directRule(call.record, this.me) : 'never')
      if (call.connection && !bound.entered && this.answering !== bound.id) {
        this.release() // Both have called at once, and the ring has become this device's call.
        return this.follow()
      }
    }
    this.state = { call, joinable, session: bound?.entered ? bound.session : undefined, ended: justEnded ? ended && { ...ended, problem: this.problem } : this.state.ended }
    if (justEnded) this.problem = undefined
    for (const listener of [...this.listeners]) listener()
  }

  private bind({ phase, record, prepare, connection, encryption }: CurrentCall): void {
    if (!this.sessions || !record) return
    const entered = Boolean(connection) || (phase === 'joining' && this.answering === record.id)
    if (!entered && !(phase === 'incoming' && prepare && !this.answering)) return
    let connect: Bound['connect']
    let first: Promise<Connection> | undefined = entered ? new Promise((resolve) => (connect = resolve)) : Promise.resolve(prepare!)
    const grant = async () => {
      const next = first ?? this.client.reconnect()
      first = undefined
      return grantOf(await next)
    }
    const identity = this.client.state.user!
    const name = record.invitations.find((i) => i.user === identity)?.name || identity
    const { camera, microphone } = loadPrefs()
    const session = new this.sessions({ ...this.options, ...wanted(), room: record.room, identity, name, edges: [], camera, microphone, encryption, grant, chat: chatOf(record.id) })
    session.data.bytes = dataOf(identity, record.id) ?? 0 // The call may have been here before a reload or a move.
    const bound: Bound = (this.bound = { id: record.id, session, entered, encryption, connect })
    session.subscribe(() => this.sessionChanged(bound))
    void (entered ? session.start() : session.prepare(record.video))
    if (!entered) void this.client.prepare()
  }

  private sessionChanged(bound: Bound): void {
    if (bound !== this.bound || !bound.entered) return
    const { phase, problem, chat } = bound.session.getSnapshot()
    if (chat[0] && chat !== bound.chat) tabStorage.setItem(chatKey, JSON.stringify({ id: bound.id, chat: (bound.chat = chat) }))
    if (phase !== 'ended') return this.want(bound.session.wanted)
    bound.timer ??= setTimeout(() => {
      this.problem = problem
      void (problem?.connection ? this.client.connectionLost() : this.client.hangUp())
    }, problem && !problem.retry ? reasonWithinMs : 0)
  }

  /** Leaves the room, and reports the call's quality. */
  private release(): void {
    const { bound } = this
    if (!bound) return
    this.bound = undefined
    clearTimeout(bound.timer)
    const measured = bound.session.quality.result()
    if (measured) void this.client.api.reportQuality(bound.id, measured).catch(() => undefined)
    const { bytes } = bound.session.data
    if (bound.entered && bytes > 0) keepData(bound.session.req.identity, bound.id, bytes)
    bound.session.leave()
  }
}

const wanted = (): Wanted => ({ cameraOn: false, microphoneOn: false, ...(JSON.parse(tabStorage.getItem(wantedKey) ?? '{}') as Partial<Wanted>) })

/** Returns what this tab has seen of a call's chat, before a reload or a lost connection. */
function chatOf(id: string): ChatEntry[] {
  const kept = JSON.parse(tabStorage.getItem(chatKey) ?? '{}') as { id?: string; chat: ChatEntry[] }
  return kept.id === id ? kept.chat.map((entry) => ({ ...entry, at: new Date(entry.at) })) : []
}
