import { EventEmitter } from 'node:events'
import type { Room, TrackPublishOptions } from 'livekit-client'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { capabilities, optionsFor } from './capabilities.js'
import { CodecChoice, type CodecOptions } from './codec.js'

/** Makes this a device whose browser handles every codec smoothly, and those of hardware efficiently. */
function device({ hardware = [] as string[], cores = 8, userAgent = 'Linux', chromium = true } = {}) {
  const ask = async ({ video }: { video: { contentType: string } }) => ({ supported: true, smooth: true, powerEfficient: hardware.some((name) => video.contentType.includes(name)) })
  vi.stubGlobal('navigator', { hardwareConcurrency: cores, userAgent, userAgentData: chromium ? {} : undefined, mediaCapabilities: { encodingInfo: ask, decodingInfo: ask } })
}

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

/** Returns a room with a published camera. sent has the codec of each publication. */
async function call({ room: more = {}, choice = {} as CodecOptions, publish = {} as TrackPublishOptions } = {}) {
  const sent: unknown[] = []
  const track = { source: 'camera', isMuted: false, mediaStreamTrack: { getSettings: () => ({ width: 1280, height: 720 }) } }
  const publishTrack = async (_: unknown, options?: TrackPublishOptions) => sent.push(options?.videoCodec) && { track }
  const attributes: Record<string, string> = {}
  const stats = { read: () => [] as object[] }
  const room = Object.assign(new EventEmitter(), {
    state: 'connected', isRecording: false, options: {}, remoteParticipants: new Map<string, unknown>(),
    engine: { pcManager: { publisher: { getStats: async () => new Map<string, object>([['codec', { mimeType: 'video/VP9' }], ...stats.read().map((s, i) => [`${i}`, s] as const)]) } } },
    localParticipant: {
      publishTrack, publishOrRepublishTrack: publishTrack, unpublishTrack: async () => undefined, getTrackPublication: () => ({ track }),
      setAttributes: async (next: object) => Object.assign(attributes, next),
    },
  }, more)
  new CodecChoice(room as unknown as Room, choice)
  await room.localParticipant.publishTrack(track, publish)
  const join = (name: string, decodes?: string) => {
    room.remoteParticipants.set(name, { attributes: decodes ? { 'meridian.codecs': decodes } : {}, getTrackPublication: () => undefined })
    room.emit('participantConnected')
  }
  return { room, sent, join, attributes, stats }
}

beforeEach(() => {
  vi.useFakeTimers()
  device()
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

describe('what a device handles well', () => {
  it.each([
    ['a laptop', {}, 'vp9,vp8', 'av1,vp9,h264,vp8'],
    ['a laptop with AV1 in hardware', { hardware: ['AV1'] }, 'av1,vp9,vp8', 'av1,vp9,h264,vp8'],
    ['a laptop with Firefox', { chromium: false }, 'vp8', 'av1,vp9,h264,vp8'],
    ['a small computer', { cores: 2 }, 'vp8', 'vp8'],
    ['an iPhone', { userAgent: 'iPhone', chromium: false, hardware: ['H264'] }, 'h264,vp8', 'h264,vp8'],
    ['an Android phone', { userAgent: 'Android', hardware: ['H264', 'VP8', 'VP9'] }, 'vp9,vp8', 'vp9,h264,vp8'],
  ])('%s', async (_, options, encodes, decodes) => {
    device(options)
    expect(await capabilities()).toEqual({ encodes: encodes.split(','), decodes: decodes.split(',') })
  })

  it('is VP8 without MediaCapabilities', async () => {
    vi.stubGlobal('navigator', undefined)
    expect(await capabilities()).toEqual({ encodes: ['vp8'], decodes: ['vp8'] })
  })
})

describe('the bitrate of VP9', () => {
  it("is below VP8's, except at the smallest size", () => {
    const { videoEncoding, videoSimulcastLayers } = optionsFor('vp9', 1280)
    expect([...videoSimulcastLayers!.map((l) => l.encoding), videoEncoding!].map((e) => e.maxBitrate)).toEqual([160_000, 346_500, 1_309_000])
  })

  it("is the app's if it names one", () => {
    expect(optionsFor('vp9', 1280, { videoEncoding: { maxBitrate: 5 } }).videoEncoding).toEqual({ maxBitrate: 5 })
  })
})

describe("a camera's codec", () => {
  it('is refused if the app misspells it', async () => {
    await expect(call({ choice: { codec: 'VP9' as 'vp9' } })).rejects.toThrow('codec must be one of av1, vp9, h264, vp8, not "VP9"')
  })

  it('falls back at once for a weaker device, and returns 30 s after it has left', async () => {
    const { room, sent, join } = await call()
    join('laptop', 'vp9,vp8')
    await pass(10_000)
    expect(sent).toEqual(['vp9'])
    join('phone', 'h264,vp8')
    await pass(1)
    expect(sent).toEqual(['vp9', 'vp8'])
    room.remoteParticipants.delete('phone')
    await pass(29_000)
    expect(sent).toHaveLength(2)
    await pass(6000)
    expect(sent).toEqual(['vp9', 'vp8', 'vp9'])
  })

  it('falls back for a participant who announces nothing, and stays so during a recording', async () => {
    const { room, sent, join } = await call()
    join('plain')
    await pass(2500)
    expect(sent).toEqual(['vp9'])
    await pass(2500)
    expect(sent).toEqual(['vp9', 'vp8'])
    room.isRecording = true
    room.remoteParticipants.clear()
    await pass(120_000)
    expect(sent).toHaveLength(2)
  })

  it('is given up by an encoder that cannot keep up, but not for a moment', async () => {
    const { sent, stats } = await call()
    const limited = () => [{ type: 'outbound-rtp', kind: 'video', ssrc: 1, codecId: 'codec', qualityLimitationReason: 'cpu' }]
    for (const [read, ms] of [[limited, 4000], [() => [], 2000], [limited, 4000]] as const) {
      stats.read = read
      await pass(ms)
    }
    expect(sent).toEqual(['vp9'])
    await pass(120_000)
    expect(sent).toEqual(['vp9', 'vp8'])
  })

  it('is withdrawn by a device that decodes nothing of it', async () => {
    const { attributes, stats } = await call()
    let [packetsReceived, framesDecoded, decodes] = [0, 0, true]
    stats.read = () => [{ type: 'inbound-rtp', kind: 'video', ssrc: 1, codecId: 'codec', packetsReceived: (packetsReceived += 100), framesDecoded: (framesDecoded += Number(decodes)) }]
    await pass(20_000)
    expect(attributes['meridian.codecs']).toBe('av1,vp9,h264,vp8')
    decodes = false
    await pass(6000)
    expect(attributes['meridian.codecs']).toBe('av1,h264,vp8')
  })

  it.each([
    ['of the app', { choice: { codec: 'av1' } }],
    ['for one track', { publish: { videoCodec: 'av1' } }],
  ] as const)('follows an explicit choice %s', async (_, options) => {
    const { sent, join } = await call(options)
    join('phone', 'vp8')
    await pass(10_000)
    expect(sent).toEqual(['av1'])
  })

  it('is not AV1 in an encrypted call', async () => {
    device({ hardware: ['AV1'] })
    expect((await call()).sent).toEqual(['av1'])
    expect((await call({ room: { hasE2EESetup: true } })).sent).toEqual(['vp9'])
  })
})
