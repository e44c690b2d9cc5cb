// The call that this device has taken, from the request that takes it to its end.
import { callPath } from './api.js'
import { CallEncryption, type EncryptionDeps, expected } from './encryption.js'
import { ApiError, isTemporary } from './errors.js'
import { pauseAfter } from './inbox.js'
import type { Connection, Mesh } from './mesh.js'
import type { HangUp } from './outbox.js'
import { type CurrentCall, type EndedCall, endReason, newer, type Phase } from './state.js'
import { type Call, type Invitation, invitationOf, isIn } from './types.js'

export interface LineDeps extends Pick<EncryptionDeps, 'device' | 'known' | 'required' | 'early'> {
  mesh: Mesh
  deviceId: string
  /** A guest has an ID only after joining. */
  user(): string
  changed(): void
  /** Sends a hang-up until a node confirms it. It resolves after the first try. */
  tell(hangUp: HangUp): Promise<void>
  /** Called once. */
  ended(end: EndedCall): void
}

/** How a line begins. id is missing until the mesh has named the call, and leg if the stored call has none. */
export interface Beginning extends Pick<CurrentCall, 'phase' | 'to' | 'prepare' | 'record' | 'muted'> {
  id?: string
  leg?: string
}

export class Line {
  phase: Phase
  id?: string
  muted: boolean
  record?: Call
  connection?: Connection
  closed = false
  /** The mesh has given the call, or a place in its waiting room, to this device. */
  held = false
  /** How the mesh named this device when it gave it the call. */
  private tag?: string
  private encryption?: CallEncryption
  private connecting = false
  private failures = 0
  private timer?: ReturnType<typeof setTimeout>

  constructor(private readonly deps: LineDeps, readonly beginning: Beginning) {
    this.phase = beginning.phase
    this.id = beginning.id
    this.record = beginning.record // An app that saw the call without it would drop the connection that it has prepared.
    this.muted = beginning.muted ?? false
  }

  get view(): CurrentCall {
    const { record, connection, muted, deps, beginning } = this
    const phase = !connection ? this.phase : record?.state === 'ringing' ? 'outgoing' : 'active'
    const encryption = this.encryption?.state ?? expected(record, { ...deps, user: deps.user() })
    return { phase, record, connection, encryption, muted, to: record ? undefined : beginning.to, prepare: beginning.prepare }
  }

  /** What a request that takes a call says of this device. */
  get introduction() {
    return { device: this.deps.deviceId, leg: this.beginning.leg, public_key: this.deps.device?.publicKey }
  }

  /** Takes the answer to a request that starts, accepts or joins the call. latest is the same call from the inbox, which may have been faster. */
  async begin(answer: Call, latest?: Call): Promise<void> {
    const { server_url, participant_token } = answer
    const { held } = this
    this.id = answer.id
    this.held = true
    this.tag ??= invitationOf(answer, this.deps.user())?.device_tag
    if (this.closed) return held ? undefined : this.tell('leave') // The user hung up before the mesh gave the call to this device.
    this.connecting = true
    this.update(latest ? newer(withoutTokens(answer), latest) : withoutTokens(answer))
    const connection = server_url && participant_token && !this.closed ? await this.deps.mesh.connection(server_url, participant_token) : undefined
    this.connecting = false
    this.connection = connection ?? this.connection
    this.update(this.record!)
  }

  /** Accepts the call. The device that has it may ask again, and gets a new token. Throws ApiError. */
  async accept(options: { prepared?: boolean; keep_other_calls?: boolean } = { keep_other_calls: true }): Promise<void> {
    const { mesh } = this.deps
    const answer = await mesh.request<Call>('POST', callPath(this.id!, 'accept'), { query: { region: mesh.region }, body: { ...this.introduction, ...options } })
    const own = invitationOf(answer, this.deps.user())
    if (!answer.participant_token && isIn(own) && !this.isReplaced(own!)) throw new ApiError('unavailable', 'the node has named no edge for the call', 'try again')
    await this.begin(answer)
  }

  /** Takes a state of the call, and ends the line if the call is over for this device. */
  update(call: Call): void {
    if (this.closed) return
    const record = (this.record = newer(this.record, call))
    const user = this.deps.user()
    const own = invitationOf(record, user)
    if (!this.held) return this.deps.changed() // The answer to the request decides.
    if (!own || (own.state !== 'waiting' && !isIn(own))) return this.close({ reason: endReason(record, user, true) })
    if (this.isReplaced(own)) return this.close({ reason: 'answered_elsewhere', moved: true })
    this.muted ||= own.kept_muted ?? false
    if (own.state === 'waiting') this.phase = 'waiting'
    else {
      this.encrypt(record, user)
      if (!this.connection) void this.connect()
    }
    if (!this.closed) this.deps.changed()
  }

  setMuted(muted: boolean): void {
    this.muted = muted || Boolean(this.record && invitationOf(this.record, this.deps.user())?.kept_muted)
    this.deps.changed()
  }

  /** Sends a request about the call, and takes its result. Throws ApiError. */
  async act(verb: string, body?: object): Promise<void> {
    if (!this.id || !this.held) throw new ApiError('not_in_call', 'the call has not begun', 'wait until its phase is outgoing or active')
    this.update(await this.deps.mesh.request(verb === 'key' ? 'PUT' : 'POST', callPath(this.id, verb), { body, once: verb === 'invite' }))
  }

  /** Leaves, cancels or declines. A device that does not hold the call must not end it for one that does. Never rejects. */
  hangUp(reason: EndedCall['reason'] = 'left'): Promise<void> {
    const told = this.closed || !this.id ? Promise.resolve() : this.tell(this.held ? 'leave' : 'decline')
    this.close({ reason })
    return told
  }

  /** Leaves so that the user can come back. Never rejects. */
  drop(): Promise<void> {
    if (!this.held || !this.beginning.leg) return this.hangUp('failed')
    const told = this.closed ? Promise.resolve() : this.tell('leave', true)
    this.close({ reason: 'failed' })
    return told
  }

  /** Takes back a request whose answer was lost, in case it has reached the mesh. */
  retract(): void {
    void this.tell('leave')
  }

  fail(err: unknown): void {
    const error = err instanceof ApiError ? err : undefined
    const reasons = { answered_elsewhere: 'answered_elsewhere', removed: 'removed', ended: 'ended', no_call: 'ended', not_ringing: this.held ? 'ended' : 'missed' } as const
    this.close({ reason: reasons[error?.code as keyof typeof reasons] ?? 'failed', error, moved: (this.held && error?.code === 'answered_elsewhere') || undefined })
  }

  /** Ends the line on this device only. */
  close(end: Omit<EndedCall, 'record'>): void {
    if (this.closed) return
    this.closed = true
    clearTimeout(this.timer)
    this.encryption?.stop()
    this.deps.ended({ ...end, record: this.record })
  }

  /** A leg is optional in the API, so the device that has taken the call may have none. */
  private isReplaced({ leg, device_tag }: Invitation): boolean {
    return leg ? leg !== this.beginning.leg : this.tag !== undefined && device_tag !== this.tag
  }

  private encrypt(record: Call, user: string): void {
    this.encryption ??= new CallEncryption({ ...this.deps, user, publish: (keys) => this.act('key', keys) })
    this.encryption.update(record)
    if (this.deps.required && this.encryption.state.status === 'off') void this.hangUp('unencrypted')
  }

  /** Gets the connection for a device that was admitted, or has restarted. */
  private async connect(): Promise<void> {
    if (this.connecting || this.closed) return
    this.connecting = true
    this.phase = 'joining'
    try {
      await this.accept()
    } catch (err) {
      if (!isTemporary(err)) return this.fail(err)
      this.timer = setTimeout(() => {
        this.connecting = false
        void this.connect()
      }, pauseAfter(this.failures++))
    }
  }

  private tell(verb: HangUp['verb'], dropped?: true): Promise<void> {
    const round = verb === 'decline' && this.record ? invitationOf(this.record, this.deps.user())?.round : undefined
    return this.deps.tell({ id: this.id, verb, body: { device: this.deps.deviceId, leg: this.beginning.leg, round, dropped } })
  }
}

/** A call's record may be shown and logged, so it has no tokens. */
function withoutTokens(call: Call): Call {
  const record = { ...call }
  for (const name of ['server_url', 'participant_token', 'guest_token'] as const) delete record[name]
  return record
}
