// How views ask the node with the admin token, and what they show while there is no answer.
import { createContext, useCallback, useContext, type ReactNode } from 'react'
import { sentence } from '../edges'
import { AlertIcon } from '../ui/icons'
import { FetchError } from './answer'
import { visible } from './format'
import { usePoll, type Load, type Polled, type Reloadable } from './usePoll'

/** The admin token, which is empty if none was given. Each attempt is a new object, so that the same token can be tried again. */
export interface Access {
  token: string
  /** Keeps the token for this tab, because the node has accepted it. */
  keep(): void
  /** Asks for another token, because the node has not accepted this one. */
  refused(message: string): void
  /** Goes on with the token that has replaced this one. */
  replace(token: string): void
  lock(): void
}

export const Gate = createContext<Access | undefined>(undefined)

export const useAccess = () => useContext(Gate)!

const refreshMs = 10_000

/** Calls load whenever it changes, and every ten seconds while changes says so of its value. Neither function may be made anew in each render. */
export function useGated<T>(load: (token: string, signal: AbortSignal) => Promise<T>, changes?: (value: T) => boolean): Reloadable<T> {
  const access = useAccess()
  return usePoll(useCallback<Load<T>>(async (signal) => {
    try {
      const value = await load(access.token, signal)
      if (!signal.aborted) access.keep()
      return { value, againMs: changes?.(value) ? refreshMs : undefined }
    } catch (err) {
      if (!signal.aborted && err instanceof FetchError && err.kind === 'token') access.refused(err.message)
      throw err
    }
  }, [access, load, changes]))
}

const usualTitles: Record<number, string> = {
  400: 'The request is invalid.',
  403: 'Permission denied.',
  404: 'Nothing was found.',
  409: 'This is not possible now.',
  429: 'The node is busy.',
}

/** Says why an answer is missing or old. titles say what a status means for this request. */
export function Pending({ answer: { problem, current }, waiting, titles }: { answer: Polled<unknown>; waiting: string; titles?: Record<number, string> }) {
  if (!problem || problem.kind === 'token') return current ? null : <p className="console-pending" role="status"><span className="spinner" />{waiting}</p>
  const passes = ![400, 403, 404, 409].includes(problem.status)
  return (
    <Problem title={titles?.[problem.status] ?? usualTitles[problem.status] ?? 'The node is not responding.'}>
      {`${sentence(problem.message)}${current ? ' The page shows the last response.' : ''}${passes ? ' The page retries automatically.' : ''}`}
    </Problem>
  )
}

export function Problem({ title, children }: { title: string; children: string }) {
  return (
    <div className="problem" role="alert">
      <AlertIcon />
      <div><strong>{title}</strong> {visible(children)}</div>
    </div>
  )
}

export function Incomplete({ hint, children }: { hint?: string; children?: ReactNode }) {
  return (
    <div className="problem mild" role="note">
      <AlertIcon />
      <div><strong>This is incomplete.</strong> {sentence(hint ?? '')}</div>
      {children}
    </div>
  )
}
