// GET /v1/sessions and the routes below it. The types have those fields of internal/session/report that the console uses.
import { fetchJSON } from '../answer'

export interface Stay {
  node: string
  region: string
  began: string
  until: string
  node_failed?: boolean
}

/** Counts of stays. An absent one is 0. */
export type Failures = Partial<Record<'refused' | 'never_connected' | 'limited' | 'node_failed', number>>

export interface Summary {
  session: string
  room: string
  identity: string
  name?: string
  user?: string
  call?: string
  kind: string
  client: { sdk?: string; version?: string; os?: string; browser?: string; network?: string }
  began: string
  until: string
  /** Absent while the session goes on, and if its node has failed. */
  reason?: string
  stays: Stay[]
  damaged?: boolean
  failures?: Failures
  bad?: boolean
  /** 0 if nothing was measured. */
  mos: number
  bad_share: number
}

export interface SessionEvent {
  at: string
  kind: string
  detail?: string
  lasted_ms?: number
}

export interface Direction {
  loss: number
  jitter_ms: number
  kbps: number
  layer: number
  wanted: number
  fps: number
  frozen_ms: number
}

/** A connection during the span that ends at `at`. */
export interface Sample {
  at: string
  span_ms: number
  rtt_ms: number
  up: Direction
  down: Direction
  path?: { from: string; via?: string; rtt_ms: number; loss: number; unrepaired: number; frozen_ms: number }
  node: { cpu: number; stall_ms: number }
  mos: number
}

export interface Verdict {
  from: string
  to: string
  cause: string
  text: string
  /** The session with which the cause lies. It is absent for a link or a node. */
  session?: string
  affected: string[]
}

export interface Participant extends Summary {
  events: SessionEvent[]
}

interface Covered {
  from: string
  to: string
  incomplete: boolean
  hint?: string
  verdicts: Verdict[]
}

export interface Report extends Covered {
  room: string
  sessions: Participant[]
  not_stored?: string
}

export interface Detail extends Covered {
  /** Absent for the default project. */
  project?: string
  session: Participant & { samples: Sample[] }
}

export interface List {
  sessions: Summary[]
  next?: string
  /** Why the project's new sessions are not stored. */
  not_stored?: string
}

export interface Figures extends Failures {
  sessions: number
  minutes: number
  mos: number
  bad_share: number
}

export interface Row {
  name: string
  now: Figures
  before: Figures
  worse: boolean
}

export interface Overview {
  total: Row
  /** Only in the sum of several, and only those with sessions. */
  projects?: Row[]
  regions: Row[]
  networks: Row[]
  sdks: Row[]
  versions: Row[]
}

/** Gets a route below /v1/sessions. It leaves out empty parameters, lets `project` replace the chosen one, and throws as fetchJSON does. */
export type Ask = <T>(path: string, params: Record<string, string | undefined>) => Promise<T>

/** A node gives up after ten seconds, and says why. */
const patienceMs = 15_000

export function asker(token: string, signal: AbortSignal, fetcher: typeof fetch = fetch, project?: string): Ask {
  return (path, params) => {
    const query = new URLSearchParams(Object.entries({ project, ...params }).flatMap(([key, value]) => (value ? [[key, value]] : [])))
    return fetchJSON(`v1/sessions${path}?${query}`, token, signal, fetcher, patienceMs)
  }
}
