// Finds the edges of a mesh, and the best one that answers.

/** A node that clients connect to, as the mesh lists it. */
export interface Edge {
  /** For an SDK: ws://… or wss://…. It may lead through another node, and so outlives this one. */
  url: string
  /** Of this node alone: http://… or https://… */
  http?: string
  region?: string
  /** From 0 to 1, which is full. */
  load?: number
  draining?: boolean
  /** The mesh asks the client to measure this edge, and to add extra_ms for the room and the load. */
  probe?: boolean
  extra_ms?: number
  /** The round trip that this device has measured to the edge's region. */
  rtt_ms?: number
}

/** The edges for a client, best first. */
export interface EdgeList<E extends Edge = Edge> {
  edges: E[]
  /** The client's network as the mesh sees it, for which round trips are remembered. Without it nothing is measured. */
  network?: string
}

/** Edges that are asked at once. */
const atOnce = 3
const readyTimeoutMs = 2000
/** How long a better edge may take after another one has answered. */
export const patienceMs = 150

/** Returns the HTTP URL of a path at the node with a URL. */
export const urlOf = (url: string, path: string) => url.replace(/^ws/, 'http').replace(/\/*$/, path)

/** Returns the ws(s) URL of an edge alone: for measuring it, and for a room that keepConnected moves when it fails. */
export const ownUrl = ({ url, http }: Edge): string => (/^https?:/.test(http ?? '') ? `ws${http!.slice(4)}` : url)

/** Sends a request to the node at a URL. React Native has no AbortSignal.timeout. */
export const request = (url: string, path: string, init?: RequestInit, timeoutMs = 5000): Promise<Response> =>
  fetch(urlOf(url, path), { cache: 'no-store', signal: AbortSignal.timeout?.(timeoutMs) ?? signalAfter(timeoutMs), ...init })

const signalAfter = (ms: number): AbortSignal => {
  const abort = new AbortController()
  setTimeout(() => abort.abort(), ms)
  return abort.signal
}

/** Returns the path and the options of a request for the list. The token is in a header, because monitoring scripts report the URLs of requests. */
export const listRequest = (token?: string, region = ''): [string, RequestInit] =>
  [`/v1/edges?region=${encodeURIComponent(region)}`, token ? { headers: { Authorization: `Bearer ${token}` } } : {}]

/** Returns the list in an answer of /v1/edge or /v1/edges. */
export function listIn(answer: unknown): EdgeList {
  const { edges, client } = (answer ?? {}) as { edges?: unknown; client?: { network?: string } }
  return { edges: Array.isArray(edges) ? edges.filter((e: Partial<Edge> | null) => typeof e?.url === 'string') : [], network: client?.network }
}

/** Reports whether the node at a URL accepts clients. It reads the whole answer, which frees the connection. */
export const isReady = (url: string): Promise<boolean> =>
  request(url, '/readyz', {}, readyTimeoutMs).then((res) => res.text().then(() => res.ok)).catch(() => false)

/** Returns the first of the edges that accepts clients, or undefined. It asks three at a time, and does not wait long for a silent one. */
export async function firstReady(edges: Edge[]): Promise<Edge | undefined> {
  const all = edges.filter((e, i) => edges.findIndex((o) => o.url === e.url) === i)
  while (all[0]) {
    const best = await firstOf(all.splice(0, atOnce))
    if (best) return best
  }
}

function firstOf(edges: Edge[]): Promise<Edge | undefined> {
  return new Promise((resolve) => {
    const ready: (boolean | undefined)[] = edges.map(() => undefined)
    const choose = () => resolve(edges[ready.indexOf(true)])
    edges.forEach(async (edge, i) => {
      ready[i] = await isReady(ownUrl(edge))
      const first = ready.findIndex((r) => r !== false)
      if (first < 0 || ready[first]) choose()
      else if (ready[i]) setTimeout(choose, patienceMs)
    })
  })
}
