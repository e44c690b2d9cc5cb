import { useCallback, useEffect, useRef, useState } from 'react'
import { FetchError } from './answer'

const retryMs = 2000
const slowestMs = 15_000

/** Asks the node. It returns the value, and after how long to ask again; without againMs the value is final. */
export type Load<T> = (signal: AbortSignal, previous?: T) => Promise<{ value: T; againMs?: number }>

export interface Polled<T> {
  /** The last value, which may be of an earlier load. */
  value?: T
  /** Whether value is of the present load. */
  current: boolean
  problem?: FetchError
}

export interface Reloadable<T> extends Polled<T> {
  /** Calls load at once. */
  reload(): void
}

/** Calls load whenever it changes or asks for it. It slows down while the node does not answer, and pauses while the page is hidden. */
export function usePoll<T>(load: Load<T>): Reloadable<T> {
  const [state, setState] = useState<{ value?: T; of?: Load<T>; problem?: FetchError }>({})
  const [round, setRound] = useState(0)
  const reload = useCallback(() => setRound((n) => n + 1), [])
  const previous = useRef<T>(undefined)
  useEffect(() => {
    const replaced = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    let busy = false
    let pause: number | undefined = retryMs // It is undefined once there is nothing more to ask.
    const update = async () => {
      clearTimeout(timer)
      if (document.hidden || busy || pause === undefined) return
      busy = true
      try {
        const { value, againMs } = await load(replaced.signal, previous.current)
        if (replaced.signal.aborted) return
        pause = againMs
        previous.current = value
        setState({ value, of: load })
      } catch (err) {
        if (replaced.signal.aborted) return
        const problem = err instanceof FetchError ? err : new FetchError('silent', String(err))
        pause = problem.kind === 'token' ? undefined : Math.min((pause ?? retryMs) * 1.5, slowestMs)
        // Without a valid token the page must not keep showing what it has.
        if (problem.kind === 'token') previous.current = undefined
        setState((s) => (problem.kind === 'token' ? { problem } : { ...s, problem }))
      } finally {
        busy = false
      }
      if (pause !== undefined) timer = setTimeout(() => void update(), pause)
    }
    const onVisibility = () => void update()
    document.addEventListener('visibilitychange', onVisibility)
    void update()
    return () => {
      replaced.abort()
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', onVisibility)
    }
  }, [load, round])
  return { value: state.value, current: state.of === load, problem: state.problem, reload }
}
