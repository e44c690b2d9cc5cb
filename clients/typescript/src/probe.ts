// Measures the edges that the mesh has marked, and orders a list by the results. All times are in milliseconds.
import { type Edge, type EdgeList, isReady, ownUrl, patienceMs, urlOf } from './edges.js'
import { ageOf, recall, remember } from './memory.js'
import { clock } from './silence.js'

/** A client goes at most this far out of its way for a room, or to avoid load. It is roomReach of package geo. */
const reachMs = 40
/** Edges that differ by less keep the mesh's order. */
const tieMs = 10
/** The first answer of an edge takes a round trip each for TCP, TLS and the request, and this time for the name and the processors. */
const setupMs = 50
/** After the best edge has answered, the choice waits at most one round trip to it and this time. */
const waitMs = 50
/** Older figures are still used, but measured again in the background. */
const freshMs = 60_000
/** That begins so much later, to take nothing from the join. */
const afterJoinMs = 3000

/**
 * Returns the round trip to the node at a URL without the handshakes, at least 1, or undefined if the node accepts no clients. It asks twice. early
 * gets the best figure so far as soon as there is one, with the time of the first answer.
 */
export async function roundTrip(url: string, early?: (rtt: number, answeredAt: number) => void): Promise<number | undefined> {
  let best: number | undefined
  let answeredAt = 0
  let observer: PerformanceObserver | undefined
  const note = (rtt: number) => {
    best = Math.round(Math.min(best ?? rtt, rtt)) || 1
    if (answeredAt) early?.(best, answeredAt)
  }
  // Resource Timing has a figure for the first request. Without it, or without Timing-Allow-Origin, only the second one counts, whose connection is open.
  try {
    observer = new PerformanceObserver((list) => {
      for (const e of list.getEntriesByName(urlOf(url, '/readyz')) as PerformanceResourceTiming[]) if (e.requestStart) note(e.responseStart - e.requestStart)
    })
    observer.observe({ type: 'resource' })
  } catch {
    // This platform has no Resource Timing.
  }
  if (await isReady(url)) {
    answeredAt = clock()
    if (best) note(best)
    if (await isReady(url)) note(clock() - answeredAt)
  }
  observer?.disconnect()
  return answeredAt ? best : undefined
}

const extra = (e: Edge) => e.extra_ms ?? 0
const sum = (e: Edge) => e.rtt_ms! + extra(e)

/**
 * Orders a list by what is remembered of its network, and sets rtt_ms. The nodes of a region share the figure of its marked edge. Edges without a
 * figure follow in the mesh's order.
 */
export function byFigures<E extends Edge>({ edges, network }: EdgeList<E>): E[] {
  let left = edges.map((e) => ({ ...e, rtt_ms: network && e.probe ? recall(network, e.region)?.[2] : 0 })).filter((e) => e.rtt_ms)
  const first: E[] = []
  while (left[0]) {
    const near = left.filter((e) => left.every((o) => e.rtt_ms! <= o.rtt_ms! + reachMs))
    const { region, rtt_ms } = near.find((e) => !near.some((o) => sum(o) + tieMs <= sum(e)))!
    for (const e of edges) if (e.region === region && !e.draining && e.load !== 1) first.push({ ...e, rtt_ms })
    left = left.filter((e) => e.region !== region)
  }
  return [...first, ...edges.filter((e) => !first.some((f) => f.url === e.url))]
}

/** The times at which the edges with these URLs have first answered. */
type Answers = Map<string, number>

/** Measures edges at once. Resolves when none that has yet to answer can be the best, or when waiting for it would cost too much. */
function race(edges: Edge[], network: string, onFigure?: () => void): Promise<Answers> {
  const began = clock()
  const answeredAt = new Map<string, number>()
  let waiting = edges
  let timer: ReturnType<typeof setTimeout>
  return new Promise((decide) => {
    const review = (edge: Edge) => {
      waiting = waiting.filter((e) => e !== edge)
      const [best] = byFigures({ edges: edges.filter((e) => answeredAt.has(e.url)), network })
      // The next call does not wait for the silent ones either. If all are silent, the device is offline, which says nothing of its network.
      const finish = () => {
        for (const e of edges) if (best && !answeredAt.has(e.url) && !(waiting.includes(e) && recall(network, e.region))) remember(network, e.region!, 0)
        decide(answeredAt)
      }
      clearTimeout(timer)
      onFigure?.()
      if (!waiting[0]) return finish()
      if (!best) return
      const rtt = best.rtt_ms!
      // The mesh's first choice wins a tie, and gets as much time as firstReady gives it.
      const favourite = waiting[0] === edges[0]
      const slowestWinner = rtt + Math.min(reachMs, Math.max(-reachMs, ...waiting.map((e) => extra(best) - extra(e) + (favourite ? tieMs : 0))))
      const limit = answeredAt.get(best.url)! + Math.max(rtt + waitMs, favourite ? patienceMs : 0)
      timer = setTimeout(finish, Math.min(began + 3 * slowestWinner + setupMs, limit) - clock())
    }
    for (const edge of edges) {
      void roundTrip(ownUrl(edge), (rtt, at) => {
        answeredAt.set(edge.url, at)
        remember(network, edge.region!, rtt)
        review(edge)
      }).then((rtt) => rtt ?? review(edge))
    }
  })
}

/** The race that somebody waits for. A join that follows its lobby closely shares it. */
let running: Promise<Answers> | undefined

/**
 * Measures the marked edges of a list for byFigures. It waits only if the network or one of the regions is new, and returns who has answered. onFigure
 * is called after each result, also a later one. Never rejects.
 */
export async function measure({ edges, network }: EdgeList, onFigure?: () => void): Promise<Answers> {
  const probed = edges.filter((e) => network && e.probe)
  const isNew = () => probed.some((e) => !recall(network, e.region))
  if (isNew()) await running
  if (isNew()) return (running = race(probed, network!, onFigure))
  if (probed.some((e) => ageOf(recall(network, e.region)!) > freshMs)) setTimeout(race, afterJoinMs, probed, network, onFigure)
  return new Map()
}
