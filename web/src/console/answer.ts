// GET /v1/mesh: the state of every node, reported by the node itself. The types have those fields of node/api/mesh.go that the console uses.
import { latestToken } from './renewal'

export interface NodeStatus {
  id: string
  region: string
  zone?: string
  url: string
  version: string
  latitude: number
  longitude: number
  state: string
  draining: boolean
  cpu: number
  egress_bits_per_second: number
  participants: number
  capacity: number
}

export interface Flow {
  room: string
  source: string
  direction: 'send' | 'receive'
  kind: 'audio' | 'video'
  origin?: string
  /** Empty on a standby flow. */
  encodings?: string[]
}

export interface LinkView {
  peer: string
  state: string
  rtt_ms: number
  loss: number
  residual_loss: number
  lanes: number
  send_bits_per_second: number
  receive_bits_per_second: number
  rate_state: string
  estimate_bits_per_second?: number
  queue_ms: number
  withheld_flows: number
  flows: Flow[]
  flow_count: number
}

export interface RoomHere {
  name: string
  /** Absent for the default project. */
  project?: string
  owner: string
  epoch: number
  created_at: string
  participants: number
  /** Those of the participants that are recorders, agents or hidden. */
  helpers?: number
  flows_out: number
}

export interface Source {
  id: string
  kind: 'audio' | 'video'
  type: string
  muted: boolean
}

export interface Participant {
  id: string
  identity: string
  name?: string
  /** Absent for a person whom the others see. */
  role?: string
  node: string
  region: string
  state: string
  sources: Source[] | null
  reception?: { estimate_bps?: number; used_bps?: number; wish_bps?: number; queue_ms: number; loss: number; state: string }
}

export interface Origin {
  known: boolean
  country?: string
  city?: string
  by_rule?: boolean
  rule?: string
  latitude: number
  longitude: number
  clients: number
  /** Those of the clients whose round trip is known. */
  measured: number
  rtt_ms?: number
  distance_km?: number
}

export interface Origins {
  places: Origin[] | null
  clients_left_out?: number
  attribution?: string
}

export interface NodeView {
  version: string
  uptime_seconds: number
  /** Problems that an operator should fix although the node still works. */
  warnings?: string[]
  links: LinkView[]
  rooms: RoomHere[]
  rooms_left_out?: number
  origins?: Origins
  room?: { participants: Participant[]; participants_left_out?: number; watchers: Record<string, number> }
}

export interface Answer {
  node: string
  time: string
  ownership: { leader: string; term: number; voters: string[] }
  nodes: NodeStatus[]
  views: { node: string; problem?: string; view?: NodeView }[]
  /** The nodes that have left the mesh, and are expected back. They are not among nodes. */
  missing?: MissingNode[]
  /** How many more voters can fail without the loss of the quorum. Release 0.4 does not say. */
  failure_tolerance?: number
  single_points_of_failure?: { node: string; holds: string }[]
}

export interface MissingNode {
  node: string
  last_seen?: string
  /** Without a region its place is not known. */
  region?: string
  latitude: number
  longitude: number
}

/** The token is missing or wrong, or the node did not answer. status is that of its refusal, or 0. */
export class FetchError extends Error {
  constructor(
    readonly kind: 'token' | 'silent',
    message: string,
    readonly status = 0,
  ) {
    super(message)
    this.name = 'FetchError'
  }
}

const timeoutMs = 8000

/** The answer lists the rooms of all projects, and has the details of room. */
export function fetchMesh(token: string, { room, project }: { room?: string; project?: string }, signal?: AbortSignal, fetcher: typeof fetch = fetch): Promise<Answer> {
  return fetchJSON(`v1/mesh${room ? `?${new URLSearchParams({ room, ...(project && { project }) })}` : ''}`, token, signal, fetcher)
}

/** What a request has besides a GET of JSON. */
export interface Sending {
  method?: 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  body?: object
  /** The answer is returned as a FileAnswer. */
  asFile?: boolean
}

export interface FileAnswer {
  content: Blob
  headers: Headers
}

/** Asks the node that served the page. The token is in a header, never in the URL. Throws FetchError, or signal's reason. */
export async function fetchJSON<T>(path: string, token: string, signal: AbortSignal | undefined, fetcher: typeof fetch, patienceMs = timeoutMs, { method, body, asFile }: Sending = {}): Promise<T> {
  if (/[^\x21-\x7e]/.test(token)) throw new FetchError('token', 'An admin token has only ASCII characters, and no spaces.')
  token = await latestToken(token)
  let res: Response
  try {
    res = await fetcher(path, {
      method,
      body: body && JSON.stringify(body),
      headers: { ...(token && { Authorization: `Bearer ${token}` }), ...(body && { 'Content-Type': 'application/json' }) },
      cache: 'no-store',
      signal: signal ? AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]) : AbortSignal.timeout(patienceMs),
    })
    if (res.ok) return (res.status === 204 ? undefined : asFile ? { content: await res.blob(), headers: res.headers } : await res.json()) as T
  } catch (err) {
    signal?.throwIfAborted()
    throw new FetchError('silent', err instanceof Error ? err.message : String(err))
  }
  const { error, hint } = (await res.json().catch(() => ({}))) as { error?: string; hint?: string }
  throw new FetchError(res.status === 401 ? 'token' : 'silent', [error, hint].filter(Boolean).join(': ') || `the node returned status ${res.status}`, res.status)
}
