// The sign-in of a device with a passkey. It lasts until somebody signs the device out.
import { Api } from './api.js'
import { ApiError, hasCode } from './errors.js'
import { notify } from './listeners.js'
import { Mesh } from './mesh.js'
import { defaultStorage, randomId, Slot, type Storage } from './storage.js'
import { type RenewingSource, Tokens } from './tokens.js'
import type { OpenedInvitation, SignInTokens } from './types.js'
import { type Authenticator, browserAuthenticator } from './webauthn.js'

export interface PasskeyOptions {
  /** The mesh's name, or the URLs of some nodes. With the URLs and the storage of a Phone, the nodes that it has seen are asked too. */
  urls: string | string[]
  /** Default: the default project. */
  project?: string
  /** Keeps the tokens and the device's ID. Default: localStorage, or else memory. */
  storage?: Storage
  /** The same for the life of the installation. Default: a random one, which is kept in storage. */
  device?: string
  /** What the user's list of devices and passkeys shows, such as 'Firefox on Linux'. */
  deviceName?: string
  /** Default: the browser's. */
  authenticator?: Authenticator
  /** Where the routes are. Default: '/v1/sign-in'. */
  path?: string
}

/** Who is signed in. It fits the options of a Phone, which must have this device ID: new Phone({ urls, ...signedIn }). */
export interface SignedIn {
  user: string
  device: string
  token: RenewingSource
}

interface Kept extends SignInTokens {
  /** The Idempotency-Key for refresh_token. With it a node repeats an answer that was lost; without it the node would take the token for a copy. */
  key: string
  /** When the tokens came, in milliseconds by this device's clock. Only the time since then counts. */
  at: number
}

const defaultPath = '/v1/sign-in'
/** Timers stand still while a device sleeps, so none is longer. */
const checkMs = 60_000
const firstRetryMs = 15_000
const maxRetryMs = 300_000
const lockMs = 5000

/** Returns the part of the access token's life that has passed. A clock that was set back does not keep it young. */
const ageOf = (kept: Kept) => Math.abs(Date.now() - kept.at) / (kept.expires_in * 1000)

/** Returns the code and the project in the link of an invitation, or undefined for any other text. */
export function readInvitation(link: string): { code: string; project?: string } | undefined {
  const code = /#(?:.*&)?invite=([\w.-]+)(?:&|$)/.exec(link.trim())?.[1]
  return code ? { code, project: /^[^#]*[?&]project=([\w-]+)/.exec(link)?.[1] } : undefined
}

export class PasskeySignIn {
  private readonly storage: Storage
  private readonly path: string
  /** Of the item in storage, and of the lock that tabs share. */
  private readonly name: string
  private readonly listeners = new Set<(signedIn: SignedIn | undefined) => void>()
  private signedIn?: SignedIn
  /** What was read or written last. */
  private seen?: Kept
  /** What the storage has refused. It holds while the storage has the refresh token over. */
  private unsaved?: { over?: string; kept?: Kept }
  private last: Promise<unknown> = Promise.resolve()
  private renewal?: Promise<Kept | undefined>
  private failures = 0
  private failedAt = 0
  private pauseMs = 0
  /** Is aborted by stop. */
  private running?: AbortController
  private timer?: ReturnType<typeof setTimeout>

  /** Throws TypeError for a wrong URL. */
  constructor(private readonly options: PasskeyOptions) {
    this.storage = options.storage ?? defaultStorage()
    this.path = options.path ?? defaultPath
    this.name = ['meridian.signin', options.project, this.path !== defaultPath && this.path].filter(Boolean).join('.')
    this.mesh()
  }

  /** Who is signed in, once restore, register or signIn has resolved. It stays the same object across renewals. */
  get current(): SignedIn | undefined {
    return this.signedIn
  }

  /** Calls a listener when the device is signed in or out, also by another tab or device, until the returned function is called. */
  readonly subscribe = (listener: (signedIn: SignedIn | undefined) => void): (() => void) => {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  /** Returns the sign-in of an earlier run, and keeps it renewed. It needs no network. Throws ApiError if the storage cannot be read. */
  async restore(): Promise<SignedIn | undefined> {
    await this.read()
    this.run()
    return this.signedIn
  }

  /** Says whose an invitation is, without using it up. Throws ApiError. */
  invitation(code: string): Promise<OpenedInvitation> {
    return this.post('invitation', { code })
  }

  /** Uses an invitation up: creates a passkey, and signs in with it. Throws ApiError, or what the authenticator throws. */
  async register(code: string): Promise<SignedIn> {
    const { options } = await this.invitation(code) // The challenge from when the page was opened may have expired.
    return this.enter('register', { code, credential: await this.authenticator.create(options) })
  }

  /**
   * Signs in with a passkey that the user chooses. With the link for another device, only passkeys of its account are offered.
   * Throws ApiError, or what the authenticator throws.
   */
  async signIn(link?: OpenedInvitation): Promise<SignedIn> {
    const among = (link?.options as { excludeCredentials?: object[] } | undefined)?.excludeCredentials
    const { options } = await this.post<{ options: object }>('challenge', {})
    return this.enter('passkey', { credential: await this.authenticator.get(among?.length ? { ...options, allowCredentials: among } : options) })
  }

  /**
   * Ends the sign-in at the mesh, and deletes its tokens. The passkey stays. It returns false if the mesh could not be told, which then lists the
   * device until another one removes it. Call signOut of the Phone before. Never rejects.
   */
  async signOut(): Promise<boolean> {
    const told = await this.read()
      .then((kept) => kept && new Api(this.mesh(this.signedIn?.token)).signOutDevice(kept.device))
      .then(() => true, (err: unknown) => hasCode(err, 'signed_out'))
    await this.forget()
    return told
  }

  /** Deletes the tokens without telling the mesh. Never rejects. */
  forget(): Promise<void> {
    return this.write(undefined)
  }

  /** Ends the renewals in the background, until the next restore. The device stays signed in. */
  stop(): void {
    this.running?.abort()
    this.running = undefined
    clearTimeout(this.timer)
  }

  private get authenticator(): Authenticator {
    return this.options.authenticator ?? browserAuthenticator
  }

  /** Is new each time, so that it has the nodes that a Phone has stored meanwhile. */
  private mesh(token?: RenewingSource): Mesh {
    return new Mesh(this.options.urls, new Tokens(token), undefined, new Slot(this.storage, 'meridian.nodes'))
  }

  private post<T>(verb: string, body: object, once?: string): Promise<T> {
    return this.mesh().request('POST', `${this.path}/${verb}`, { query: { project: this.options.project }, body, once, open: true })
  }

  private async enter(verb: string, proof: object): Promise<SignedIn> {
    const id = new Slot<string>(this.storage, 'meridian.device')
    const device = this.options.device ?? (await id.read()) ?? randomId()
    if (!this.options.device) await id.write(device)
    const kept = keptOf(await this.post(verb, { ...proof, device, device_name: this.options.deviceName }))
    await this.write(kept)
    this.failures = this.pauseMs = 0
    this.run()
    return this.signedIn ?? this.describe(kept)
  }

  /** Its source gives no token of another user who signs in later. */
  private describe({ user, device }: Kept): SignedIn {
    const own = (kept?: Kept) => (kept?.user === user && kept.device === device ? kept : undefined)
    const read = () => this.read().catch((err: unknown) => this.seen ?? Promise.reject(err as ApiError)) // The last tokens work while the storage is locked.
    const token = async (renew: boolean, refused?: string) => {
      const kept = own(await read())
      if (!kept) return undefined
      if (renew && kept.token === (refused ?? kept.token)) return own(await this.renew(kept))?.token
      const renewed = this.renewIfDue(kept)
      return ageOf(kept) < 1 ? kept.token : own(await renewed)?.token
    }
    const signedOut = async (refused: string) => {
      const kept = own(await read())
      // Another token may be of this sign-in, or of one that it has replaced. The mesh knows.
      if (kept) await (kept.token === refused ? this.forget() : this.renew(kept))
    }
    return { user, device, token: Object.assign(token, { signedOut: (refused: string) => signedOut(refused).catch(() => undefined) }) }
  }

  private run(): void {
    this.stop()
    const { signal } = (this.running = new AbortController())
    if (typeof document !== 'undefined') addEventListener('storage', () => void this.read().catch(() => undefined), { signal })
    const check = async () => {
      await this.read().then((kept) => kept && this.renewIfDue(kept), () => undefined)
      if (signal.aborted) return
      this.timer = setTimeout(() => void check(), checkMs)
      ;(this.timer as { unref?(): void }).unref?.() // It does not keep Node.js from ending.
    }
    void check()
  }

  /** Returns the tokens to use. Never rejects: a renewal that fails leaves the access token valid. */
  private async renewIfDue(kept: Kept): Promise<Kept | undefined> {
    if (ageOf(kept) < 0.5 || Math.abs(Date.now() - this.failedAt) < this.pauseMs) return kept
    return this.renew(kept).catch(() => kept)
  }

  /** Returns the tokens that follow stale, or undefined if the device is signed out. All who ask meanwhile share it. Throws ApiError. */
  private renew(stale: Kept): Promise<Kept | undefined> {
    return (this.renewal ??= exclusively(this.name, () => this.refresh(stale)).finally(() => (this.renewal = undefined)))
  }

  private async refresh(stale: Kept): Promise<Kept | undefined> {
    const kept = await this.read()
    if (!kept || kept.token !== stale.token) return kept // Another tab was first.
    let next: Kept | undefined
    try {
      next = keptOf(await this.post('refresh', { refresh_token: kept.refresh_token }, kept.key))
    } catch (err) {
      if (!hasCode(err, 'signed_out')) {
        this.failedAt = Date.now()
        this.pauseMs = Math.min(firstRetryMs * 2 ** this.failures++, maxRetryMs) * (1 + Math.random())
        throw err
      }
    }
    this.failures = this.pauseMs = 0
    const now = await this.read()
    if (now?.refresh_token !== kept.refresh_token) return now // The user has signed out meanwhile, or in again.
    await this.write(next, kept)
    return next
  }

  /** Throws ApiError, because a storage that is locked for now must not sign the user out. */
  private async stored(): Promise<Kept | undefined> {
    let text
    try {
      text = await this.storage.getItem(this.name)
    } catch (err) {
      throw new ApiError('unreachable', `the storage cannot be read: ${err instanceof Error ? err.message : String(err)}`, 'try again in a moment')
    }
    try {
      const kept = JSON.parse(text ?? '') as Kept
      return isComplete(kept) && typeof kept.key === 'string' && typeof kept.at === 'number' ? kept : undefined
    } catch {
      return undefined
    }
  }

  private read(): Promise<Kept | undefined> {
    return this.inTurn(async () => {
      const stored = await this.stored()
      if (this.unsaved?.over !== stored?.refresh_token) this.unsaved = undefined
      return this.show(this.unsaved ? this.unsaved.kept : stored)
    })
  }

  /** used are the tokens that were exchanged for kept. Never rejects. */
  private write(kept: Kept | undefined, used?: Kept): Promise<void> {
    return this.inTurn(async () => {
      try {
        await (kept ? this.storage.setItem(this.name, JSON.stringify(kept)) : this.storage.removeItem(this.name))
        this.unsaved = undefined
      } catch {
        const over = (await this.stored().catch(() => used))?.refresh_token
        // The stored refresh token can be repeated only until its successor is used. So that is dropped, and the next run is still signed in.
        this.unsaved = { over, kept: kept && used && used.refresh_token === over ? { ...kept, refresh_token: over, key: used.key } : kept }
      }
      this.show(kept)
    })
  }

  /** Keeps the order of reads and writes in a storage that answers later. */
  private inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.last.then(step)
    this.last = result.catch(() => undefined)
    return result
  }

  private show(kept: Kept | undefined): Kept | undefined {
    this.seen = kept
    if (kept?.user === this.signedIn?.user && kept?.device === this.signedIn?.device) return kept
    this.signedIn = kept && this.describe(kept)
    for (const listener of [...this.listeners]) notify(listener, this.signedIn)
    return kept
  }
}

const isComplete = (t: SignInTokens) => [t.token, t.refresh_token, t.user, t.device].every((text) => text && typeof text === 'string') && t.expires_in > 0

/** Throws ApiError for an answer that is no node's, which must not replace good tokens. */
function keptOf(answer: SignInTokens | null | undefined): Kept {
  if (!answer || !isComplete(answer)) throw new ApiError('unreachable', 'the answer has no tokens', 'check the connection')
  const { token, expires_in, refresh_token, user, device } = answer
  return { token, expires_in, refresh_token, user, device, key: randomId(), at: Date.now() }
}

/** Runs a step in one tab at a time, where there are Web Locks. Elsewhere tabs send the same key, and get the same refresh token. */
async function exclusively<T>(name: string, step: () => Promise<T>): Promise<T> {
  const locks = globalThis.navigator?.locks
  if (!locks) return step()
  let began = false
  try {
    return await locks.request(name, { signal: AbortSignal.timeout(lockMs) }, () => ((began = true), step()))
  } catch (err) {
    if (began) throw err
    return step() // The browser forbids locks, or has frozen the tab that holds this one.
  }
}
