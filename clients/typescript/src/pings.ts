// Round trips over the direct path and through the mesh, and which path they speak for. It is told the time.

const kept = 40

/** The latest pings on one path. */
export class Pings {
  private list: { id: number; at: number; rtt?: number }[] = []
  private nextId = 1

  /** Returns the ID of a ping that leaves now. */
  send(now: number): number {
    this.list = [...this.list.slice(1 - kept), { id: this.nextId, at: now }]
    return this.nextId++
  }

  answer(id: number, now: number): void {
    const ping = this.list.find((p) => p.id === id)
    if (ping) ping.rtt ??= now - ping.at
  }

  /** The number of pings since the latest that was answered. */
  get unanswered(): number {
    return this.list.length - 1 - this.list.findLastIndex((p) => p.rtt !== undefined)
  }

  /** Returns the time that the latest ping adds to a silence, when the next is due. A silence lasts from one answered ping to the next. */
  silenceAdded(now: number): number {
    const { unanswered } = this
    return unanswered === 0 ? 0 : now - (this.list.at(unanswered === 1 ? -2 : -1)?.at ?? now)
  }

  get answered(): number {
    return this.list.filter((p) => p.rtt !== undefined).length
  }

  /** The share of pings without an answer, of those before the latest that has one. */
  get loss(): number {
    return 1 - this.answered / Math.max(1, this.list.length - this.unanswered)
  }

  /** The median in milliseconds; Infinity without an answer. */
  get rtt(): number {
    const times = this.list.flatMap((p) => p.rtt ?? []).sort((a, b) => a - b)
    return times[times.length >> 1] ?? Infinity
  }
}

export const pingEveryMs = 200

/** A direct path with so much more RTT still counts as no worse: nobody hears 10 ms each way. */
const toleranceMs = 20

/** Whether to move to the direct path. The mesh repairs losses, so a direct path must have next to none. */
export function directQualifies(direct: Pings, mesh: Pings, ifNoWorse: boolean): boolean {
  return direct.answered >= 8 && mesh.answered >= 3 && direct.loss === 0 && direct.rtt < mesh.rtt + (ifNoWorse ? toleranceMs : -10)
}

/** Whether to leave the direct path: it is silent for 0.6 s beyond its round trip, loses much, or has become slower than the mesh. */
export function directHasFailed(direct: Pings, mesh: Pings): boolean {
  return direct.unanswered > 3 + direct.rtt / pingEveryMs || (direct.answered >= kept / 2 && direct.loss > 0.1) || direct.rtt > mesh.rtt + 50
}
