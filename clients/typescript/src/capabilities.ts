// The video codecs that this device handles well, and the bitrates that go with them.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { TrackPublishOptions, VideoPreset } from 'livekit-client'

/** In the order of preference. Every device handles the last. */
export const codecs = ['av1', 'vp9', 'h264', 'vp8'] as const
export type CameraCodec = (typeof codecs)[number]

export interface Capabilities {
  encodes: CameraCodec[]
  decodes: CameraCodec[]
}

/** A computer with fewer cores, like any phone, takes a codec other than VP8 only if it has hardware for it. */
const softwareCores = 4

const contentTypes = { av1: 'video/AV1', vp9: 'video/VP9', h264: 'video/H264;packetization-mode=1;profile-level-id=42e01f', vp8: 'video/VP8' }

/**
 * By the picture's longer side: the SDK's bitrate and frame rate for VP8, and the share of that bitrate at which VP9 looks the same.
 * `meridian bench bill` measures it. AV1 gets the same.
 */
const sizes = [[320, 160_000, 20, 1], [640, 450_000, 20, 0.77], [960, 800_000, 25, 0.77], [1280, 1_700_000, 30, 0.77], [1920, 3_000_000, 30, 0.77]] as const

/** Asks MediaCapabilities. Where that is missing, as in React Native, a device has only VP8. */
export async function capabilities(): Promise<Capabilities> {
  const { mediaCapabilities, hardwareConcurrency = 0, userAgent = '', userAgentData } = (globalThis.navigator ?? {}) as Partial<Navigator> & { userAgentData?: unknown }
  const strong = hardwareConcurrency >= softwareCores && !/Android|iPhone|iPad|Mobile/.test(userAgent)
  const good = async (ask: 'encodingInfo' | 'decodingInfo') => {
    const infos = await Promise.all(codecs.map(async (codec) => {
      const video = { contentType: contentTypes[codec], width: 1280, height: 720, bitrate: 1_700_000, framerate: 30 }
      try {
        return await mediaCapabilities?.[ask]({ type: 'webrtc', video })
      } catch {
        return undefined // The browser does not know the type 'webrtc'.
      }
    }))
    return codecs.filter((codec, i) => {
      const { supported, smooth, powerEfficient } = infos[i] ?? {}
      if (codec === 'vp8' || !supported || !smooth) return codec === 'vp8'
      if (ask === 'decodingInfo') return powerEfficient || strong
      if (codec === 'h264') return powerEfficient && !strong && !infos.at(-1)?.powerEfficient // It saves battery, but no bytes.
      return userAgentData !== undefined && (powerEfficient || (strong && codec === 'vp9')) // Only Chromium sends these as simulcast.
    })
  }
  const [encodes, decodes] = await Promise.all([good('encodingInfo'), good('decodingInfo')])
  return { encodes, decodes }
}

/** Returns the options for a camera in a codec. side is the longer side of its picture. The app's own bitrates hold. */
export function optionsFor(codec: CameraCodec, side: number, app: TrackPublishOptions = {}): TrackPublishOptions {
  if (codec === 'vp8' || codec === 'h264') return { videoCodec: codec }
  const preset = ([width, bitrate, maxFramerate, share]: (typeof sizes)[number]) =>
    ({ width, height: (width * 9) / 16, encoding: { maxBitrate: Math.round(bitrate * share), maxFramerate } }) as VideoPreset
  return {
    videoCodec: codec,
    // Simulcast, not SVC: the SDK stops encoding the sizes that nobody watches, and no size pays for those below it.
    scalabilityMode: app.scalabilityMode ?? 'L1T3',
    videoEncoding: app.videoEncoding ?? preset(sizes.find(([most]) => most >= side) ?? sizes[4]).encoding,
    videoSimulcastLayers: app.videoSimulcastLayers ?? [preset(sizes[0]), preset(sizes[1])],
  }
}
