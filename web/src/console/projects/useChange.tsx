// A request that the user starts, and why it has failed.
import { useRef, useState } from 'react'
import { sentence } from '../../edges'
import { FetchError, fetchJSON, type Sending } from '../answer'
import { Problem, useAccess } from '../gate'

export type Send = <T>(path: string, sending: Sending) => Promise<T>

/** A node gives up sooner, and says why. */
export const patienceMs = 30_000

/** failed is the title of a failure. run does nothing while an earlier one is under way, so that a second click makes no second key. */
export function useChange(failed: string) {
  const access = useAccess()
  const running = useRef(false)
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState<unknown>()
  const run = (steps: (send: Send) => Promise<void>) => {
    if (running.current) return
    running.current = true
    setBusy(true)
    setError(undefined)
    void steps((path, sending) => fetchJSON(path, access.token, undefined, fetch, patienceMs, sending))
      .catch((err: unknown) => (err instanceof FetchError && err.kind === 'token' ? access.refused(err.message) : setError(err)))
      .finally(() => setBusy((running.current = false)))
  }
  const title = error instanceof FetchError && error.status === 0 ? 'The node did not respond. The change may or may not have been applied.' : failed
  return { run, busy, problem: error instanceof Error && <Problem title={title}>{sentence(error.message)}</Problem> }
}
