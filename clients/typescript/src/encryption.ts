// The encryption of one call on this device, by the rules of docs/apps/encryption.md. It believes no claim of a node: it follows from the roster and
// from the keys that open.
import { codeOf, type DeviceKey, type FrameKey, type KnownDevices, randomKey, ringSize, Roster } from './keys.js'
import { type Call, type Invitation, invitationOf } from './types.js'

export type { FrameKey }

export interface Encryption {
  /**
   * 'on': only the devices of those who are in the call have the key that this device sends with. Show a lock then, and only then.
   * 'pending': a key is on its way. 'off' and 'broken' have a reason; tell the user.
   */
  status: 'pending' | 'on' | 'off' | 'broken'
  /**
   * Off: 'this_device' cannot encrypt, or the 'device' of users cannot; the call has a 'recording', an 'agent' or a 'participant' without an
   * invitation; or the 'mesh' does not pass keys on. Broken: a key was 'replaced' on its way, or there is 'no_key' for those who are in the call.
   */
  reason?: 'this_device' | 'device' | 'recording' | 'agent' | 'participant' | 'mesh' | 'replaced' | 'no_key'
  users: string[]
  /** The same on all devices, unless a key was replaced. It stays the same between the same devices. */
  code?: string
  /** Users who come with another key than in earlier calls: on a new device, or because the key was replaced. */
  newDevices: string[]
  /** The keys to decrypt with, oldest first. */
  keys: FrameKey[]
  /** The index of the key to encrypt with. Until there is one, publish nothing unless plain is set. */
  sendWith?: number
  /** Send unencrypted. */
  plain: boolean
}

export interface SealedKeys {
  epoch: number
  sealed: { user: string; public_key: string; sealed: string }[]
  askers?: SealedKeys['sealed']
}

/** A key that the caller has given to a device that rings. The roster is the caller alone. */
export interface EarlyKey {
  key: FrameKey
  epoch: number
  roster: Roster
}

type Asker = NonNullable<Call['askers']>[number]

export interface EncryptionDeps {
  user: string
  /** Undefined on a device that cannot encrypt. */
  device?: DeviceKey
  known: KnownDevices
  /** Never send unencrypted. */
  required: boolean
  early?: EarlyKey
  /** Sends a new key to the mesh, and passes the resulting call to update. */
  publish(keys: SealedKeys): Promise<unknown>
  changed(): void
}

const switchMs = 500
/** The SDK takes long to stretch a key, which would hold up the first picture of an answered call. */
const firstPictureMs = 200
const turnMs = 1000
const maxTurn = 4
const overdueMs = 8000
const warningMs = 3000
const maxRetryMs = 30_000
/** A slow device may still send with the key before the previous one. */
const keptKeys = 3
const maxAskers = 8

/** A key with the devices that have it. The holders of a previous key that came with a newer one are unknown. */
interface Held {
  key: FrameKey
  roster?: Roster
  /** Devices that have only rung may have it too. */
  early?: boolean
}

const textOf = (askers: Asker[]) => askers.map((a) => `${a.public_key} ${a.user}\n`).join('')

const ringsOf = (call: Call) => call.invitations.filter((i) => i.state === 'ringing').map((i) => `${i.round} ${i.user}`)

/** Returns why a call is not encrypted, if it is not. */
function whyOff(call: Call, { user, device }: Pick<EncryptionDeps, 'user' | 'device'>): Pick<Encryption, 'reason' | 'users'> | undefined {
  const users = new Roster(call).members.filter((i) => !i.public_key).map((i) => i.user)
  if (!device) return { reason: 'this_device', users: [] }
  if (users.includes(user)) return { reason: 'mesh', users: [] }
  if (users[0] !== undefined) return { reason: 'device', users }
  return call.outsiders?.[0] && { reason: call.outsiders[0], users: [] }
}

/** Returns the encryption of a call before this device is in it. */
export function expected(call: Call | undefined, deps: Pick<EncryptionDeps, 'user' | 'device' | 'required' | 'early'>): Encryption {
  const off = call && whyOff(call, deps)
  const keys = deps.early ? [deps.early.key] : []
  return { status: off ? 'off' : 'pending', users: [], newDevices: [], keys, sendWith: keys[0]?.index, plain: Boolean(off) && !deps.required, ...off }
}

/** Returns the early key that a call has for a device that rings, if one opens. */
export async function openEarly(call: Call, device: DeviceKey): Promise<EarlyKey | undefined> {
  const sealed = call.askers?.find((a) => a.public_key === device.publicKey)?.sealed
  const [roster, epoch] = [new Roster(call), call.key?.epoch ?? 0]
  if (!sealed || roster.members.length !== 1) return undefined
  const secret = await device.open(sealed, roster.members[0]!.public_key ?? '', { call: call.id, epoch, digest: await roster.digest() }).catch(() => undefined)
  return secret && { key: secret.key, epoch, roster }
}

export class CallEncryption {
  state: Encryption
  private call?: Call
  private roster?: Roster
  private code?: string
  private newDevices: string[] = []
  /** The newest key, with the text in which it came and the rings that went on then. */
  private newest?: Held & { roster: Roster; epoch: number; sealed: string; rings: string[] }
  private sending?: Held
  private keys: FrameKey[] = []
  /** Rosters with somebody who may have got an earlier key by answering. A node can withhold the newer key that it came with. */
  private readonly lent: { key: FrameKey; roster: Roster }[] = []
  /** The askers that may have an early key, and the last key that this device has made, with those it was for. */
  private askers: Asker[] = []
  private offered?: { passphrase: string; askers: string }
  /** A key for the present roster has not opened, or none has come in time. */
  private trouble?: 'replaced' | 'no_key'
  private plain = false
  /** This device has had a key together with another. */
  private shared = false
  private attempts = 0
  private making = false
  private stopped = false
  private steps: Promise<unknown> = Promise.resolve()
  private readonly timers = new Map<'make' | 'overdue' | 'warning' | 'keep' | FrameKey, ReturnType<typeof setTimeout>>()

  constructor(private readonly deps: EncryptionDeps) {
    this.state = expected(undefined, deps)
  }

  /** Takes the next state of a call that this device is in. The status follows at once, and the keys a moment later. */
  update(call: Call): void {
    const next = new Roster(call)
    const { early } = this.deps
    if (!this.roster && early?.roster.within(next)) this.send({ key: early.key, early: true })
    if (next.text !== this.roster?.text) {
      this.roster = next
      this.code = this.trouble = undefined
      this.attempts = 0
      this.cancel('make')
      // A node must not put off the alarm by changing the roster again and again.
      if (!this.isKeyed(next)) this.cancel('overdue')
    }
    this.call = call
    const { roster } = this
    if (this.isKeyed(roster)) this.steps = this.steps.then(() => this.take(call, roster)).catch(() => undefined).then(() => this.review())
    this.show()
  }

  stop(): void {
    this.stopped = true
    for (const timer of this.timers.values()) clearTimeout(timer)
  }

  /** Reports whether all devices of a roster have keys, and this one its own. */
  private isKeyed(roster: Roster): boolean {
    const { user, device } = this.deps
    return device !== undefined && roster.of(user)?.public_key === device.publicKey && roster.members.every((i) => i.public_key)
  }

  /** Reports whether only devices of a roster can have a key. */
  private isSafe(held: Held | undefined, roster: Roster): boolean {
    return !held?.early && Boolean(held?.roster?.within(roster)) && this.lent.every((l) => l.key !== held?.key || l.roster.within(roster))
  }

  /** Reports whether a member has answered a ring during which the newest key was made, and so gets that key too. */
  private hasAnswered({ user, round }: Invitation, newest: CallEncryption['newest']): boolean {
    return newest !== undefined && newest.rings.includes(`${round} ${user}`) && !newest.roster.of(user)
  }

  /** The askers for whom the key is to be sealed. There are none unless this device is alone in a call that rings. */
  private get asking(): Asker[] {
    return this.call?.state === 'ringing' && this.roster?.members.length === 1 ? this.askers : []
  }

  /** Opens the key of a call, if it is new. */
  private async take(call: Call, roster: Roster): Promise<void> {
    const { user, device, known } = this.deps
    const digest = await roster.digest()
    const askers = call.askers ? await known.plausible(call.askers.slice(0, maxAskers)) : []
    if (textOf(askers) !== textOf(this.askers)) {
      this.askers = askers
      this.attempts = 0
      this.cancel('make')
    }
    const { epoch = 0, by, sealed } = call.key ?? {}
    if (sealed && epoch > (this.newest?.epoch ?? 0)) {
      const secret = await device!.open(sealed, roster.of(by)?.public_key ?? '', { call: call.id, epoch, digest }).catch(() => undefined)
      if (secret) this.adopt({ key: secret.key, early: secret.early, roster, epoch, sealed, rings: ringsOf(call) }, secret.previous)
      else if (roster === this.roster) this.trouble = 'replaced'
      this.show()
    }
    if (roster !== this.roster || this.code) return
    this.code = codeOf(digest)
    void known.meet(roster.members.filter((i) => i.user !== user)).then((users) => {
      this.newDevices = [...new Set([...this.newDevices, ...users])]
      this.show()
    })
  }

  private adopt(next: NonNullable<CallEncryption['newest']>, previous: FrameKey | undefined): void {
    // The caller may have replaced the early key just before the answer.
    const lacks = !this.sending || (!this.newest && this.sending.early && this.sending.key.passphrase !== previous?.passphrase)
    if (previous && lacks && previous.index !== next.key.index) this.send({ key: previous })
    const answered = this.sending?.early && this.sending === (this.newest ?? this.sending) && next.roster.members.length === 2
    this.newest = next
    this.shared ||= next.roster.members.length > 1
    if (this.trouble === 'no_key' && next.roster === this.roster) this.trouble = undefined
    // Nobody receives yet when a key is early, so it is used at once, and no older one after it.
    if (next.early) for (const key of this.keys) this.cancel(key)
    if (!this.sending || next.early || this.sending.key.index === next.key.index) return this.send(next)
    if (answered) this.after('keep', firstPictureMs, () => this.newest === next && this.keep(next.key))
    else this.keep(next.key)
    this.after(next.key, switchMs, () => {
      if (this.sending !== this.newest) this.send(next) // A newer key may have taken the place of the one in use.
    })
  }

  private send(held: Held): void {
    this.sending = held
    if (!this.keys.includes(held.key)) this.keep(held.key)
  }

  private keep(key: FrameKey): void {
    const others = this.keys.filter((k) => k.index !== key.index)
    this.keys = [...others.filter((k, n) => k === this.sending?.key || n > others.length - keptKeys), key]
  }

  /** Waits for its turn to make a key, if the call needs one. */
  private review(): void {
    const { call, roster, newest } = this
    if (this.stopped || !call || !roster) return
    const askers = textOf(this.asking)
    const served = askers !== '' && this.offered?.passphrase === newest?.key.passphrase && this.offered?.askers === askers
    const has = newest?.roster.text === roster.text && (served || this.isSafe(newest, roster))
    const turn = [...roster.members].sort((a, b) => Date.parse(a.decided_at ?? '') - Date.parse(b.decided_at ?? '')).findIndex((i) => i.user === this.deps.user)
    const current = has && (served || !askers) && call.key?.sealed === newest.sealed && (turn > 0 || ringsOf(call).every((ring) => newest.rings.includes(ring)))
    if (has || !this.isKeyed(roster)) this.cancel('overdue')
    else if (!this.trouble) this.after('overdue', overdueMs, () => this.giveUp())
    if (current) this.attempts = 0
    if (current || !this.isKeyed(roster) || this.trouble === 'replaced') this.cancel('make')
    else if (!this.making) {
      const wait = Math.min(turn, maxTurn) * turnMs + (this.attempts && Math.min(turnMs * 2 ** (this.attempts - 1), maxRetryMs))
      if (wait === 0) void this.make()
      else this.after('make', wait, () => void this.make())
    }
    this.show()
  }

  private async make(): Promise<void> {
    const { newest, asking } = this
    const [call, roster] = [this.call!, this.roster!]
    this.making = true
    this.attempts++
    try {
      const epoch = Math.max(call.key?.epoch ?? 0, newest?.epoch ?? 0) + 1
      const [key, context] = [randomKey(epoch), { call: call.id, epoch, digest: await roster.digest() }]
      const sealed = await Promise.all(roster.members.map(async (member) => {
        const { user, public_key = '' } = member
        const previous = this.hasAnswered(member, newest) ? newest?.key : undefined
        return { user, public_key, sealed: await this.deps.device!.seal({ key, previous, early: asking.length > 0 }, public_key, context) }
      }))
      const askers = await Promise.all(asking.map(async ({ user, public_key }) => ({ user, public_key, sealed: await this.deps.device!.seal({ key }, public_key, context) })))
      this.offered = { passphrase: key.passphrase, askers: textOf(asking) }
      if (!this.stopped) await this.deps.publish({ epoch, sealed, askers: askers[0] && askers })
    } catch {
      // Another device was first, the roster has changed, or no node answers. review decides what follows.
    }
    this.steps = this.steps.then(() => {
      this.making = false
      this.review()
    })
  }

  private giveUp(): void {
    this.trouble ??= 'no_key'
  }

  private show(): void {
    const { call, roster, newest, deps } = this
    if (this.stopped || !call || !roster) return
    const noted = this.lent.some((l) => l.key === newest?.key && l.roster === roster)
    if (newest && !noted && roster.members.some((i) => this.hasAnswered(i, newest))) this.lent.push({ key: newest.key, roster })
    const own = invitationOf(call, deps.user)?.public_key
    const trouble = own && deps.device && own !== deps.device.publicKey ? 'replaced' : this.trouble
    const off = trouble ? undefined : whyOff(call, deps)
    // Somebody who has left, or has only rung, must not read on while no new key comes.
    const { sending } = this
    if (trouble && (sending?.roster || sending?.early) && !this.isSafe(sending, roster)) this.send({ key: randomKey(sending.key.index + ringSize / 2) })
    const safe = this.isSafe(this.sending, roster)
    if (!off) {
      this.cancel('warning')
      this.plain &&= !safe && !trouble
    } else if (!deps.required && !this.plain) {
      if (this.shared) this.after('warning', warningMs, () => (this.plain = true))
      else this.plain = true
    }
    const next: Encryption = {
      status: trouble ? 'broken' : off ? 'off' : safe ? 'on' : 'pending', reason: trouble, users: [], ...off,
      code: off ? undefined : this.code, newDevices: this.newDevices, keys: this.keys, sendWith: this.sending?.key.index, plain: this.plain,
    }
    if (JSON.stringify(next) === JSON.stringify(this.state)) return
    this.state = next
    deps.changed()
  }

  /** Starts a timer, unless it runs. */
  private after(name: Parameters<CallEncryption['timers']['get']>[0], ms: number, f: () => unknown): void {
    if (this.stopped || this.timers.has(name)) return
    this.timers.set(name, setTimeout(() => {
      this.timers.delete(name)
      f()
      this.show()
    }, ms))
  }

  private cancel(name: 'make' | 'overdue' | 'warning' | FrameKey): void {
    clearTimeout(this.timers.get(name))
    this.timers.delete(name)
  }
}
