// Connects the recordings and the consent of a call to its Room.
import type { Room } from 'livekit-client'
import { type Pass, RecordingApi, type RecordingError } from '../recording/api'
import { Consent } from '../recording/consent'
import type { KeptRecordings, Recorded } from '../recording/kept'
import { Recordings } from '../recording/recordings'

/** A user who refuses a required recording leaves after this time, even if the node has not confirmed the refusal. */
const refusalWaitMs = 1500
const askAgainMs = 10_000

export class RoomRecording {
  readonly list: Recordings
  readonly consent: Consent
  /** The node allows this participant to record, by its token or by the configuration. */
  mayRecord = false
  /** The room was recorded during this call. */
  happened = false
  /** The user has refused a required recording, so a removal from the room is no surprise. */
  leaving = false
  /** Kept after the call, for the list. */
  private pass?: Pass
  private asked = false
  private readonly api = new RecordingApi(() => this.currentPass())

  constructor(
    private readonly room: Room,
    private readonly changed: () => void,
    /** The URL of the room's edge, which outlives that node. */
    private readonly edgeUrl: () => string | undefined,
  ) {
    this.list = new Recordings(this.api)
    this.consent = new Consent(this.api, changed)
  }

  /** Follows a change of the room. */
  update(): void {
    const seen = this.currentPass() && this.room.localParticipant.permissions?.hidden === false // a device that still rings is hidden
    if (seen && !this.asked) void this.askPermission()
    this.happened ||= this.room.isRecording
    this.consent.update(this.room.isRecording, this.room.localParticipant.attributes)
  }

  /** Returns the list for the time after the call, if the participant may see it. */
  keepIn(place: KeptRecordings, title: string): Recorded | undefined {
    return this.mayRecord && this.pass ? place.keep(title, this.pass) : undefined
  }

  /** Declines to be recorded, and calls leave if the room's policy demands it. */
  async refuse(leave: () => void): Promise<void> {
    const answered = this.consent.answer(false)
    if (this.consent.view?.policy !== 'required') return
    this.leaving = true
    await Promise.race([answered, new Promise((r) => setTimeout(r, refusalWaitMs))])
    leave()
  }

  /** A participant who may record at a node that cannot gets the button too, whose panel says why. */
  private async askPermission(): Promise<void> {
    this.asked = true
    try {
      const listing = await this.api.list()
      this.mayRecord = listing.may_record || Boolean(listing.why_not)
      this.changed()
    } catch (err) {
      const { status } = err as RecordingError
      if (status === 0 || status === 429 || status >= 500) setTimeout(() => (this.asked = false), askAgainMs)
    }
  }

  /**
   * The node renews the token, which may outlive the link's. livekit-client keeps it and its URL in private fields of
   * its RTCEngine; the type check fails if they are renamed.
   */
  readonly currentPass = (): Pass | undefined => {
    const engine = this.room.engine as Room['engine'] | undefined
    const [url, token] = [engine?.['url'], engine?.['token']] as (string | undefined)[]
    if (url && token) this.pass = { url: this.edgeUrl() ?? url, token }
    return this.pass
  }
}
