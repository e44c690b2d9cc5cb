// The local participant's part in a running recording. The node's attributes are the truth: the page shows an answer once the node has it.
import type { RecordingApi, RecordingError } from './api'

const policies = ['told', 'asked', 'required'] as const
export type Policy = (typeof policies)[number]

export interface ConsentView {
  /** Undefined if the recorder is not a node, which leaves nothing to answer. */
  policy?: Policy
  /** Set while viewers can watch the call. The same answer holds for them and for a recording. */
  broadcast?: true
  /** Set while a call that is broadcast is recorded as well. */
  recorded?: true
  /** The recording has this participant's picture and sound. */
  included: boolean
  /** The notice or the question is shown. */
  open: boolean
  /** Why the last answer did not arrive. */
  problem?: string
}

export type Purpose = 'recorded' | 'broadcast' | 'both'

/** Reads what a node has told a participant. One of release 0.4 keeps every broadcast, and does not say so. */
export function purposeOf(attributes: Readonly<Record<string, string>>): Purpose | undefined {
  if (attributes['meridian.broadcast']) return attributes['meridian.recorded'] === 'false' ? 'broadcast' : 'both'
  return attributes['meridian.recording'] ? 'recorded' : undefined
}

/** Nothing of the call is kept. */
export const onlyBroadcast = (view?: ConsentView) => Boolean(view?.broadcast && !view.recorded)

export class Consent {
  /** Undefined while the room is not recorded. */
  view?: ConsentView
  /** The user has declined. It is kept when a new connection comes without the answer. */
  private refused = false
  private acknowledged = false
  /** Somebody who has agreed to a recording is told again when a broadcast begins. */
  private knowsOfBroadcast = false
  /** And somebody who knows of a broadcast is told when a recording begins. */
  private knowsOfRecording = false
  private problem?: string

  constructor(
    private readonly api: Pick<RecordingApi, 'consent'>,
    private readonly changed: () => void,
  ) {}

  /** Follows the room's state and the local participant's attributes. */
  update(recording: boolean, attributes: Readonly<Record<string, string>>): void {
    if (!recording) {
      this.view = this.problem = undefined
      this.acknowledged = this.refused = this.knowsOfBroadcast = this.knowsOfRecording = false
      return
    }
    const policy = policies.find((p) => p === attributes['meridian.recording'])
    const answer = attributes['meridian.consent']
    if (answer) this.refused = answer === 'no'
    const broadcast = attributes['meridian.broadcast'] ? true : undefined
    if (!broadcast) this.knowsOfBroadcast = false
    const recorded = purposeOf(attributes) === 'both' ? true : undefined
    if (broadcast && !recorded) this.knowsOfRecording = false
    const news = (broadcast === true && !this.knowsOfBroadcast) || (recorded === true && !this.knowsOfRecording)
    const pending = (answer !== 'yes' && !(policy === 'told' && this.acknowledged)) || news
    this.view = {
      policy,
      broadcast,
      recorded,
      included: answer === 'yes' || (answer !== 'no' && policy !== 'asked' && policy !== 'required'),
      open: policy !== undefined && pending && (answer !== 'no' || policy === 'required'),
      problem: this.problem,
    }
  }

  /** Closes the notice of the policy 'told'. */
  acknowledge(): void {
    this.acknowledged = true
    this.noteSeen()
    this.changed()
  }

  /** It never rejects. */
  async answer(consent: boolean): Promise<void> {
    this.refused = !consent
    this.noteSeen()
    this.problem = await this.api.consent(consent).then(() => undefined, (err: RecordingError) => err.message)
    this.changed()
  }

  private noteSeen(): void {
    this.knowsOfBroadcast = Boolean(this.view?.broadcast)
    this.knowsOfRecording = Boolean(this.view?.recorded)
  }

  /** Repeats a refusal on a new connection, whose node may not know it. A yes is never given without the user. */
  async repeatRefusal(): Promise<void> {
    if (this.refused) await this.answer(false)
  }
}
