// GET /v1/edges?explain=1: which edge a client gets, and why. The types have those fields of node/api/edges.go and explain.go that the console uses.
import { fetchJSON, FetchError } from './answer'
import { count, ms, percent } from './format'

export interface Learned {
  rtt_ms: number
  spread_ms: number
  loss: number
  calls: number
  trusted: boolean
  of_provider: boolean
}

export interface ScoredEdge {
  node: string
  distance_km?: number
  load: number
  draining: boolean
  score: { total_ms: number; path_ms: number; room_ms: number; load_ms: number; learned?: Learned }
}

export interface Explanation {
  client: { known: boolean; country?: string; city?: string; latitude: number; longitude: number }
  edges: ScoredEdge[]
  attribution?: string
  why: { reason: string; text: string; network?: string; client_ip_ignored?: boolean }
}

/** Throws FetchError, or signal's reason. The error is of the kind 'token' if the node has answered for the browser's own address. */
export async function fetchExplanation(token: string, address: string, room: string, signal?: AbortSignal, fetcher: typeof fetch = fetch, project?: string): Promise<Explanation> {
  const query = new URLSearchParams({ explain: '1', client_ip: address, ...(room ? { room, ...(project && { project }) } : {}) })
  const answer = await fetchJSON<Explanation>(`v1/edges?${query}`, token, signal, fetcher)
  if (answer.edges.length === 0) throw new FetchError('silent', 'no edge is healthy, so the client gets none')
  if (answer.why.client_ip_ignored) {
    throw new FetchError('token', token ? 'the node has ignored the address, because this is not its admin token' : 'the node answers for another address only with its admin token')
  }
  return answer
}

export function learnedText(l?: Learned): string {
  if (!l) return 'Nothing'
  const calls = count(Math.max(1, Math.round(l.calls)), 'call')
  const figures = `${ms(l.rtt_ms)}${l.spread_ms >= 1 ? ` ± ${Math.round(l.spread_ms)}` : ''}${l.loss > 0 ? `, ${percent(l.loss)} loss` : ''}`
  return `${figures} from ${calls}${l.of_provider ? ' of its provider' : ''}${l.trusted ? '' : ', too few to override GeoIP'}`
}
