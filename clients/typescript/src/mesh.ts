// The way to a mesh: which node is asked, and which one next when that fails.
import { type Edge, type EdgeList, firstReady, listIn, listRequest, ownUrl, request, urlOf } from './edges.js'
import { ApiError, hasCode } from './errors.js'
import { byFigures, measure } from './probe.js'
import { randomId, type Slot } from './storage.js'
import type { Tokens } from './tokens.js'
import type { Refusal } from './types.js'

/** What an SDK needs for the room of a call: room.connect(url, token). edges are those to move to, best first. */
export interface Connection extends EdgeList {
  url: string
  token: string
}

export interface Request {
  query?: Record<string, string | number | boolean | undefined>
  body?: object
  /** The request would take effect twice if it were repeated at another node, so it gets an Idempotency-Key: this one, or a new one. */
  once?: boolean | string
  /** An image in place of a body. */
  upload?: Blob | Uint8Array<ArrayBuffer>
  /** The answer is an image, which is returned as a Blob. */
  image?: boolean
  /** The route takes no token. */
  open?: boolean
  /** A token in place of the user's. */
  token?: string
}

/** The nodes that some URLs have led to. Those of other URLs may belong to another mesh, and must get no token. */
export interface KnownNodes {
  urls: string
  nodes: string[]
}

/** A node needs up to six seconds to find the successor of a node that has failed. */
const timeoutMs = 8000
/** As long as a node waits for a photo. */
const uploadMs = 60_000
/** A request that another node is still executing is repeated so often. Giving up at once would leave its call ringing without a caller. */
const maxRepeats = 8
const repeatMs = 500
/** Browsers let a request outlive its page only if the body is small. */
const maxKeepaliveBytes = 8000

const baseOf = (url: string) => urlOf(url, '')

/** Returns the edge that the URL of a connection names. */
export const edgeOf = ({ url, edges }: Connection): Edge => edges.find((e) => e.url === url) ?? { url }

export const queryOf = (query: Request['query'] = {}): string =>
  Object.entries(query).filter(([, value]) => value !== undefined).map(([name, value], n) => `${n ? '&' : '?'}${name}=${encodeURIComponent(value!)}`).join('')

export class Mesh {
  /** The URL of the node that is asked now, without a slash at its end. */
  base: string
  private readonly seeds: string[]
  private list: EdgeList = { edges: [] }
  /** The nodes of the last run, until one has given the present list. */
  private former: string[] = []
  private recalled?: Promise<void>

  constructor(urls: string | string[], readonly tokens: Tokens, readonly region?: string, private readonly known?: Slot<KnownNodes>) {
    this.seeds = [urls].flat().map(baseOf)
    const wrong = this.seeds[0] === undefined ? '' : this.seeds.find((url) => !/^https?:\/\/[^/]/.test(url))
    if (wrong !== undefined) throw new TypeError(`"${wrong}" is not the URL of a node: write it as https://call.example.org`)
    this.base = this.seeds[0]!
  }

  /** The edges that take clients, best first. */
  get edges(): Edge[] {
    const edges = byFigures(this.list).filter((e) => !e.draining)
    return [...edges.filter((e) => e.region === this.region), ...edges.filter((e) => e.region !== this.region)]
  }

  /** Gets the list of edges, measures them, and turns to the best. It waits for measurements only in a network that is new. Never rejects. */
  async locate(): Promise<void> {
    if (await this.refresh()) this.base = this.bases()[0]!
  }

  /** Is locate without leaving the present node. Reports whether a node has answered. */
  async refresh(): Promise<boolean> {
    const list = listIn(await this.request('GET', '/v1/edges', { open: true }).catch(() => undefined))
    if (!list.edges[0]) return false
    const next = this.region ? { edges: list.edges } : list
    await measure(next)
    this.list = next
    this.former = []
    void this.known?.write({ urls: this.seeds.join(' '), nodes: this.bases() })
    return true
  }

  /** Turns to the best node that answers. A suspect comes last. Never rejects. */
  async failOver(suspect?: string): Promise<void> {
    const bases = this.bases()
    const after = suspect === undefined ? 0 : bases.indexOf(suspect) + 1
    const order = [...bases.slice(after), ...bases.slice(0, after)]
    this.base = (order[1] && (await firstReady(order.map((url) => ({ url }))))?.url) || order[0]!
  }

  /**
   * Returns the connection to a call's room, whose edge the mesh has chosen. Only if this device has measured another region to be the best does
   * it spend a request on the list for that room.
   */
  async connection(url: string, token: string): Promise<Connection> {
    const { edges } = this
    const disagrees = edges[0]?.rtt_ms !== undefined && edges[0].region !== edges.find((e) => e.url === url)?.region
    const list = disagrees ? await request(this.base, ...listRequest(token)).then((res) => res.json()).then(listIn, listIn) : undefined
    const [best, ...others] = list ? byFigures(list) : []
    return best ? { url: best.url, token, edges: [best, ...others], network: list!.network } : { url, token, edges }
  }

  /** Sends a request, to one node after the other until one decides it, and returns its JSON. A refused token is renewed once. Throws ApiError. */
  async request<T>(method: string, path: string, { query, body, once, upload, image, open, token: given }: Request = {}): Promise<T> {
    const text = body && JSON.stringify(body)
    const headers = { ...(text && { 'Content-Type': 'application/json' }), ...(once && { 'Idempotency-Key': once === true ? randomId() : once }) }
    const keepalive = method !== 'GET' && !upload && (text?.length ?? 0) < maxKeepaliveBytes // lets a call be left while its page closes
    const send = (token?: string) =>
      this.send<T>(path + queryOf(query), { method, body: upload ?? text, keepalive, headers: { ...headers, ...(token && { Authorization: `Bearer ${token}` }) } }, image)
    const sendAsUser = (token?: string) => send(token).catch((err: ApiError) => {
      if (err.code === 'signed_out') void this.tokens.signedOut(token)
      throw err
    })
    await (this.recalled ??= this.recall())
    if (open || given) return send(given)
    const token = await this.tokens.get()
    return sendAsUser(token).catch(async (err: ApiError) => {
      const next = err.status === 401 ? await this.tokens.renew(token) : undefined
      if (!next || next === token) throw err
      return sendAsUser(next)
    })
  }

  private async send<T>(path: string, init: RequestInit, image?: boolean): Promise<T> {
    let problem = new ApiError('unreachable', 'no node answers', 'check the connection')
    const first = this.base
    for (const base of new Set([first, ...this.bases()])) {
      let answer = await exchange(base + path, init, image)
      for (let n = 0; n < maxRepeats && hasCode(answer, 'in_progress'); n++) {
        await new Promise((resolve) => setTimeout(resolve, repeatMs))
        answer = await exchange(base + path, init, image)
      }
      if (answer && !(answer instanceof ApiError && answer.code === 'unavailable')) {
        if (this.base === first) this.base = base // unless a better node was found meanwhile
        if (answer instanceof ApiError) throw answer
        return answer.body as T
      }
      problem = answer ?? problem
    }
    throw problem
  }

  private async recall(): Promise<void> {
    const kept = await this.known?.read()
    if (kept?.urls === this.seeds.join(' ') && Array.isArray(kept.nodes)) this.former = kept.nodes.filter((url) => typeof url === 'string')
  }

  private bases(): string[] {
    return [...new Set([...this.edges.map((e) => baseOf(ownUrl(e))), ...this.seeds, ...this.former])]
  }
}

/** Returns a node's answer or refusal, or undefined if there is none. The page of a proxy or of a hotel's network is none. */
async function exchange(url: string, init: RequestInit, image?: boolean): Promise<{ body?: unknown } | ApiError | undefined> {
  const abort = new AbortController()
  const timer = setTimeout(() => abort.abort(), typeof init.body === 'object' ? uploadMs : timeoutMs)
  try {
    const res = await fetch(url, { ...init, signal: abort.signal })
    if (res.status === 204) return {}
    if (res.ok && image) return res.headers.get('Content-Type')?.startsWith('image/') ? { body: await res.blob() } : undefined
    const body: unknown = await res.json()
    if (res.ok) return { body }
    const { code, error, hint } = body as Partial<Refusal>
    return code && error ? new ApiError(code, error, hint, res.status) : undefined
  } catch {
    return undefined
  } finally {
    clearTimeout(timer)
  }
}
