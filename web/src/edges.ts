// Selection of an edge: the ranked list, the access token, and the order in which edges are tried.
import { byFigures, type Edge as Listed, type EdgeList, listIn, measure } from '@meridian/client'

export interface Edge extends Listed {
  node: string
  region: string
  http: string
  distance_km?: number
  expected_rtt_ms?: number
}

export type Edges = EdgeList<Edge>

export interface Grant extends Edges {
  server_url: string
  participant_token: string
}

export class EdgeError extends Error {
  constructor(
    readonly kind: 'unreachable' | 'refused' | 'no-edge',
    message: string,
    readonly status?: number,
  ) {
    super(message)
    this.name = 'EdgeError'
  }
}

type Fetch = typeof fetch

const timeoutMs = 5000

export interface ListRequest {
  clientIp?: string
  /** An access token, whose room then counts. */
  token?: string
  /** The node to ask, with a slash at its end. Default: the one that served the page. */
  base?: string
}

/** Returns the edges for this client in the mesh's order. Throws EdgeError. */
export async function listEdges({ clientIp, token, base = '' }: ListRequest = {}, fetcher: Fetch = fetch): Promise<Edges> {
  return listOf(await call(fetcher, `${base}v1/edges${query({ client_ip: clientIp })}`, { headers: token ? { Authorization: `Bearer ${token}` } : {} }), clientIp)
}

/** Begins to measure the edges for a join that follows, which also reports any failure. */
export function measureAhead(req: ListRequest): void {
  listEdges(req).then(measure, () => undefined)
}

/** Returns the grant with the edge that is best by measurement. It waits only in a network that is new to this browser. */
export async function fastest(grant: Grant): Promise<Grant> {
  await measure(grant)
  const [best] = byFigures(grant)
  return best && best.url !== grant.edges[0]?.url ? { ...grant, server_url: best.url } : grant
}

/** Reports whether the node gives tokens to anybody. Throws EdgeError. */
export async function hasOpenTokens(fetcher: Fetch = fetch): Promise<boolean> {
  return ((await call(fetcher, 'v1/edges', {})) as { open_tokens?: unknown } | null)?.open_tokens === true
}

export interface GrantRequest {
  room: string
  /** Undefined if the access token contains it. */
  name?: string
  identity: string
  region?: string
  clientIp?: string
  /** An access token from the link, for a mesh that does not issue tokens itself. */
  token?: string
}

/**
 * Requests an access token and an edge, from the node that served the page or, if it does not answer, from the known edges.
 * A rejection (4xx) is final. Throws EdgeError.
 */
export async function requestGrant(req: GrantRequest, known: Edge[] = [], fetcher: Fetch = fetch): Promise<Grant> {
  const where = query({ region: req.region, client_ip: req.clientIp })
  const init: RequestInit = {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', ...(req.token ? { Authorization: `Bearer ${req.token}` } : {}) },
    body: JSON.stringify({
      room_name: req.room,
      participant_name: req.name,
      participant_identity: req.identity,
    }),
  }
  const bases = ['', ...known.map((e) => e.http.replace(/\/*$/, '/')).filter((h) => /^https?:/.test(h))]
  let last: unknown
  for (const base of bases) {
    try {
      const body = await call(fetcher, `${base}v1/edge${where}`, init)
      const { server_url, participant_token } = body as Partial<Grant>
      if (typeof server_url !== 'string' || typeof participant_token !== 'string') {
        throw new EdgeError('no-edge', 'the answer names no edge')
      }
      return { server_url, participant_token, ...listOf(body, req.clientIp) }
    } catch (err) {
      last = err
      if (err instanceof EdgeError && err.kind === 'refused') throw err
    }
  }
  throw last
}

export type Candidate = Listed

/** Returns the edges in the order to try them: the chosen region, the granted edge, the others by measurement and rank; draining ones last. */
export function candidates(grant: Grant, region?: string): Candidate[] {
  const out: Candidate[] = []
  const bare = (url: string) => url.replace(/\/+$/, '')
  const add = (edge: Candidate) => {
    if (!out.some((c) => c.url === bare(edge.url))) out.push({ ...edge, url: bare(edge.url) })
  }
  const edges = byFigures(grant)
  const up = edges.filter((e) => !e.draining)
  up.filter((e) => e.region === region).forEach(add)
  add(edges.find((e) => bare(e.url) === bare(grant.server_url)) ?? { url: grant.server_url })
  up.forEach(add)
  edges.forEach(add)
  return out
}

/** Returns the first edge of each region, by rank. */
export function regions(edges: Edge[]): Edge[] {
  const seen = new Set<string>()
  return edges.filter((e) => !e.draining && !seen.has(e.region) && seen.add(e.region))
}

const places: Record<string, string> = { us: 'US', eu: 'Europe', ap: 'Asia Pacific', sa: 'South America', af: 'Africa', me: 'Middle East', ca: 'Canada', au: 'Australia', uk: 'UK' }

/** "eu-west" → "Europe West"; other names stay unchanged. */
export function regionLabel(region: string): string {
  const [head = '', ...rest] = region.split('-')
  const place = places[head]
  if (!place) return region
  return [place, ...rest.map((w) => w.charAt(0).toUpperCase() + w.slice(1))].join(' ')
}

/** Asks edges why they reject a connection, since browsers do not report why a WebSocket failed. Undefined if no edge rejects it. */
export async function fetchRefusal(urls: string[], token: string, fetcher: Fetch = fetch): Promise<EdgeError | undefined> {
  return (await Promise.all(urls.map((url) => refusalOf(url, token, fetcher)))).find((e) => e !== undefined)
}

async function refusalOf(url: string, token: string, fetcher: Fetch): Promise<EdgeError | undefined> {
  try {
    const base = url.replace(/^ws/, 'http').replace(/\/*$/, '')
    const res = await fetcher(`${base}/rtc/validate?protocol=16`, { headers: { Authorization: `Bearer ${token}` }, cache: 'no-store', signal: AbortSignal.timeout(timeoutMs) })
    return res.ok || res.status === 500 ? undefined : new EdgeError('refused', (await res.text()).slice(0, 300) || res.statusText, res.status)
  } catch {
    return undefined
  }
}

async function call(fetcher: Fetch, url: string, init: RequestInit): Promise<unknown> {
  let res: Response
  try {
    res = await fetcher(url, { ...init, cache: 'no-store', signal: AbortSignal.timeout(timeoutMs) })
  } catch (err) {
    throw new EdgeError('unreachable', err instanceof Error ? err.message : String(err))
  }
  if (!res.ok) {
    const kind = res.status === 503 ? 'no-edge' : res.status < 500 ? 'refused' : 'unreachable'
    throw new EdgeError(kind, (await reason(res)).slice(0, 300) || res.statusText, res.status)
  }
  try {
    return await res.json()
  } catch {
    throw new EdgeError('unreachable', 'the answer is not JSON')
  }
}

/** The error and the hint of an error body as sentences; other text unchanged. */
async function reason(res: Response): Promise<string> {
  const text = await res.text().catch(() => '')
  try {
    const { error, hint } = JSON.parse(text) as { error?: unknown; hint?: unknown }
    return [error, hint].filter((s): s is string => typeof s === 'string' && s !== '').map(sentence).join(' ')
  } catch {
    return text
  }
}

export function sentence(text: string): string {
  const t = text.trim()
  if (!t) return ''
  return t.charAt(0).toUpperCase() + t.slice(1) + (/[.!?]$/.test(t) ? '' : '.')
}

function query(params: Record<string, string | undefined>): string {
  const q = new URLSearchParams(Object.entries(params).filter((p): p is [string, string] => Boolean(p[1]))).toString()
  return q && `?${q}`
}

/** A list for a pretended address gets no network, because this device cannot measure from there. */
function listOf(body: unknown, clientIp?: string): Edges {
  const { edges, network } = listIn(body) as Edges
  return { edges: edges.filter((e) => typeof e.region === 'string').map((e) => ({ ...e, http: typeof e.http === 'string' ? e.http : '' })), network: clientIp ? undefined : network }
}
