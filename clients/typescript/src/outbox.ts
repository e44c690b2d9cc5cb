// The hang-ups that no node has confirmed yet. They outlast a lost network and a restart, and each names what it ends, so a late one ends nothing else.
import { callPath } from './api.js'
import { hasCode, isTemporary } from './errors.js'
import { pauseAfter } from './inbox.js'
import type { Mesh } from './mesh.js'
import type { Slot } from './storage.js'
import { type Call, type Invitation, invitationOf } from './types.js'

export interface HangUp {
  /** It is missing if the answer that would have named the call was lost. */
  id?: string
  verb: 'leave' | 'decline'
  body: { device?: string; leg?: string; round?: number; dropped?: boolean }
  /** Of a guest, whose phone may be in another meeting by now. */
  token?: string
}

const maxPending = 100

export class Outbox {
  private pending: HangUp[] = []
  /** The leaves whose token was refused. The mesh shows the user in those calls until it misses the device. */
  private refused: HangUp[] = []
  /** Set while the phone runs. */
  private slot?: Slot<HangUp[]>
  private timer?: ReturnType<typeof setTimeout>
  private failures = 0

  /** done is called when a hang-up is no longer pending, with its call if the mesh has sent that. */
  constructor(private readonly mesh: Mesh, private readonly user: () => string, private readonly done: (call?: Call) => void) {}

  /** Adds what was pending when the phone last stopped. */
  open(slot: Slot<HangUp[]>, stored: unknown): void {
    const valid = Array.isArray(stored) ? (stored as (HangUp | null)[]).filter((h): h is HangUp => typeof h?.verb === 'string' && Boolean(h.body)) : []
    this.slot = slot
    if (valid[0] ?? this.pending[0]) this.keep([...valid, ...this.pending])
  }

  stop(): void {
    clearTimeout(this.timer)
    if (this.slot) this.pending = []
    this.slot = undefined
  }

  /** Resolves after the first try. Never rejects. */
  add(hangUp: HangUp): Promise<void> {
    this.keep([...this.pending, hangUp])
    return this.send(hangUp)
  }

  /** Tries all now. Never rejects. */
  async flush(): Promise<void> {
    await Promise.all(this.pending.map((h) => this.send(h)))
  }

  get empty(): boolean {
    return this.pending.length === 0
  }

  /** Reports whether the user has ended their present part in a call, although the mesh does not show it yet. */
  ends(call: Call, own: Invitation): boolean {
    return [...this.pending, ...this.refused].some(({ id, verb, body }) => {
      if (own.state === 'ringing') return id === call.id && verb === 'decline' && (body.round ?? own.round) === own.round
      return !body.dropped && (own.leg ? own.leg === body.leg : id === call.id && verb === 'leave')
    })
  }

  private async send(hangUp: HangUp): Promise<void> {
    const { verb, body, token } = hangUp
    let call: Call | undefined
    try {
      const id = hangUp.id ?? (await this.find(body.leg))
      if (id) call = await this.mesh.request<Call>('POST', callPath(id, verb), { body, token })
    } catch (err) {
      // Nodes ask the database only for a call that is over.
      if (isTemporary(err) && !hasCode(err, 'database_away')) return this.retry()
      if (verb === 'leave' && hasCode(err, 'unauthorized')) this.refused = [hangUp, ...this.refused].slice(0, maxPending)
    }
    this.failures = 0
    this.keep(this.pending.filter((h) => h !== hangUp))
    this.done(call)
  }

  private async find(leg?: string): Promise<string | undefined> {
    const { calls } = await this.mesh.request<{ calls: Call[] }>('GET', '/v1/calls', { query: { live: true } })
    return calls.find((call) => leg && invitationOf(call, this.user())?.leg === leg)?.id
  }

  private retry(): void {
    clearTimeout(this.timer)
    if (this.slot) this.timer = setTimeout(() => void this.flush(), pauseAfter(2 + this.failures++))
  }

  private keep(pending: HangUp[]): void {
    this.pending = pending.slice(-maxPending)
    void this.slot?.write(this.empty ? undefined : this.pending)
  }
}
