import { EventEmitter } from 'node:events'
import type { Room } from 'livekit-client'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { ConnectOptions, Edge } from './index.js'

/** The round trips to the hosts. A host without one never answers. */
let rtts: Record<string, number | undefined>
let listed: Edge[]
let network: string | undefined
let refusal: string | undefined
let timingAllowed: boolean
let stored: Map<string, string>
let requests: string[]
let open: Set<string>
let helper: typeof import('./index.js')

const observers = new Set<(list: unknown) => void>()

class Observer {
  constructor(private readonly notify: (list: unknown) => void) {}
  observe = () => observers.add(this.notify)
  disconnect = () => observers.delete(this.notify)
}

/** The first request to a host takes two more round trips, for TCP and TLS. */
function answer(url: string, init?: RequestInit): Promise<Response> {
  const { host, pathname } = new URL(url)
  const rtt = rtts[host]
  requests.push(`${url} ${new Headers(init?.headers).get('Authorization') ?? ''}`.trim())
  if (rtt === undefined) return new Promise((_, reject) => setTimeout(reject, 2000, new TypeError('failed')))
  return new Promise((resolve) => setTimeout(() => {
    open.add(host)
    const entry = timingAllowed ? { requestStart: 1000, responseStart: 1000 + rtt } : { requestStart: 0, responseStart: 0 }
    for (const notify of observers) notify({ getEntriesByName: (name: string) => (name === url ? [entry] : []) })
    resolve(pathname === '/v1/edges' && refusal ? Response.json({ error: refusal, hint: 'wait' }, { status: 503 }) : Response.json({ edges: listed, client: { network } }))
  }, open.has(host) ? rtt : 3 * rtt))
}

const edge = (region: string, more: Partial<Edge> = {}): Edge => ({ url: `wss://${region}`, region, probe: true, ...more })
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

/** Opens the page anew, with the same storage and without connections. */
async function reload() {
  vi.resetModules()
  helper = await import('./index.js')
  open = new Set()
  requests = []
}

/** Joins by way of host a. Returns the edge, and how long the helper took to choose it. */
async function join(options?: ConnectOptions) {
  const began = performance.now()
  let [ms, opened] = [NaN, '']
  const client = { join() {}, reconnect: async (url: string) => url, sendPing() {}, pingTimeout: 1 }
  const room = Object.assign(new EventEmitter(), { engine: { client, token: 'renewed' }, connect: async (url: string) => void ([ms, opened] = [performance.now() - began, url]) })
  const joined = helper.connect(room as unknown as Room, 'wss://a', 'good', options)
  joined.catch(() => undefined)
  await pass(6000)
  return { ...(await joined), ms, opened, client }
}

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'] })
  stored = new Map()
  vi.stubGlobal('fetch', answer)
  vi.stubGlobal('PerformanceObserver', Observer)
  vi.stubGlobal('localStorage', { getItem: (k: string) => stored.get(k) ?? null, setItem: (k: string, v: string) => stored.set(k, v) })
  rtts = { a: 150, b: 30, c: 200 }
  listed = [edge('a'), edge('b'), edge('c')]
  ;[network, refusal, timingAllowed] = ['192.0.2.0/24', undefined, true]
  await reload()
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

describe.each(['with Resource Timing', 'without Timing-Allow-Origin', 'without an observer'])('probing %s', (how) => {
  beforeEach(() => {
    timingAllowed = how !== 'without Timing-Allow-Origin'
    if (how === 'without an observer') vi.stubGlobal('PerformanceObserver', undefined)
  })

  it.each<[typeof rtts, string]>([
    [{ a: 150, b: 30, c: 200 }, 'b'],
    [{ a: 60, b: 30 }, 'b'], // a answers first, because its connection is open
    [{ a: 200, b: 100 }, 'b'],
    [{ a: 100, b: 130, c: 250 }, 'a'],
    [{ a: 300 }, 'a'],
  ])('takes among %o the edge %s, for at most one round trip and 100 ms, and the next time for nothing', async (paths, best) => {
    rtts = paths
    const first = await join()
    expect(first).toMatchObject({ region: best, rtt_ms: rtts[best] })
    await reload()
    const second = await join()
    expect(second.region).toBe(best)
    await reload()
    listed = [edge(best)]
    const unprobed = await join({ probe: false })
    expect(first.ms - unprobed.ms).toBeLessThanOrEqual(rtts[best]! + 100)
    expect(second.ms).toBe(unprobed.ms)
  })
})

describe('the choice', () => {
  it.each<[string, typeof rtts, Record<string, number>, string]>([
    ['keeps the order of the mesh on a near tie', { a: 38, b: 30, c: 29 }, {}, 'a'],
    ['goes out of its way for the room', { a: 20, b: 30 }, { a: 80, b: -4 }, 'b'],
    ['goes no more than 40 ms out of its way', { a: 70, b: 25 }, { a: -4, b: 200 }, 'b'],
  ])('%s', async (_, paths, extras, want) => {
    rtts = paths
    listed = listed.map((e) => ({ ...e, extra_ms: extras[e.region!] }))
    expect((await join()).region).toBe(want)
    expect(requests[0]).toContain('/v1/edges?region= Bearer good')
  })

  it("waits for the mesh's first choice as long as it does without probing", async () => {
    rtts = { a: 20, b: 55 }
    listed = [edge('b', { extra_ms: -4 }), edge('a', { extra_ms: 80 })]
    expect((await join()).region).toBe('b')
  })

  it.each<[string, () => ConnectOptions | void]>([
    ['no edge is marked', () => void (listed = listed.map((e) => ({ ...e, probe: undefined })))],
    ['the node names no network', () => void (network = undefined)],
    ['the app says so', () => ({ probe: false })],
  ])('follows the mesh, and stores nothing, if %s', async (_, arrange) => {
    expect((await join(arrange() ?? {})).region).toBe('a')
    expect(stored.size).toBe(0)
  })

  it('never takes a remembered edge that the list lacks, or does not mark', async () => {
    await join()
    listed = [edge('c'), edge('a')]
    expect((await join()).region).toBe('a')
    listed = [edge('c', { probe: false }), edge('b', { probe: false })]
    rtts.c = 50
    expect((await join()).region).toBe('c')
  })

  it('asks for a region, and to stay there', async () => {
    listed = [edge('c', { probe: false })]
    expect((await join({ region: 'c' })).opened).toBe('wss://c?meridian_stay=1')
    expect(requests[0]).toMatch(/\?region=c /)
  })

  it('measures and joins an edge at its own address, and returns its shared URL', async () => {
    rtts = { a: 80, b: 20 }
    listed = ['a', 'b'].map((n) => edge(n, { url: `wss://shared/edge/${n}`, http: `https://${n}` }))
    const { url, opened, client } = await join()
    expect([url, opened]).toEqual(['wss://shared/edge/b', 'wss://b'])
    rtts.b = undefined
    const resumed = client.reconnect(opened)
    await pass(3000)
    expect(await resumed).toBe('wss://a')
  })

  it('passes over a remembered edge that has died', async () => {
    await join()
    rtts.b = undefined
    expect((await join()).region).toBe('a')
  })

  it('takes an unmarked edge if no marked one answers, and remembers nothing', async () => {
    rtts = { a: 20 }
    listed = [edge('b'), edge('c'), edge('a', { probe: false })]
    expect((await join()).region).toBe('a')
    expect(stored.size).toBe(0)
  })

  it('passes a refusal on, also if another node is silent', async () => {
    refusal = 'the room is pinned to eu-west'
    const refused = helper.connect({} as Room, ['wss://a', 'wss://silent'], 'good').catch((err: unknown) => err)
    await pass(3000)
    expect(await refused).toMatchObject({ name: 'MeshError', status: 503, message: 'the room is pinned to eu-west: wait' })
  })

  it('orders all edges for a failover, also by figures that came after the join', async () => {
    rtts = { a: 400, b: 30, c: 200, c2: 200, d: 20 }
    listed = [edge('a'), edge('b'), edge('c'), edge('d', { probe: false }), edge('c', { url: 'wss://c2', probe: false }), edge('b', { url: 'wss://b2', probe: false, draining: true })]
    const { client } = await join()
    const [ordered] = await Promise.all([helper.probeEdges('wss://a'), pass(1000)])
    expect(ordered.map((e) => [e.url.slice(6), e.rtt_ms])).toEqual([['b', 30], ['c', 200], ['c2', 200], ['a', 400], ['d', undefined], ['b2', undefined]])
    await pass(60_000)
    expect(requests.at(-1)).toContain('https://b/v1/edges?region= Bearer renewed')
    rtts = { a: 20, c: 20, c2: 20 }
    expect((await Promise.all([client.reconnect('wss://b'), pass(1000)]))[0]).toBe('wss://c')
  })

  it('shares a race that is under way', async () => {
    void helper.probeEdges('wss://a')
    await pass(20)
    expect((await join()).region).toBe('b')
    expect(requests.filter((url) => url === 'https://c/readyz')).toHaveLength(3) // two to measure, one to see that it is ready
  })
})

describe('the memory', () => {
  const swap = () => (rtts = { a: 30, b: 140, c: 200 })

  it('is renewed in the background, for the call after', async () => {
    await join()
    swap()
    await pass(61_000)
    expect([(await join()).region, (await join()).region]).toEqual(['b', 'a'])
  })

  it.each<[string, () => unknown]>([
    ['in another network', () => (network = '198.51.100.0/24')],
    ['after a week', () => vi.setSystemTime(Date.now() + 7 * 24 * 3600_000)],
  ])('does not count %s', async (_, change) => {
    await join()
    swap()
    change()
    await reload()
    expect((await join()).region).toBe('a')
  })

  it('has a bound', async () => {
    for (let i = 0; i < 60; i++) {
      network = `10.0.${i}.0/24`
      await Promise.all([helper.probeEdges('wss://a'), pass(2000)])
    }
    expect(JSON.parse(stored.get('meridian.edges')!)).toHaveLength(128)
  })

  it.each(['{', '7', '{}', '[null]', '[[]]', '["abcd"]', '[["192.0.2.0/24","a","1",NOW],["192.0.2.0/24","b",-1,NOW],["192.0.2.0/24","c",1,"x"]]'])('ignores %s', async (garbage) => {
    stored.set('meridian.edges', garbage.replaceAll('NOW', String(Date.now())))
    expect((await join()).region).toBe('b')
  })

  it.each([undefined, { getItem: () => null, setItem: () => { throw new Error('full') } }])('lasts as long as the page if the storage is %o', async (storage) => {
    vi.stubGlobal('localStorage', storage)
    await join()
    swap()
    expect((await join()).region).toBe('b')
  })
})

it('does not trust the remembered figure of an edge that is silent now', async () => {
  expect((await join()).url).toBe('wss://b')
  await reload()
  rtts = { a: 150, c: 200, d: 250 }
  listed = [edge('a'), edge('b'), edge('d')]
  expect((await join()).url).toBe('wss://a')
})
