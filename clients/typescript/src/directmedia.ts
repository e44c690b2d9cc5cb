// The camera and the microphone on a direct path: what is sent, and which of the two paths is played.
//
// Both stay published at the node, so that the mesh is back after one round trip. The other's tracks are disabled there, which costs the node nothing.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Participant, RemoteParticipant, RemoteTrackPublication, Room, Track, TrackPublication } from 'livekit-client'
import { disable } from './sdk.js'

type Kind = 'audio' | 'video'

/** While a path is left, the mesh's audio is looked for this often. */
const handOverPollMs = 30

const publicationOf = (p: Participant, kind: string): TrackPublication | undefined =>
  p.getTrackPublication((kind === 'audio' ? 'microphone' : 'camera') as Track.Source)

async function inbound(receiver: RTCRtpReceiver | undefined): Promise<RTCInboundRtpStreamStats | undefined> {
  return [...((await receiver?.getStats())?.values() ?? [])].find((s) => s.type === 'inbound-rtp') as RTCInboundRtpStreamStats | undefined
}

export class DirectMedia {
  /** The other's tracks that have arrived. */
  private readonly streams: Partial<Record<Kind, MediaStream>> = {}
  /** Those of the room that they replace, each with the function that enables it again. */
  private readonly replaced = new Map<RemoteTrackPublication, () => void>()
  /** Undefined in React Native. */
  private speaker?: HTMLAudioElement
  private leaving = false
  private maxBitrate?: number
  private poll?: ReturnType<typeof setInterval>

  constructor(private readonly room: Room, private readonly peer: RemoteParticipant, private readonly pc: RTCPeerConnection) {}

  /** Returns the MIME type of a participant's camera in the room. */
  static codecOf(p: Participant): string | undefined {
    return publicationOf(p, 'video')?.mimeType?.toLowerCase() || undefined
  }

  /** Makes a connection ask for video in a codec. Call it before each description. */
  static prefer(pc: RTCPeerConnection, mime = 'video/vp8'): void {
    const all = globalThis.RTCRtpReceiver?.getCapabilities?.('video')?.codecs ?? []
    const sorted = [...all].sort((a, b) => Number(b.mimeType.toLowerCase() === mime) - Number(a.mimeType.toLowerCase() === mime))
    for (const t of pc.getTransceivers()) if (t.receiver.track.kind === 'video' && sorted[0]) t.setCodecPreferences?.(sorted)
  }

  get playing(): boolean {
    return Boolean(this.streams.audio ?? this.streams.video)
  }

  get video(): MediaStream | undefined {
    return this.isOn('video') ? this.streams.video : undefined
  }

  /** Follows the room's tracks, so that mutes, moderation and changes of devices apply to both paths. */
  follow(): void {
    if (this.pc.connectionState === 'closed') return
    for (const { sender, receiver } of this.pc.getTransceivers()) {
      const kind = receiver.track.kind as Kind
      this.send(sender, publicationOf(this.room.localParticipant, kind))
      if (!this.streams[kind]) continue
      receiver.track.enabled = this.isOn(kind)
      const theirs = publicationOf(this.peer, kind) as RemoteTrackPublication | undefined
      if (this.leaving || !theirs?.track) continue
      if (kind === 'audio') theirs.track.mediaStreamTrack.enabled = false // for what is on its way
      if (!this.replaced.has(theirs)) this.replaced.set(theirs, disable(theirs))
    }
    const output = this.room.getActiveDevice('audiooutput')
    if (this.speaker && output && output !== 'default' && this.speaker.sinkId !== output) void this.speaker.setSinkId?.(output).catch(() => undefined)
  }

  /** Changes to the direct audio and video, each as soon as it arrives. Reports whether one has. */
  async playWhatArrives(): Promise<boolean> {
    let changed = false
    for (const receiver of this.pc.getReceivers()) {
      const kind = receiver.track.kind as Kind
      const stats = this.streams[kind] ? undefined : await inbound(receiver)
      if (this.leaving || this.streams[kind] || !(kind === 'audio' ? stats?.packetsReceived : stats?.framesDecoded)) continue
      const stream = (this.streams[kind] = new MediaStream([receiver.track]))
      if (kind === 'audio' && 'Audio' in globalThis) await (this.speaker = Object.assign(new Audio(), { srcObject: stream })).play()
      this.follow()
      changed = true
    }
    return changed
  }

  /** Asks the mesh for the other's media again, and plays the direct audio until that arrives. */
  leave(): void {
    this.leaving = true
    for (const [theirs, enable] of this.replaced) {
      if (theirs.track) theirs.track.mediaStreamTrack.enabled = !theirs.isMuted
      enable()
    }
    let before: number | undefined
    const look = async () => {
      const { packetsReceived = 0 } = (await inbound((publicationOf(this.peer, 'audio') as RemoteTrackPublication | undefined)?.track?.receiver)) ?? {}
      if (packetsReceived > (before ??= packetsReceived)) this.close()
    }
    if (this.streams.audio) this.poll = setInterval(() => void look().catch(() => this.close()), handOverPollMs)
  }

  /** Ends the direct audio. */
  close(): void {
    clearInterval(this.poll)
    for (const track of this.streams.audio?.getTracks() ?? []) track.enabled = false
    this.streams.audio = undefined
    if (this.speaker) this.speaker.srcObject = null
  }

  /** Reports whether the nodes would pass a track of the other. Its device may send it in any case. */
  private isOn(kind: Kind): boolean {
    const theirs = publicationOf(this.peer, kind)
    return theirs?.isSubscribed === true && !theirs.isMuted
  }

  private send(sender: RTCRtpSender, own: TrackPublication | undefined): void {
    const track = own?.isMuted ? null : (own?.track?.mediaStreamTrack ?? null)
    if (sender.track !== track) void sender.replaceTrack(track).catch(() => undefined) // The connection has closed.
    const maxBitrate = track?.kind === 'video' ? Math.max(0, ...(own?.trackInfo?.layers ?? []).map((l) => l.bitrate)) : 0
    if (!maxBitrate || maxBitrate === this.maxBitrate) return
    this.maxBitrate = maxBitrate // No more than through the mesh.
    const parameters = sender.getParameters()
    for (const encoding of parameters.encodings) encoding.maxBitrate = maxBitrate
    void sender.setParameters(parameters).catch(() => (this.maxBitrate = undefined))
  }
}
