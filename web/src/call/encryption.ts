// End-to-end encryption of a session: with the passphrase of a link, or with the keys that the devices of a call make. It says what the lock shows.
import type { Encryption } from '@meridian/client'
import { endWorker, FrameEncryption } from '@meridian/client/frames'
import { ExternalE2EEKeyProvider, isE2EESupported, type Participant, type Room, RoomEvent, type RoomOptions } from 'livekit-client'
import EncryptionWorker from 'livekit-client/e2ee-worker?worker'
import { keyProblem, type Problem } from '../problems'
import { purposeOf } from '../recording/consent'
import { trustBy } from './data'
import { type LockView, lockNotice } from './lockwords'
import { speakerName } from './speaker'

/** This many failures to decrypt a participant's media, with at most this time in milliseconds between two, mean a wrong key. */
const failureWindowMs = 10_000
const maxFailures = 3

/** How a session encrypts. */
export interface Cipher {
  /** Options for the Room's constructor. */
  readonly options: Pick<RoomOptions, 'encryption'>
  /** The browser cannot encrypt, and the call does not allow to send in clear. */
  readonly impossible: boolean
  readonly maySend: boolean
  /** The lock is not changing, so media may go directly. */
  readonly settled: boolean
  /** What only the holders of the present key know. */
  readonly proof?: string
  readonly lock?: LockView
  attach(room: Room, notify: (notice: Problem | undefined) => void): void
  /** Runs before each connection. */
  start?(): Promise<void>
  update?(state: Encryption): void
  /** Runs before each snapshot in which others see the participant. */
  review?(): void
  stop?(): void
}

const canEncrypt = () => isE2EESupported() && Boolean(globalThis.crypto?.subtle)

export function cipherFor({ key, encryption }: { key?: string; encryption?: Encryption }, changed: () => void): Cipher {
  return key ? new Passphrase(key) : encryption ? new CallKeys(encryption, changed) : unencrypted
}

const unencrypted: Cipher = {
  options: {}, impossible: false, maySend: true, settled: true,
  attach: (room, notify) => void room.once(RoomEvent.EncryptionError, () => notify(keyProblem())),
}

/** One key for all who have the link. */
class Passphrase implements Cipher {
  readonly impossible = !canEncrypt()
  readonly maySend = true
  readonly settled = true
  private readonly provider = new ExternalE2EEKeyProvider()
  private readonly worker = this.impossible ? undefined : new EncryptionWorker()
  private room?: Room

  constructor(private readonly key: string) {}

  get options(): Cipher['options'] {
    return this.worker ? { encryption: { keyProvider: this.provider, worker: this.worker } } : {}
  }

  get lock(): LockView {
    const names = [...(this.room?.remoteParticipants.values() ?? [])]
      .filter((p) => p.trackPublications.size > 0 && !p.isEncrypted).map((p) => speakerName(p, this.room))
    return { status: names.length > 0 ? 'partial' : this.room?.isE2EEEnabled ? 'on' : 'pending', passphrase: true, names, newDevices: [] }
  }

  /** Reports once each participant whose media cannot be decrypted. */
  attach(room: Room, notify: (notice: Problem) => void): void {
    this.room = room
    const failed = new Map<string, { count: number; at: number }>()
    room.on(RoomEvent.EncryptionError, (err, who) => {
      if (!who || !err.message.startsWith('InvalidKey')) return
      const last = failed.get(who.identity)
      const count = last && Date.now() - last.at < failureWindowMs ? last.count + 1 : 1
      failed.set(who.identity, { count, at: Date.now() })
      if (count === maxFailures) notify(keyProblem(speakerName(who, room)))
    })
  }

  async start(): Promise<void> {
    await this.provider.setKey(this.key)
    await this.room?.setE2EEEnabled(true)
  }

  stop(): void {
    if (this.worker) endWorker(this.worker)
  }
}

/** How long the notice stays that a call is encrypted again. */
const goodNewsMs = 8000

/** The keys that the devices of a call make. */
class CallKeys implements Cipher {
  /** Undefined on a device that does not encrypt. */
  private readonly frames?: FrameEncryption
  private room?: Room
  private notify?: (notice: Problem | undefined) => void
  /** The lock of which the user was told last. A call that begins encrypted needs no word. */
  private told = 'on'
  private timer?: ReturnType<typeof setTimeout>

  constructor(private state: Encryption, private readonly changed: () => void) {
    if (canEncrypt() && state.reason !== 'this_device') this.frames = new FrameEncryption(new EncryptionWorker(), changed)
    this.update(state)
  }

  get options(): Cipher['options'] {
    return this.frames?.options ?? {}
  }

  get impossible(): boolean {
    return !this.frames && !this.state.plain
  }

  get maySend(): boolean {
    return this.frames?.maySend ?? this.state.plain
  }

  get settled(): boolean {
    return this.frames?.settled ?? (this.state.status === 'off' && this.state.plain)
  }

  get proof(): string | undefined {
    return this.frames?.proof
  }

  get lock(): LockView {
    const { state: { status, reason, users, code, newDevices }, frames } = this
    const view = { status, reason, code, passphrase: false, names: users.map((user) => this.nameOfUser(user)), newDevices: newDevices.map((user) => this.nameOfUser(user)) }
    const nameOf = (p: Participant) => speakerName(p, this.room)
    if (status === 'off' && reason === 'recording') {
      return { ...view, purpose: purposeOf(this.room?.localParticipant.attributes ?? {}) }
    }
    if (status !== 'on' || frames?.locked) return view
    if (frames?.unreadable[0] && !frames.unencrypted[0]) return { ...view, status: 'broken', reason: 'unreadable', names: frames.unreadable.map(nameOf) }
    return frames?.unencrypted[0] ? { ...view, status: 'partial', names: frames.unencrypted.map(nameOf) } : { ...view, status: 'pending' }
  }

  attach(room: Room, notify: (notice: Problem | undefined) => void): void {
    const { frames } = this
    ;[this.room, this.notify] = [room, notify]
    if (!frames) return
    frames.attach(room)
    trustBy(room, (type) => frames.accepts(type))
  }

  update(state: Encryption): void {
    this.state = state
    this.frames?.update(state)
    this.changed()
  }

  /** Tells the user when encryption turns off, breaks or returns. */
  review(): void {
    const { lock } = this
    const now = [lock.status, lock.reason, lock.purpose].join(' ').trim()
    if (now === this.told || lock.status === 'pending' || lock.status === 'partial') return
    this.told = now
    clearTimeout(this.timer)
    this.notify?.(lockNotice(lock))
    if (lock.status === 'on') this.timer = setTimeout(() => this.notify?.(undefined), goodNewsMs)
  }

  stop(): void {
    clearTimeout(this.timer)
    this.frames?.close()
  }

  private nameOfUser(user: string): string {
    const p = [...(this.room?.remoteParticipants.values() ?? [])].find((p) => p.attributes['meridian.user'] === user)
    return p?.name ? speakerName(p, this.room) : user
  }
}
