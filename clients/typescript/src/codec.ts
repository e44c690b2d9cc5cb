// Chooses the codec of the camera: the best one that this device encodes well, and that everybody in the room decodes well.
//
// Each device announces what it decodes in an attribute, which docs/apps/codecs.md describes. A change of the codec publishes the camera anew.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { LocalTrack, LocalTrackPublication, Participant, Room, Track, TrackPublishOptions } from 'livekit-client'
import { type CameraCodec, type Capabilities, capabilities, codecs, optionsFor } from './capabilities.js'
import { republish } from './sdk.js'
import { clock } from './silence.js'

export interface CodecOptions {
  /** The camera's codec, whatever the devices handle well. */
  codec?: CameraCodec
  /** Returns the connection of a DirectPath, whose encoder and decoder are then watched too. */
  direct?(): RTCPeerConnection | undefined
}

const attribute = 'meridian.codecs'
const checkEveryMs = 2000
/** A participant who has announced nothing by then has a plain SDK, and gets VP8. */
const announceWithinMs = 3000
/** A better codec must be possible for this long, as each change interrupts the video. */
const upgradeAfterMs = 30_000
/** The checks in a row after which an encoder or a decoder has failed. */
const failedAfter = 3
/** The packets between two checks from which a decoder must have made a frame. */
const enoughPackets = 10

const camera = 'camera' as Track.Source

interface VideoStats {
  type: string
  kind?: string
  ssrc: number
  codecId?: string
  qualityLimitationReason?: string
  packetsReceived?: number
  framesDecoded?: number
}

/** A track that is no camera's may know its size only from its first frame on. The SDK waits for that too. */
async function longerSide(track: MediaStreamTrack): Promise<number | undefined> {
  for (const end = clock() + 1000; ; await new Promise((resolve) => setTimeout(resolve, 20))) {
    const { width, height } = track.getSettings()
    if (width && height) return Math.max(width, height)
    if (clock() > end || track.readyState === 'ended') return undefined
  }
}

export class CodecChoice {
  private can: Capabilities = { encodes: ['vp8'], decodes: ['vp8'] }
  private asked = false
  private readonly seenAt = new WeakMap<Participant, number>()
  /** The published camera, unless the app has named its codec, with the app's options for it. */
  private chosen?: { track: LocalTrack; codec: CameraCodec; options?: TrackPublishOptions }
  private changing = false
  private betterSince?: number
  private announced?: string
  private timer?: ReturnType<typeof setInterval>
  /** The checks in a row that each encoder and decoder has failed, by SSRC. */
  private strikes = new Map<number, { stats: VideoStats; count: number }>()

  /** Make it before the room publishes its camera. A videoCodec in the options of publishTrack or setCameraEnabled wins. */
  constructor(private readonly room: Room, private readonly options: CodecOptions = {}) {
    if (options.codec && !codecs.includes(options.codec)) throw new TypeError(`codec must be one of ${codecs.join(', ')}, not ${JSON.stringify(options.codec)}`)
    const asking = capabilities().then((can) => {
      ;[this.can, this.asked] = [can, true]
      this.review()
    })
    const own = room.localParticipant
    const publish = own.publishTrack.bind(own)
    own.publishTrack = async (track, given) => {
      if ((given?.source ?? (track as LocalTrack).source) !== camera || given?.videoCodec) return publish(track, given)
      await asking
      return this.publish(track, given, (all) => publish(track, all))
    }
    const review = () => this.review()
    for (const event of ['participantConnected', 'participantAttributesChanged', 'connectionStateChanged', 'trackUnmuted'] as const) room.on(event, review)
    room.on('reconnected', () => (this.announced = undefined))
  }

  private best(): CameraCodec {
    const { room, can } = this
    const now = clock()
    const decoded = [...room.remoteParticipants.values()].flatMap((p) => {
      if (!this.seenAt.has(p)) this.seenAt.set(p, now)
      const list = p.attributes[attribute]
      return p.permissions?.canSubscribe === false || (!list && now - this.seenAt.get(p)! < announceWithinMs) ? [] : [(list ?? '').split(',')]
    })
    const possible = (codec: CameraCodec) => codec !== 'av1' || !room.hasE2EESetup // The SDK cannot encrypt AV1.
    return this.options.codec ?? can.encodes.find((codec) => possible(codec) && decoded.every((list) => list.includes(codec))) ?? 'vp8'
  }

  private async publish(track: LocalTrack | MediaStreamTrack, options: TrackPublishOptions | undefined, by: (all: TrackPublishOptions) => Promise<LocalTrackPublication>) {
    const { publishDefaults, videoCaptureDefaults } = this.room.options
    const side = await longerSide('mediaStreamTrack' in track ? track.mediaStreamTrack : track) ?? videoCaptureDefaults?.resolution?.width ?? 1280
    const codec = this.best()
    const publication = await by({ ...options, ...(this.options.codec ? { videoCodec: codec } : optionsFor(codec, side, { ...publishDefaults, ...options })) })
    this.chosen = publication.track && { track: publication.track, codec, options }
    return publication
  }

  private review(): void {
    const { room, chosen } = this
    if (room.state === 'disconnected') {
      clearInterval(this.timer)
      this.timer = this.announced = undefined
    }
    if (room.state !== 'connected' || !this.asked) return
    this.timer ??= setInterval(() => void this.check().catch(() => undefined).then(() => this.review()), checkEveryMs)
    this.announce()
    const best = this.best()
    if (best === chosen?.codec) this.betterSince = undefined
    if (!chosen || best === chosen.codec || this.changing || chosen.track.isMuted || room.localParticipant.getTrackPublication(camera)?.track !== chosen.track) return
    const rank = this.can.encodes.indexOf(chosen.codec)
    const better = rank >= 0 && this.can.encodes.indexOf(best) < rank
    // The recording of a track would end with its publication.
    if (better && (room.isRecording || clock() - (this.betterSince ??= clock()) < upgradeAfterMs)) return
    ;[this.changing, this.betterSince] = [true, undefined]
    void this.publish(chosen.track, chosen.options, (all) => republish(room, chosen.track, { ...all, source: camera }))
      .catch((err: Error) => room.emit('mediaDevicesError', err, 'videoinput'))
      .finally(() => (this.changing = false))
  }

  private announce(): void {
    const value = this.can.decodes.join(',')
    if (value === this.announced) return
    this.announced = value
    void this.room.localParticipant.setAttributes({ [attribute]: value }).catch(() => undefined)
  }

  /** Gives up a codec whose encoder cannot keep up, or whose decoder makes nothing of what arrives. */
  private async check(): Promise<void> {
    const { room, can } = this
    if (can.encodes.length + can.decodes.length === 2) return
    const { publisher, subscriber } = room.engine?.pcManager ?? {}
    const reports = await Promise.all([publisher, subscriber, this.options.direct?.()].map(async (pc) => pc?.getStats()))
    const before = this.strikes
    this.strikes = new Map()
    for (const report of reports) {
      for (const stats of (report?.values() ?? []) as Iterable<VideoStats>) {
        const sent = stats.type === 'outbound-rtp'
        if (stats.kind !== 'video' || (!sent && stats.type !== 'inbound-rtp')) continue
        const was = before.get(stats.ssrc)
        const grown = (field: 'packetsReceived' | 'framesDecoded') => (stats[field] ?? 0) - (was?.stats[field] ?? 0)
        const failed = sent ? stats.qualityLimitationReason === 'cpu' : grown('packetsReceived') >= enoughPackets && grown('framesDecoded') === 0
        const count = failed ? (was?.count ?? 0) + 1 : 0
        this.strikes.set(stats.ssrc, { stats, count })
        if (count < failedAfter) continue
        const mime = (report!.get(stats.codecId ?? '') as { mimeType?: string } | undefined)?.mimeType?.toLowerCase()
        // Statistics may name no codec before the first frame is decoded.
        const keeps = (codec: CameraCodec) => codec === 'vp8' || (mime ? mime !== `video/${codec}` : sent || !this.isPublished(codec))
        if (sent) can.encodes = can.encodes.filter(keeps)
        else can.decodes = can.decodes.filter(keeps)
      }
    }
  }

  private isPublished(codec: CameraCodec): boolean {
    return [...this.room.remoteParticipants.values()].some((p) => p.getTrackPublication(camera)?.mimeType?.toLowerCase() === `video/${codec}`)
  }
}
