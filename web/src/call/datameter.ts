// The data that a call takes, from the statistics of its peer connections.
import { language } from '../i18n'

/** The fields of RTCTransportStats that are used. */
interface Transport {
  type: string
  bytesSent?: number
  bytesReceived?: number
  packetsSent?: number
  packetsReceived?: number
}

/** The headers of IPv4 and UDP, which browsers do not count, and data plans do. */
const headerBytes = 28

export class DataMeter {
  bytes = 0
  private readonly counted = new WeakMap<object, number>()

  /** Takes all statistics of a connection. A counter that falls has begun anew. */
  add(connection: object, stats: Iterable<Transport>): void {
    const transports = [...stats].filter((s) => s.type === 'transport')
    if (transports.length === 0) return
    const now = transports.reduce((n, s) => n + (s.bytesSent ?? 0) + (s.bytesReceived ?? 0) + headerBytes * ((s.packetsSent ?? 0) + (s.packetsReceived ?? 0)), 0)
    const before = this.counted.get(connection) ?? 0
    this.bytes += now < before ? now : now - before
    this.counted.set(connection, now)
  }
}

export const dataText = (bytes: number): string =>
  (bytes / 1e6).toLocaleString(language, { style: 'unit', unit: 'megabyte', maximumFractionDigits: bytes < 1e7 ? 1 : 0 })
