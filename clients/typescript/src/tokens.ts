// The user's token. It is renewed when a node refuses it, and never by this device's clock, which may be wrong.
import { ApiError } from './errors.js'

/**
 * A user's token, or a function that gets one. renew says that the mesh has refused the last one. The function returns undefined if the user is
 * signed out, and throws if it cannot tell now.
 */
export type TokenSource = string | ((renew: boolean) => string | undefined | Promise<string | undefined>)

/** A source that renews its token ahead of time, as that of PasskeySignIn does. It is asked for each request. */
export interface RenewingSource {
  (renew: boolean, refused?: string): Promise<string | undefined>
  /** Is told that the mesh has ended the sign-in of a token. Never rejects. */
  signedOut(token: string): Promise<void>
}

/** A source that takes longer is asked again. */
const deadlineMs = 10_000

export class Tokens {
  private current?: Promise<string | undefined>

  constructor(private source?: TokenSource) {}

  use(source: TokenSource | undefined): void {
    this.source = source
    this.current = undefined
  }

  /** Throws ApiError. */
  get(): Promise<string | undefined> {
    return this.renewing ? this.ask(false) : (this.current ?? this.ask(false))
  }

  /** Returns a token in place of one that was refused. All who find the same token refused share one renewal. Throws ApiError. */
  async renew(refused: string | undefined): Promise<string | undefined> {
    if (this.renewing) return this.ask(true, refused)
    const asked = this.current
    if ((await asked) !== refused && asked) return asked
    return this.current && this.current !== asked ? this.current : this.ask(true)
  }

  /** Passes on that the mesh has ended the sign-in of a token. Never rejects. */
  async signedOut(token: string | undefined): Promise<void> {
    if (token) await this.renewing?.signedOut(token)
  }

  private get renewing(): RenewingSource | undefined {
    return typeof this.source === 'function' && 'signedOut' in this.source ? (this.source as RenewingSource) : undefined
  }

  private ask(renew: boolean, refused?: string): Promise<string | undefined> {
    const { source, renewing } = this
    const asked = (async () => (typeof source === 'function' ? inTime(renewing ? renewing(renew, refused) : source(renew)) : source))().catch((err: unknown) => {
      if (this.current === asked) this.current = undefined
      throw err instanceof ApiError ? err : new ApiError('unreachable', `the app could not get a token: ${err instanceof Error ? err.message : String(err)}`)
    })
    return (this.current = asked)
  }
}

function inTime<T>(answer: T | Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no answer within ${deadlineMs / 1000} s`)), deadlineMs)
    void Promise.resolve(answer).then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
