import { describe, expect, it } from 'vitest'
import { AudioFirst } from './audiofirst'
import { DataMeter } from './datameter'
import { QualityMeter } from './quality'

describe('low-bandwidth mode', () => {
  it('pauses video that harms the sound, and tries again after ever longer pauses', () => {
    const mode = new AudioFirst()
    const changes = []
    for (let second = 100, paused = false; second < 200; second++) {
      const poor = !paused && second < 140 // video does not fit until then
      if (mode.update(poor, second * 1000) !== paused) changes.push(second)
      paused = mode.paused
    }
    expect(changes).toEqual([103, 113, 117, 137])
  })
})

describe('the quality of a call', () => {
  it('counts what happened while a stream was played', () => {
    const meter = new QualityMeter()
    const sample = (ssrc: number, packetsReceived: number, packetsLost: number, freezeCount: number) => [
      { type: 'inbound-rtp', kind: 'audio', ssrc, packetsReceived, packetsLost, jitter: 0.01 },
      { type: 'inbound-rtp', kind: 'video', ssrc: ssrc + 1, packetsLost: 999, freezeCount },
      { type: 'candidate-pair', nominated: true, currentRoundTripTime: 0.05 },
    ]
    expect(meter.result()).toBeUndefined()
    for (const s of [sample(1, 0, 0, 0), sample(1, 90, 10, 1), sample(3, 0, 0, 0), sample(3, 100, 0, 0), sample(1, 500, 300, 9)]) meter.add(s)
    expect(meter.result()).toEqual({ network: 'unknown', loss: 0.05, jitter_ms: 10, delay_ms: 50, freezes: 1 })
    meter.bridgedMs = 4000.4
    expect(meter.result()?.bridged_ms).toBe(4000)
  })
})

describe('the data of a call', () => {
  it('adds up over its connections, with headers', () => {
    const [meter, first, second] = [new DataMeter(), {}, {}]
    const stats = (bytesSent: number) => [{ type: 'transport', bytesSent, bytesReceived: bytesSent, packetsSent: bytesSent / 1000 }, { type: 'candidate-pair', bytesSent }]
    meter.add(first, stats(1000))
    meter.add(first, stats(3000))
    meter.add(first, [])
    meter.add(second, stats(5000))
    meter.add(second, stats(2000))
    expect(meter.bytes).toBe(10 * 2028)
  })
})
