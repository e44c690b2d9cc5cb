// Connects a Room of livekit-client to the nearest edge of a Meridian mesh, and moves it when that edge fails.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Room, RoomConnectOptions } from 'livekit-client'
import { type Edge, type EdgeList, firstReady, listIn, listRequest, ownUrl, request } from './edges.js'
import { MeshError } from './errors.js'
import { byFigures, measure } from './probe.js'
import { keepConnected, type WatchOptions } from './watch.js'

export interface ConnectOptions extends RoomConnectOptions, Omit<WatchOptions, 'network'> {
  /** With false, the helper follows the mesh's order, and neither measures nor stores anything. Default: true. */
  probe?: boolean
}

/**
 * Takes the place of room.connect(url, token). urls are of any nodes, or of the mesh's name; each is asked if those before it do not answer.
 * Returns the edge. Throws MeshError, or what room.connect throws.
 */
export async function connect(room: Room, urls: string | string[], token: string, options: ConnectOptions = {}): Promise<Edge> {
  const { region, onMove, probe, ...sdkOptions } = options
  const [path, init] = listRequest(token, region)
  const list = await ask(urls, path, init)
  if (probe === false) list.network = ''
  const answered = await measure(list)
  const edges = byFigures(list)
  const edge = answered.has(edges[0]!.url) ? edges[0] : await firstReady(edges)
  if (!edge) throw new MeshError(`no edge answers: ${edges.map((e) => e.url).join(', ')}`)
  // The mesh does not move a client that says so to a nearer edge.
  const url = ownUrl(edge) + (region ? '?meridian_stay=1' : '')
  await room.connect(url, token, sdkOptions).catch(async (err: { status?: number }) => {
    // The edge has refused. Unlike the list, this route checks the token, and names the way out.
    if (err?.status) await ask(urls, '/v1/edge', { ...init, method: 'POST' })
    throw err
  })
  keepConnected(room, edge, list.edges, { onMove, region, network: list.network })
  return edge
}

/** Measures ahead of a call, so that connect need not wait. Returns the edges, best first. With a token, its room counts. Throws MeshError. */
export async function probeEdges(urls: string | string[], token?: string): Promise<Edge[]> {
  const list = await ask(urls, ...listRequest(token))
  await measure(list)
  return byFigures(list)
}

async function ask(urls: string | string[], path: string, init?: RequestInit): Promise<EdgeList> {
  let problem = new MeshError('no URL is given')
  for (const url of [urls].flat()) {
    const res = await request(url, path, init).catch(() => undefined)
    const answer = (await res?.json().catch(() => undefined)) as { error?: string; hint?: string } | undefined
    const list = listIn(answer)
    if (list.edges[0]) return list
    if (res || !problem.status) problem = new MeshError(answer?.error ? `${answer.error}: ${answer.hint}` : `${url} does not answer as a node of a mesh`, res?.status)
    if ([401, 403].includes(problem.status)) break // other nodes would say the same
  }
  throw problem
}
