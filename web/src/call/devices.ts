// What the user chooses for a call that runs: devices, front or back camera, background blur, and low-bandwidth mode.
import { ConnectionQuality, ConnectionState, isVideoTrack, type LocalVideoTrack, type Room, RoomEvent, Track, VideoPresets, VideoQuality } from 'livekit-client'
import { loadPrefs, savePrefs } from '../prefs'
import { AudioFirst } from './audiofirst'
import { BlurError, chooseBlur, newBlur, wantsBlur } from './blur'

/** The ceiling of low-bandwidth mode, which nodes hold in each direction. It has room for audio and a few small videos. */
const [ceilingAttribute, saverKbit] = ['meridian.max_kbit', '500']

export class Devices {
  lowBandwidth = false
  /** The back camera is in use, whose picture is not mirrored. */
  back = false
  private audioFirst = new AudioFirst()
  private readonly resolution
  /** The participant and the mode for which the node was last told. */
  private told = ''
  /** The camera that was opened last. */
  private opened?: LocalVideoTrack

  /** onFailure is told when the camera goes off by itself. */
  constructor(private readonly room: Room, private readonly onFailure: (err: unknown) => void) {
    // The library opens every camera by createTracks, so none reaches a sender without its blur.
    const own = room.localParticipant
    const create = own.createTracks.bind(own)
    own.createTracks = async (options) => {
      const tracks = await create(options)
      for (const track of tracks) if (isVideoTrack(track)) await this.prepare(track as LocalVideoTrack)
      return tracks
    }
    // setBlur misses a muted camera that is just being published anew, as for another codec.
    room.on(RoomEvent.LocalTrackPublished, ({ videoTrack: track }) => {
      if (track && track === this.camera && wantsBlur() && !track.getProcessor() && !track.isUserProvided) this.reopen().catch(onFailure)
    })
    this.resolution = room.options.videoCaptureDefaults?.resolution
    if (loadPrefs().lowBandwidth ?? (navigator as { connection?: { saveData?: boolean } }).connection?.saveData) this.applyMode(true)
  }

  private get camera(): LocalVideoTrack | undefined {
    return this.room.localParticipant.getTrackPublication(Track.Source.Camera)?.videoTrack
  }

  /** Those of the device. A blurred track has no side and no device ID. */
  private get settings(): MediaTrackSettings | undefined {
    return this.camera?.getSourceTrackSettings()
  }

  /** The camera is paused to keep the sound. */
  get videoPaused(): boolean {
    return this.audioFirst.paused
  }

  /** False between the opening of a camera and its publication. */
  get settled(): boolean {
    const track = this.opened?.mediaStreamTrack
    return !track || track.readyState === 'ended' || track === this.camera?.mediaStreamTrack
  }

  /** Call it while settled. The unblurred picture stops at once, and there is none until the blur has loaded. */
  async setBlur(on: boolean): Promise<void> {
    chooseBlur(on)
    await this.reopen()
  }

  private async prepare(camera: LocalVideoTrack): Promise<void> {
    this.opened = camera
    if (!wantsBlur()) return
    const broken = () => {
      this.onFailure(new BlurError('blur has stopped'))
      camera.stop()
      this.room.localParticipant.unpublishTrack(camera).catch(() => undefined) // It is stopped in any case.
    }
    try {
      await camera.setProcessor(await newBlur(broken))
    } catch (err) {
      camera.stop()
      throw err
    }
  }

  /** Replaces the camera's track. A muted camera gets a new one when it is switched on again. */
  private async reopen(): Promise<void> {
    const { camera } = this
    if (!camera) return
    const wasOn = !camera.isMuted
    camera.stop()
    await this.room.localParticipant.unpublishTrack(camera)
    if (wasOn) await this.room.localParticipant.setCameraEnabled(true)
  }

  async choose(kind: MediaDeviceKind, id: string): Promise<void> {
    await this.room.switchActiveDevice(kind, id)
    if (kind === 'videoinput') this.back = this.settings?.facingMode === 'environment'
    if (kind !== 'audiooutput') savePrefs({ ...loadPrefs(), [kind === 'videoinput' ? 'camera' : 'microphone']: id })
  }

  /** Changes between front and back camera, or where cameras have no side, to the next one. */
  async flip(): Promise<void> {
    const now = this.settings
    if (now?.facingMode) {
      const facingMode = now.facingMode === 'user' ? 'environment' : 'user'
      Object.assign(this.room.options.videoCaptureDefaults!, { deviceId: undefined, facingMode })
      await this.camera?.restartTrack(this.room.options.videoCaptureDefaults)
      this.back = this.settings?.facingMode === 'environment'
      return
    }
    const all = (await navigator.mediaDevices.enumerateDevices()).filter((d) => d.kind === 'videoinput')
    await this.choose('videoinput', all[(all.findIndex((d) => d.deviceId === now?.deviceId) + 1) % all.length]!.deviceId)
  }

  /** Sends and receives small pictures. */
  async setLowBandwidth(on: boolean): Promise<void> {
    savePrefs({ ...loadPrefs(), lowBandwidth: on })
    this.applyMode(on)
    this.tellNode()
    await this.reopen() // Encodings are chosen when a track is published.
  }

  private applyMode(low: boolean): void {
    this.lowBandwidth = low
    this.audioFirst = new AudioFirst()
    this.room.options.videoCaptureDefaults!.resolution = low ? { ...VideoPresets.h180.resolution, frameRate: 15 } : this.resolution
    this.limitReceived()
  }

  /** Sets the ceiling, unless the token or a backend has set another one. */
  private tellNode(): void {
    const { localParticipant: own, state } = this.room
    const [now, wanted, request] = [own.attributes[ceilingAttribute] ?? '', this.lowBandwidth ? saverKbit : '', `${own.sid} ${this.lowBandwidth}`]
    if (state !== ConnectionState.Connected || request === this.told) return
    this.told = request
    if (now !== wanted && ['', saverKbit].includes(now)) {
      own.setAttributes({ [ceilingAttribute]: wanted }).catch(() => undefined)
    }
  }

  private limitReceived(): void {
    for (const p of this.room.remoteParticipants.values()) {
      const camera = p.getTrackPublication(Track.Source.Camera)
      if (camera?.isSubscribed && (this.lowBandwidth || camera.videoQuality === VideoQuality.LOW)) camera.setVideoQuality(this.lowBandwidth ? VideoQuality.LOW : VideoQuality.HIGH)
    }
  }

  /** Call it every few seconds. The node pauses and resumes what this device receives; this does the same for what it sends. */
  async tick(now: number): Promise<void> {
    this.tellNode()
    if (!this.lowBandwidth) return
    this.limitReceived()
    const { camera } = this
    const poor = [ConnectionQuality.Poor, ConnectionQuality.Lost].includes(this.room.localParticipant.connectionQuality)
    const pause = this.audioFirst.update(poor && camera?.isMuted === false, now)
    if (camera && pause !== camera.isUpstreamPaused) await (pause ? camera.pauseUpstream() : camera.resumeUpstream())
  }
}
