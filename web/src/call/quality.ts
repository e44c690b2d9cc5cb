// The quality of a call as this device receives it, from the browser's statistics.

export interface Measured {
  network: 'wifi' | 'cellular' | 'ethernet' | 'unknown'
  loss: number
  jitter_ms: number
  delay_ms: number
  freezes: number
  /** Left out if it is 0. */
  bridged_ms?: number
}

/** The fields of RTCStats that are used. */
export interface Stat {
  type: string
  kind?: string
  ssrc?: number
  packetsReceived?: number
  packetsLost?: number
  jitter?: number
  freezeCount?: number
  nominated?: boolean
  currentRoundTripTime?: number
}

const mean = (sum: { total: number; count: number }) => (sum.count ? sum.total / sum.count : 0)

export class QualityMeter {
  /** See DirectPath.bridgedMs. */
  bridgedMs = 0
  private last = new Map<number | undefined, Stat>()
  private received = 0
  private lost = 0
  private freezes = 0
  private jitter = { total: 0, count: 0 }
  private delay = { total: 0, count: 0 }

  /** Takes the statistics of all streams that are played now. A stream counts from its second sample in a row. */
  add(stats: Stat[]): void {
    const streams = new Map(stats.filter((s) => s.type === 'inbound-rtp').map((s) => [s.ssrc, s]))
    for (const [ssrc, now] of streams) {
      const before = this.last.get(ssrc)
      if (!before) continue
      const grown = (field: 'packetsReceived' | 'packetsLost' | 'freezeCount') => Math.max(0, (now[field] ?? 0) - (before[field] ?? 0))
      this.freezes += grown('freezeCount')
      if (now.kind !== 'audio') continue
      this.received += grown('packetsReceived')
      this.lost += grown('packetsLost')
      this.jitter = { total: this.jitter.total + (now.jitter ?? 0) * 1000, count: this.jitter.count + 1 }
    }
    this.last = streams
    const rtt = stats.find((s) => s.type === 'candidate-pair' && s.nominated)?.currentRoundTripTime
    if (rtt !== undefined) this.delay = { total: this.delay.total + rtt * 1000, count: this.delay.count + 1 }
  }

  /** Undefined if no sound has arrived. */
  result(): Measured | undefined {
    if (this.received === 0) return undefined
    const type = (globalThis.navigator as { connection?: { type?: string } } | undefined)?.connection?.type
    return {
      network: (['wifi', 'cellular', 'ethernet'] as const).find((n) => n === type) ?? 'unknown',
      loss: this.lost / (this.lost + this.received), jitter_ms: mean(this.jitter), delay_ms: mean(this.delay), freezes: this.freezes,
      ...(this.bridgedMs > 0 && { bridged_ms: Math.round(this.bridgedMs) }),
    }
  }
}
