// The calls that ring for the user. Nothing here reads the device's clock: the mesh says what rings, and for how long.
import type { EarlyKey } from './encryption.js'
import type { Connection } from './mesh.js'
import { randomId } from './storage.js'
import { type Call, type Invitation, invitationOf } from './types.js'

export interface Ring {
  record: Call
  /** Every try to answer has the same one, because the mesh may have taken an earlier try. */
  leg: string
  prepare?: Connection
  /** This device has asked for an early key. */
  asked?: boolean
  early?: EarlyKey
}

/** The mesh says when a ring is over. A device that has lost the mesh stops so much later. */
const lateMs = 2000
const maxDismissed = 100

export class Rings {
  private readonly rings = new Map<string, Ring & { round?: number; timer: ReturnType<typeof setTimeout> }>()
  /** The rings that are over here, although the mesh may not know yet. */
  private dismissed: string[] = []

  /** expired is called with a call whose ring has run out, before it is dismissed. */
  constructor(private readonly expired: (call: Call) => void) {}

  /** Oldest first. */
  get all(): Ring[] {
    return [...this.rings.values()]
  }

  get(id: string): Ring | undefined {
    return this.rings.get(id)
  }

  /** Rings for a call, or updates its ring. */
  add(record: Call, own: Invitation, forMs = Date.parse(own.rings_until ?? '') - Date.parse(own.rang_at ?? '')): void {
    const known = this.rings.get(record.id)
    if (known && known.round === own.round) known.record = record
    else if (!this.dismissed.includes(`${record.id} ${own.round}`)) {
      this.remove(record.id)
      this.rings.set(record.id, { record, leg: randomId(), round: own.round, timer: setTimeout(() => this.expired(record), (forMs || 0) + lateMs) })
    }
  }

  remove(id: string): void {
    clearTimeout(this.rings.get(id)?.timer)
    this.rings.delete(id)
  }

  /** Ends the ring of a call for a user, so that only a new invitation rings again. */
  dismiss(call: Call, user: string): void {
    this.dismissed = [...this.dismissed, `${call.id} ${invitationOf(call, user)?.round}`].slice(-maxDismissed)
    this.remove(call.id)
  }

  clear(): void {
    for (const id of [...this.rings.keys()]) this.remove(id)
  }
}
