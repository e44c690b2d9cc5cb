// One device of one user, or of a guest: its inbox, its rings and its call, as one state.
import { Api, callPath } from './api.js'
import { firstReady } from './edges.js'
import { type EarlyKey, expected, openEarly } from './encryption.js'
import { ApiError, hasCode, isTemporary } from './errors.js'
import { Inbox, type InboxEvents, pauseAfter, type SocketClass } from './inbox.js'
import { DeviceKey, KnownDevices } from './keys.js'
import { type Beginning, Line, type LineDeps } from './line.js'
import { notify } from './listeners.js'
import { type Connection, edgeOf, Mesh } from './mesh.js'
import { type HangUp, Outbox } from './outbox.js'
import { readPush } from './push.js'
import { Rings } from './rings.js'
import { type CurrentCall, type EndedCall, endReason, newer, type PhoneState } from './state.js'
import { defaultStorage, randomId, Slot, type Storage } from './storage.js'
import { Tokens, type TokenSource } from './tokens.js'
import { type Call, type InboxMessage, invitationOf, isIn, type PushAddress } from './types.js'

export interface PhoneOptions {
  /** The mesh's name, or the URLs of some nodes. The phone learns the others from the first that answers. */
  urls: string | string[]
  /** Without it the phone is a guest's, and can only join meetings. */
  token?: TokenSource
  /** The user's ID. Without it the phone asks the mesh, and is offline while that or its database is away. */
  user?: string
  /** The same for the life of the installation. Default: a random one, which is kept in storage. */
  device?: string
  /** Keeps the device's ID and key, the keys and nodes that it has seen, and hang-ups that wait. Default: localStorage, or else memory. */
  storage?: Storage
  /** Keeps the current call, so that start returns to it. Default: storage. A page gives sessionStorage, so that only its own tab does. */
  callStorage?: Storage
  /** Edges of this region come first. Default: the nearest. */
  region?: string
  /** 'required' hangs up rather than send unencrypted. 'off' is for an app whose SDK cannot encrypt. Default: 'auto'. */
  encryption?: 'auto' | 'required' | 'off'
  /** For a platform without a global WebSocket. */
  WebSocket?: SocketClass
}

/** What a phone needs to return to its call. */
interface Kept {
  id: string
  leg?: string
  muted?: boolean
  guest?: { user: string; token: string }
}

const maxRemembered = 100
/** How often a guest asks whether the host has come, at least. */
const earlyMs = 2000

export class Phone {
  /** The routes for history, settings, people and links. */
  readonly api: Api
  private readonly mesh: Mesh
  private readonly storage: Storage
  private readonly Socket: SocketClass
  private readonly outbox: Outbox
  private readonly rings = new Rings((call) => this.endRing(call, 'missed'))
  /** The latest state of the latest calls. */
  private readonly calls = new Map<string, Call>()
  private readonly listeners = new Set<(state: PhoneState) => void>()
  private readonly readers = new Set<(message: InboxMessage) => void>()
  private current: PhoneState = { status: 'stopped', waiting: [], joinable: [] }
  private status: PhoneState['status'] = 'stopped'
  private user: string
  private away = false
  private ended?: EndedCall
  private started?: Promise<void>
  /** Set once the phone has started. */
  private device?: Pick<LineDeps, 'deviceId' | 'device' | 'known' | 'required'> & { kept: Slot<Kept>; forget(): Promise<unknown> }
  /** Is aborted when the phone stops. */
  private running = new AbortController()
  private inbox?: Inbox
  private line?: Line
  private guest?: Kept['guest']
  /** What the slot for the call has, as JSON. */
  private keptText?: string
  private startFailures = 0
  /** For the next try to start, or to catch up. */
  private timer?: ReturnType<typeof setTimeout>

  /** Throws TypeError for a wrong option. */
  constructor(private readonly options: PhoneOptions) {
    const storage = options.storage ?? defaultStorage()
    // A guest leaves nothing behind that would outlast the call's storage.
    this.storage = options.token ? storage : (options.callStorage ?? storage)
    this.mesh = new Mesh(options.urls, new Tokens(options.token), options.region, new Slot(this.storage, 'meridian.nodes'))
    this.api = new Api(this.mesh)
    this.outbox = new Outbox(this.mesh, () => this.user, (call) => (call ? this.learn(call) : this.show()))
    this.user = options.user ?? ''
    this.Socket = options.WebSocket ?? globalThis.WebSocket
    if (!this.Socket) throw new TypeError('this platform has no WebSocket: pass that of the package ws as the option WebSocket')
  }

  get state(): PhoneState {
    return this.current
  }

  /** Calls a listener with every new state, until the returned function is called. It fits React's useSyncExternalStore. */
  readonly subscribe = (listener: (state: PhoneState) => void): (() => void) => {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  /** Calls a listener with every message of the inbox, as for presence and missed calls, until the returned function is called. */
  onMessage(listener: (message: InboxMessage) => void): () => void {
    this.readers.add(listener)
    return () => void this.readers.delete(listener)
  }

  /**
   * Finds the nearest edge, opens the inbox and keeps it open, and returns to the call that the device was in. It does not wait for the inbox,
   * and keeps trying without a network. The methods for calls start the phone themselves. Throws ApiError only if the option user is missing, and the
   * mesh refuses the token.
   */
  async start(): Promise<void> {
    await this.ready().catch((err: unknown) => {
      if (!isTemporary(err)) throw err
    })
  }

  /** Closes the inbox. It does not hang up: the next start returns to the call, if that comes before the mesh misses the device. */
  stop(): void {
    if (this.status !== 'signed_out' && this.status !== 'erased') this.shutDown('stopped')
  }

  /** Hangs up, removes the device's push address, stops, and deletes the device's key. Never rejects. */
  async signOut(): Promise<void> {
    await this.start().catch(() => undefined)
    const { device } = this
    await Promise.all([this.line?.hangUp(), this.unregisterPush('sign out').catch(() => undefined)])
    this.shutDown('signed_out')
    await device?.forget()
  }

  /** Tell the phone when the system reports another network. In a browser it notices by itself. */
  networkChanged(): void {
    if (!this.device && this.status === 'offline') this.ready().catch(() => undefined)
    this.inbox?.reconnect()
    void this.outbox.flush()
  }

  /** Tell the phone when the app goes to the background, and when it returns. In a browser it notices by itself. */
  setAway(away: boolean): void {
    this.away = away
    this.inbox?.setAway(away)
  }

  /** where in the address names the screen, for the record of consents. Throws ApiError. */
  async registerPush(address: PushAddress): Promise<void> {
    await this.mesh.request('PUT', await this.devicePath(), { body: address })
  }

  /** Throws ApiError. */
  async unregisterPush(where?: string): Promise<void> {
    await this.mesh.request('DELETE', await this.devicePath(), { query: { where } })
  }

  /**
   * Takes a push, asks the mesh, and says whether its call rings for the user now: a push may be late, and the device's clock wrong. 'unknown' means
   * that no node answers. A payload of another sender or for another user is 'over'. Never rejects.
   */
  async handlePush(payload: unknown): Promise<'ringing' | 'over' | 'unknown'> {
    const push = readPush(payload)
    if (!push) return 'over'
    try {
      await this.ready()
      if (push.user !== this.user) return 'over'
      await this.confirm(push.callId) // An app that has slept may still show a ring that is over.
    } catch (err) {
      return push.type === 'ring' && !hasCode(err, 'unauthorized', 'signed_out') ? 'unknown' : 'over'
    }
    return this.rings.get(push.callId) ? 'ringing' : 'over'
  }

  /** Rings one or more users. It resolves when the call is outgoing or has ended. Throws ApiError. */
  async call(to: string | string[], { video = false, metadata }: { video?: boolean; metadata?: string } = {}): Promise<void> {
    const users = [to].flat()
    await this.take({ phase: 'dialing', to: users }, (line) =>
      this.mesh.request('POST', '/v1/calls', { query: { region: this.mesh.region }, body: { to: users, video, metadata, ...line.introduction }, once: true }))
  }

  /**
   * Asks to come into the meeting behind the code of a link. A guest gives a name. It resolves when the user waits or is in, which may be long if the
   * host has not come. If the user is in the meeting on another device, it moves here. Throws ApiError.
   */
  async join(code: string, { name, muted }: { name?: string; muted?: boolean } = {}): Promise<void> {
    await this.take({ phase: 'joining', muted }, async (line) => {
      if (!this.options.token) {
        this.endVisit()
        this.mesh.tokens.use(undefined)
      }
      for (let failures = 0; !line.closed; ) {
        try {
          const request = { query: { region: this.mesh.region }, body: { link: code, name, ...line.introduction }, once: true }
          return await this.mesh.request<Call>('POST', '/v1/meeting/join', request)
        } catch (err) {
          const early = hasCode(err, 'not_started')
          if (!early && !(line.phase === 'early' && isTemporary(err))) throw err
          failures = early ? 0 : failures + 1
        }
        line.phase = 'early'
        this.show()
        await new Promise((resolve) => setTimeout(resolve, earlyMs * (1 + Math.random()) + pauseAfter(failures)))
      }
    })
  }

  /** Brings one of the joinable calls to this device. By default the microphone begins muted. Throws ApiError. */
  async joinCall(id: string, { muted = true }: { muted?: boolean } = {}): Promise<void> {
    const record = this.calls.get((id = id.toLowerCase()))
    await this.take({ phase: 'joining', id, record, muted }, (line) =>
      this.mesh.request('POST', callPath(id, 'accept'), { query: { region: this.mesh.region }, body: { ...line.introduction, move: true, keep_other_calls: true }, once: true }))
  }

  /**
   * Asks the caller of the incoming call for a key, which then appears in the call's encryption. It is for an app that connects while it rings, whose
   * SDK can then decrypt from the moment of the answer. Never rejects.
   */
  async prepare(): Promise<void> {
    const ring = this.line ? undefined : this.rings.all[0]
    const public_key = this.device?.device?.publicKey
    if (!ring || !public_key || ring.record.state !== 'ringing') return
    ring.asked = true
    await this.mesh.request<Call>('POST', callPath(ring.record.id, 'prepare'), { body: { public_key } }).then((call) => this.learn(call)).catch(() => undefined)
  }

  /**
   * Answers the call that is incoming, or the waiting one with an ID, for which the device leaves its current call. prepared says that the device has
   * connected with prepare of the ring. If no node answers, the call goes on ringing. Throws ApiError.
   */
  async answer({ id, prepared = false }: { id?: string; prepared?: boolean } = {}): Promise<void> {
    if (!this.device) await this.ready()
    const wanted = id?.toLowerCase()
    if (wanted && wanted !== this.line?.id && !this.rings.get(wanted)) await this.confirm(wanted) // The user may answer a push before the inbox is open.
    if (wanted && wanted === this.line?.id) return // The system's call screen and the app may both answer.
    const ring = wanted ? this.rings.get(wanted) : this.line ? undefined : this.rings.all[0]
    if (!ring) throw new ApiError('not_ringing', 'no such call rings', 'it has ended, or was answered on another device')
    void this.line?.hangUp()
    const line = this.newLine({ phase: 'joining', id: ring.record.id, leg: ring.leg, prepare: ring.prepare, record: ring.record }, ring.early)
    try {
      await line.accept({ prepared })
    } catch (err) {
      if (!isTemporary(err)) this.rings.dismiss(ring.record, this.user)
      line.fail(err)
      throw err
    }
  }

  /**
   * Ends the current call in any phase: it declines, cancels or leaves. With the ID of a call that rings, it declines that one. Without a network,
   * the mesh is told when that is back. Never rejects.
   */
  async hangUp(id?: string): Promise<void> {
    const wanted = id?.toLowerCase() ?? (this.line ? this.line.id : this.rings.all[0]?.record.id)
    const ring = wanted === undefined ? undefined : this.rings.get(wanted)
    if (this.line && wanted === this.line.id) {
      if (ring) this.rings.dismiss(ring.record, this.user)
      return this.line.hangUp()
    }
    const body = ring ? { device: this.device?.deviceId, leg: ring.leg, round: invitationOf(ring.record, this.user)?.round } : {}
    const told = wanted && this.outbox.add({ id: wanted, verb: 'decline', body })
    if (ring) this.endRing(ring.record, 'left')
    await told
  }

  /** Tell the phone when the SDK has given up on the room. The call ends here as failed, and is joinable if the others go on. Never rejects. */
  async connectionLost(): Promise<void> {
    await this.line?.drop()
  }

  /** Sets muted of the current call: for the user's button, for that of the system, and when the SDK reports that a host has muted the user. */
  setMuted(muted: boolean): void {
    this.line?.setMuted(muted)
  }

  /** Returns a new connection to the current call, at the best edge that answers, for an SDK that has lost its edge. Throws ApiError. */
  async reconnect(): Promise<Connection> {
    const line = this.held()
    if (!line.connection) throw new ApiError('not_in_call', 'the call has no connection yet', 'wait until its phase is outgoing or active')
    await line.accept().catch((err: unknown) => {
      if (!isTemporary(err)) line.fail(err)
      throw err
    })
    if (line.closed) throw new ApiError('ended', 'the call has ended')
    const { url, edges } = line.connection
    line.connection = { ...line.connection, url: (await firstReady([edgeOf(line.connection), ...edges]))?.url ?? url }
    this.show()
    return line.connection
  }

  // The following methods act on the current call, and throw ApiError. All but invite and the user's own hand are for hosts.

  /** Rings more users, or some again. */
  async invite(to: string | string[]): Promise<void> {
    await this.held().act('invite', { to: [to].flat() })
  }

  async raiseHand(): Promise<void> {
    await this.held().act('raise')
  }

  /** Lowers the user's own hand, or those of others. */
  async lowerHand(users?: string[]): Promise<void> {
    await this.held().act('lower', { users })
  }

  /** Lets in some of those who wait, or all. */
  async admit(users?: string[]): Promise<void> {
    await this.held().act('admit', { users })
  }

  /** Puts people out of the call, or turns them away from its waiting room. */
  async remove(users: string[]): Promise<void> {
    await this.held().act('remove', { users })
  }

  /** Mutes some people, or all but the hosts. With keep they cannot unmute until allowUnmute. */
  async mute(users?: string[], { keep = false } = {}): Promise<void> {
    await this.held().act('mute', { users, keep })
  }

  async allowUnmute(users?: string[]): Promise<void> {
    await this.held().act('allow', { users })
  }

  /** Makes other users hosts too. */
  async promote(users: string[]): Promise<void> {
    await this.held().act('promote', { users })
  }

  async lock(locked = true): Promise<void> {
    await this.held().act(locked ? 'lock' : 'unlock')
  }

  async endForAll(): Promise<void> {
    await this.held().act('end')
  }

  /** Is start, but also throws if the phone could not learn the user's ID for now. */
  private ready(): Promise<void> {
    return (this.started ??= this.open())
  }

  private async open(): Promise<void> {
    const { options, storage } = this
    this.running.abort()
    clearTimeout(this.timer)
    const { signal } = (this.running = new AbortController())
    if (typeof document !== 'undefined') {
      addEventListener('online', () => this.networkChanged(), { signal })
      document.addEventListener('visibilitychange', () => this.setAway(document.hidden), { signal })
    }
    const located = this.mesh.locate()
    if (options.token && !this.user) await this.identify(signal)
    const prefix = options.token ? `meridian.user.${this.user}` : 'meridian.guest'
    const [id, key] = [new Slot<string>(storage, `${prefix}.device`), new Slot<JsonWebKey>(storage, `${prefix}.key`)]
    const [seen, kept] = [new Slot<[string, string][]>(storage, `${prefix}.known`), new Slot<Kept>(options.callStorage ?? storage, `${prefix}.call`)]
    const unsent = new Slot<HangUp[]>(storage, `${prefix}.outbox`)
    const deviceId = options.device ?? (await id.read()) ?? randomId()
    const [device, call, hangUps] = await Promise.all([
      options.encryption === 'off' ? undefined : DeviceKey.load(key).catch(() => undefined), kept.read(), unsent.read(), options.device ?? id.write(deviceId),
    ])
    if (signal.aborted) return
    const forget = () => Promise.all([key, seen, kept, unsent].map((slot) => slot.write(undefined)))
    this.device = { deviceId, device, known: new KnownDevices(seen), required: options.encryption === 'required', kept, forget }
    this.outbox.open(unsent, hangUps)
    this.keptText = JSON.stringify(call)
    const returns = typeof call?.id === 'string' && Boolean(options.token ?? call.guest)
    if (returns) {
      this.guest = call.guest
      this.newLine({ phase: 'joining', id: call.id, leg: call.leg, muted: call.muted !== false }).held = true
    }
    await located
    if (signal.aborted) return
    void this.outbox.flush()
    if (options.token) this.openInbox()
    else if (returns && this.line) this.becomeGuest(call.guest!)
  }

  /** Asks the mesh for the user's ID. If it cannot tell now, the phone is offline and starts again later. Throws ApiError. */
  private async identify(signal: AbortSignal): Promise<void> {
    try {
      this.user = (await this.api.me()).id
      this.startFailures = 0
    } catch (err) {
      if (signal.aborted) throw err
      if (isTemporary(err)) {
        this.started = undefined
        this.status = 'offline'
        this.timer = setTimeout(() => void this.ready().catch(() => undefined), pauseAfter(this.startFailures++))
        this.show()
      } else this.shutDown(this.status === 'offline' && hasCode(err, 'unauthorized', 'signed_out') ? 'signed_out' : 'stopped')
      throw err
    }
  }

  private openInbox(): void {
    this.inbox?.stop()
    this.status = 'offline'
    this.inbox = new Inbox(this.mesh, this.device!.deviceId, this.Socket, { message: (m) => this.receive(m), state: (state) => this.inboxChanged(state) })
    this.inbox.away = typeof document === 'undefined' ? this.away : document.hidden
    this.show()
  }

  private becomeGuest(guest: NonNullable<Kept['guest']>): void {
    this.guest = guest
    this.user = guest.user
    this.mesh.tokens.use(guest.token)
    this.openInbox()
  }

  /** Ends a guest's part in a meeting. The phone can join the next. */
  private endVisit(): void {
    this.inbox?.stop()
    this.inbox = this.guest = undefined
    this.status = 'stopped'
    this.calls.clear()
  }

  /** A guest's token ends with its call. */
  private guestTokenEnded(): void {
    this.calls.clear()
    this.line?.close({ reason: 'ended' })
    this.show()
  }

  private shutDown(status: PhoneState['status']): void {
    const { line } = this
    this.running.abort()
    this.inbox?.stop()
    this.outbox.stop()
    this.rings.clear()
    this.calls.clear()
    clearTimeout(this.timer)
    this.status = status
    this.inbox = this.line = this.guest = undefined
    if (status === 'stopped') this.started = this.device = undefined
    line?.close({ reason: 'left' })
    this.show()
  }

  private inboxChanged(state: Parameters<InboxEvents['state']>[0]): void {
    if (state === 'signed_out' || state === 'erased') {
      if (!this.options.token) return this.guestTokenEnded()
      this.shutDown(state)
      return void this.device?.forget()
    }
    this.status = state === 'open' ? 'online' : 'offline'
    this.show()
    if (state === 'open') void Promise.all([this.outbox.flush(), this.mesh.refresh()])
    if (state !== 'closed') void this.catchUp() // After a refusal, its answer tells whether the token is the cause.
  }

  /** Learns what has happened while the inbox was closed. The inbox does not repeat what this device has acknowledged before a restart. */
  private async catchUp(failures = 0): Promise<void> {
    const { inbox } = this
    clearTimeout(this.timer)
    const before = [...this.rings.all.map((r) => r.record.id), ...this.current.joinable.map((c) => c.id), ...(this.line?.held ? [this.line.id!] : [])]
    try {
      const { calls } = await this.api.history({ live: true })
      if (inbox !== this.inbox) return
      for (const call of calls.reverse()) this.learn(call)
      await Promise.all(before.filter((id) => !calls.some((c) => c.id === id)).map((id) => this.confirm(id, 'database_away')))
    } catch (err) {
      if (inbox !== this.inbox) return
      if (!hasCode(err, 'unauthorized')) {
        clearTimeout(this.timer)
        if (this.status === 'online') this.timer = setTimeout(() => void this.catchUp(failures + 1), pauseAfter(failures + 2))
      } else if (!this.options.token) this.guestTokenEnded()
      else if (!this.line?.connection) this.shutDown('signed_out') // A call goes on without the user's token.
    }
  }

  /** Asks for the state of one call. A call that the mesh does not know, or for which it gives one of the codes, is over. Throws ApiError. */
  private async confirm(id: string, ...over: ApiError['code'][]): Promise<void> {
    try {
      this.learn(await this.api.call(id))
    } catch (err) {
      if (!hasCode(err, 'no_call', 'invalid', ...over)) throw err
      const ring = this.rings.get(id)
      this.calls.delete(id)
      if (ring) this.endRing(ring.record, 'missed')
      if (this.line?.held && this.line.id === id && hasCode(err, 'no_call', 'invalid')) this.line.close({ reason: 'ended' })
      this.show()
    }
  }

  private receive(message: InboxMessage): void {
    const { call, prepare, rings_for_ms } = message
    if (call) this.learn(call, rings_for_ms)
    const ring = call && prepare && this.rings.get(call.id)
    if (ring) {
      void this.mesh.connection(prepare.server_url, prepare.participant_token).then((connection) => {
        ring.prepare = connection
        this.show()
      })
    }
    for (const reader of [...this.readers]) notify(reader, message)
  }

  /** Takes a state of any call of the user. */
  private learn(next: Call, ringsForMs?: number): void {
    if (!this.device || this.running.signal.aborted) return
    const call = this.remember({ ...next, recordings_token: undefined })
    const own = invitationOf(call, this.user)
    if (own?.state === 'ringing' && !this.outbox.ends(call, own)) this.rings.add(call, own, ringsForMs)
    else if (this.rings.get(call.id)) this.endRing(call, endReason(call, this.user, false))
    if (this.line?.id === call.id) this.line.update(call)
    else void this.takeEarlyKey(call)
    this.show()
  }

  /** Returns the latest state of the call. */
  private remember(next: Call): Call {
    const call = newer(this.calls.get(next.id), next)
    this.calls.delete(call.id)
    if (this.calls.set(call.id, call).size > maxRemembered) this.calls.delete(this.calls.keys().next().value!)
    return call
  }

  private async takeEarlyKey(call: Call): Promise<void> {
    const [ring, device] = [this.rings.get(call.id), this.device?.device]
    if (!ring?.asked || !device) return
    const early = await openEarly(call, device)
    if (!early || early.epoch <= (ring.early?.epoch ?? 0)) return
    ring.early = early
    this.show()
  }

  private endRing(call: Call, reason: EndedCall['reason']): void {
    if (!this.line && this.rings.all[0]?.record.id === call.id) this.ended = { reason, record: call }
    this.rings.dismiss(call, this.user)
    this.show()
  }

  /** Takes a call by a request. It returns undefined if the user has hung up before. */
  private async take(beginning: Beginning, request: (line: Line) => Promise<Call | undefined>): Promise<void> {
    if (!this.device) await this.ready()
    if (!this.device || this.running.signal.aborted) throw new ApiError('signed_out', 'the phone has stopped', 'make a new Phone')
    if (this.line) throw new ApiError('in_call', 'this device is in a call', 'hang up first')
    const line = this.newLine({ ...beginning, leg: randomId() })
    try {
      if (!this.outbox.empty) await this.outbox.flush() // Whom the user has hung up on would be busy.
      const call = line.closed ? undefined : await request(line)
      if (!call) return
      const guest = call.guest && call.guest_token ? { user: call.guest, token: call.guest_token } : undefined
      if (guest && line.closed) return await this.outbox.add({ id: call.id, verb: 'leave', body: {}, token: guest.token })
      if (guest) this.becomeGuest(guest)
      await line.begin(call, this.calls.get(call.id))
    } catch (err) {
      if (this.options.token && hasCode(err, 'unreachable', 'unavailable', 'in_progress') && (line.closed || line.phase === 'dialing')) line.retract()
      line.fail(err)
      throw err
    }
  }

  private newLine(beginning: Beginning, early?: EarlyKey): Line {
    const { guest } = this
    const ended = (end: EndedCall) => {
      if (this.line !== line) return
      this.line = undefined
      this.ended = end
      // A line that the mesh has ended by a refusal has only a record from before.
      const stale = end.record && end.reason === 'ended' && isIn(invitationOf(end.record, this.user))
      if (stale) this.calls.delete(line.id!)
      else if (end.record && line.held) this.remember(end.record)
      // The inbox may not have said yet that the ring was answered.
      const ring = line.held && end.record && invitationOf(end.record, this.user)?.state !== 'ringing' && this.rings.get(end.record.id)
      if (ring) this.rings.dismiss(ring.record, this.user)
      this.show()
    }
    const tell = (hangUp: HangUp) => this.outbox.add({ ...hangUp, token: (this.guest ?? guest)?.token })
    const line = new Line({ ...this.device!, early, mesh: this.mesh, user: () => this.user, changed: () => this.show(), tell, ended }, beginning)
    this.line = line
    this.show()
    return line
  }

  /** Stores what the next start needs to return to the call. */
  private keepCall(): void {
    const { line, guest } = this
    const call = line?.id && (this.options.token ?? guest) ? { id: line.id, leg: line.beginning.leg, muted: line.muted, guest } : undefined
    if (!this.device || this.running.signal.aborted || JSON.stringify(call) === this.keptText) return
    this.keptText = JSON.stringify(call)
    void this.device.kept.write(call)
  }

  private joinable(): Call[] {
    return [...this.calls.values()].filter((call) => {
      const own = invitationOf(call, this.user)
      return call.state === 'active' && call.id !== this.line?.id && own && (isIn(own) || own.dropped) && !this.outbox.ends(call, own)
    }).sort((a, b) => (a.id < b.id ? 1 : -1))
  }

  private held(): Line {
    if (!this.line?.held) throw new ApiError('not_in_call', 'this device is in no call', 'start, answer or join one first')
    return this.line
  }

  private async devicePath(): Promise<string> {
    await this.ready()
    if (!this.device) throw new ApiError('signed_out', 'the phone has stopped', 'start it again')
    return `/v1/devices/${encodeURIComponent(this.device.deviceId)}`
  }

  private show(): void {
    const joinable = this.joinable()
    if (this.guest && !this.line && !joinable[0]) this.endVisit()
    this.keepCall()
    const { line, status, user, device } = this
    const rings = this.rings.all.filter((r) => r.record.id !== line?.id)
    const ring = line ? undefined : rings.shift()
    const call: CurrentCall | undefined = ring ? { phase: 'incoming', record: ring.record, prepare: ring.prepare, encryption: expected(ring.record, { ...device!, user, early: ring.early }) } : line?.view
    const next = { status, user: user || undefined, call, waiting: rings.map((r) => r.record), joinable, ended: this.ended }
    if (JSON.stringify(next) === JSON.stringify(this.current)) return
    this.current = next
    for (const listener of [...this.listeners]) notify(listener, this.current)
  }
}
