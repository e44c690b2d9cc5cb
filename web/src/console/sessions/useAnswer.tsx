// How the views of sessions ask the node, and what they show while there is no answer.
import { createContext, useCallback, useContext, type ComponentProps } from 'react'
import { Pending as AnyPending, useGated } from '../gate'
import type { Polled } from '../usePoll'
import { asker, type Ask } from './answers'

/** The project whose sessions are shown, if it is not that of the token. */
export const OfProject = createContext<string | undefined>(undefined)

/** Is useGated for the routes of sessions. */
export function useAnswer<T>(load: (ask: Ask) => Promise<T>, changes?: (value: T) => boolean): Polled<T> {
  const project = useContext(OfProject)
  return useGated(useCallback((token: string, signal: AbortSignal) => load(asker(token, signal, fetch, project)), [load, project]), changes)
}

const titles = { 409: 'Timelines are off.', 429: 'The node is busy with other reports.', 503: 'The database is unavailable.' }

export function Pending(props: ComponentProps<typeof AnyPending>) {
  return <AnyPending titles={titles} {...props} />
}
