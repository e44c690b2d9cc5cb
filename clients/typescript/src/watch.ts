// Keeps a connected room at an edge that works.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Room } from 'livekit-client'
import { type Edge, type EdgeList, firstReady, listIn, listRequest, ownUrl, request } from './edges.js'
import { byFigures } from './probe.js'
import { receivesMedia, redirect, resume, signallingOf, tokenOf } from './sdk.js'
import { clock, silence } from './silence.js'

export interface WatchOptions {
  /** Called when the room goes on at another edge. */
  onMove?(edge: Edge): void
  /** Edges of this region come first. Default: the nearest. */
  region?: string
  /** That of the list. With it, the edges are tried in the order of their measured round trips. */
  network?: string
}

const tickMs = 50
const refreshMs = 60_000
/** The shortest silence after a ping that makes the room resume: TCP repeats a lost packet after 200 ms at the earliest. */
const graceMs = 200
/** Further time for an edge that answers new connections: it may just have been busy. */
const sameEdgeMs = 300
/** A search that takes longer shows that the client's own network stalls. */
const stalledMs = 1000
/** After a stall, TCP may wait so long before it repeats a packet: it doubles its 200 ms each time. */
const backoffMs = 13_000
/** Seconds without a message after which the SDK resumes by itself, although the helper has seen no reason. A node waits 30. */
const stallTimeout = 27

/**
 * Watches a room that is connected to edge, until it disconnects. When the edge falls silent, fails or drains, the room resumes at the first
 * of edges that answers; when only the client's network has changed, at the same edge. The list is renewed every minute.
 * A stall of the client's network causes no resume.
 *
 * Returns false, and leaves reconnecting to the SDK, if the room is not connected or its SDK is not supported.
 */
export function keepConnected(room: Room, edge: Edge, edges: Edge[], { onMove, region, network }: WatchOptions = {}): boolean {
  const client = signallingOf(room)
  if (!client) return false
  const tick = silence()
  const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
  let list: EdgeList = { edges, network }
  const find = () => firstReady([edge, ...byFigures(list)])
  let latest: unknown // the SDK's timer at the last tick
  const timeout = client.pingTimeoutDuration!
  let stalledAt = -backoffMs
  let messageAt = 0
  let heardAt = 0
  let searching = false
  let found: Edge | undefined // by the search that made the room resume

  const restore = redirect(room, client, async () => {
    const next = found ?? (await find()) ?? edge
    found = undefined
    const { url } = edge
    edge = next
    if (next.url !== url) onMove?.(next)
    return ownUrl(next)
  })

  const search = async (silent: () => boolean) => {
    const began = clock()
    const [next] = await Promise.all([find(), sleep(graceMs)])
    const took = clock() - began
    if (next === edge && silent()) await sleep(took > stalledMs / 2 ? stalledMs : sameEdgeMs)
    if (!next || took > stalledMs) stalledAt = clock()
    // A full queue drops messages, and a resume would have to pass the same queue.
    if (next === edge && stalledAt < messageAt) stalledAt = messageAt
    if (!next || !silent()) return // if no edge answers, the client itself is cut off
    found = next
    await resume(room, client)
  }

  const signalled = () => room.state !== 'connected' || client.pingTimeout !== latest
  const heard = () => signalled() || receivesMedia(room)
  // Media can go on without signalling, when a proxy fails.
  const unsignalled = () => clock() > Math.max(stalledAt + backoffMs, messageAt + 1000 * timeout)

  const ticker = setInterval(() => {
    const now = clock()
    const [since, late, action] = tick(now, heard(), client.rtt)
    heardAt = since
    if (signalled()) messageAt = now
    if (now - heardAt > stalledMs / 2) stalledAt = now
    latest = client.pingTimeout
    // The SDK takes every silence for a failure, which is better than nothing while the timers of a hidden page are throttled.
    client.pingTimeoutDuration = late ? timeout : stallTimeout
    if (action === 'ping') client.sendPing().catch(() => undefined) // then the socket has closed, and the SDK resumes
    if ((action !== 'suspect' && !unsignalled()) || searching) return
    searching = true
    const silent = () => unsignalled() || (since === heardAt && !heard())
    // The pause limits the requests of a client that is cut off, and lets the SDK begin to resume.
    void search(silent).finally(() => setTimeout(() => (searching = false), sameEdgeMs))
  }, tickMs)

  const refresher = setInterval(async () => {
    const now = await request(ownUrl(edge), ...listRequest(tokenOf(room), region))
      .then((res) => res.json()).then(listIn, listIn)
    if (now.edges[0]) list = network ? now : { edges: now.edges }
  }, refreshMs)

  room.once('disconnected' as Parameters<Room['once']>[0], () => {
    clearInterval(ticker)
    clearInterval(refresher)
    restore()
  })
  return true
}
