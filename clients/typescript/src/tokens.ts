// The user's token. It is renewed when a node refuses it, and never by this device's clock, which may be wrong.
import { ApiError } from './errors.js'

/**
 * A user's token, or a function that gets one. renew says that the mesh has refused the last one. The function returns undefined if the user is
 * signed out, and throws if it cannot tell now.
 */
export type TokenSource = string | ((renew: boolean) => string | undefined | Promise<string | undefined>)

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
    return this.current ?? this.ask(false)
  }

  /** Returns a token in place of one that was refused. All who find the same token refused share one renewal. Throws ApiError. */
  async renew(refused: string | undefined): Promise<string | undefined> {
    const asked = this.current
    if ((await asked) !== refused && asked) return asked
    return this.current && this.current !== asked ? this.current : this.ask(true)
  }

  private ask(renew: boolean): Promise<string | undefined> {
    const { source } = this
    const asked = (async () => (typeof source === 'function' ? inTime(source(renew)) : source))().catch((err: unknown) => {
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
