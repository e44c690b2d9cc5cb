import { EventEmitter } from 'node:events'
import type { Room } from 'livekit-client'
import { build, type Rolldown } from 'vite'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { connect, firstReady, keepConnected, watchStalls } from './index.js'

type State = 'up' | 'slow' | 'draining' | 'refused' | 'silent'

const edges = ['a', 'b', 'c', 'd'].map((name) => ({ url: `wss://${name}` }))
let nodes: Record<string, State>
let listed: typeof edges

/** The nodes answer after 20 ms, slow ones after 100. */
function answer(url: string, init: RequestInit): Promise<Response> {
  const { host, pathname } = new URL(url)
  const state = nodes[host] ?? 'up'
  return new Promise((resolve, reject) => {
    if (state === 'silent' || state === 'refused') return void setTimeout(reject, state === 'silent' ? 2000 : 20, new TypeError('failed'))
    const refused = pathname === '/v1/edge' && new Headers(init.headers).get('Authorization') !== 'Bearer good'
    const body = refused ? { error: 'the token has expired', hint: 'create a new one' } : { edges: listed }
    setTimeout(resolve, state === 'slow' ? 100 : 20, Response.json(body, { status: refused ? 401 : state === 'draining' ? 503 : 200 }))
  })
}

/** Behaves as the SDK's Room does towards the helper. */
class FakeRoom extends EventEmitter {
  state = 'disconnected'
  opened: string[] = []
  pings = 0
  /** Whether the connections to the edge deliver anything, and how late answers are. */
  works = true
  delay = 20
  playing = true
  private playedAt = 0
  private sources = () => [{ timestamp: (this.playedAt = this.works && this.playing ? performance.timeOrigin + performance.now() : this.playedAt) }]
  remoteParticipants = new Map([['bob', { trackPublications: new Map([['mic', { track: { receiver: { getSynchronizationSources: this.sources } } }]]) }]])
  private open = async (url: string) => {
    this.opened.push(url)
    Object.assign(this, { state: 'connected', works: true })
  }
  engine = {
    reconnectPolicy: { nextRetryDelayInMs: ({ retryCount }: { retryCount: number }) => 400 * (retryCount + 1) },
    client: {
      rtt: 20, pingTimeout: 1, join: this.open, reconnect: this.open,
      sendPing: async () => {
        this.pings++
        setTimeout(() => this.works && this.engine.client.pingTimeout++, this.delay)
      },
    },
  }

  async connect(url: string, token?: string) {
    if (token === 'old') throw Object.assign(new Error('could not establish signal connection'), { status: 401 })
    return this.engine.client.join(url)
  }

  simulateScenario() {
    this.state = 'signalReconnecting'
    return this.engine.client.reconnect(this.opened[0]!)
  }
}

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

async function finish<T>(promise: Promise<T>, ms: number): Promise<T | 'pending'> {
  promise.catch(() => undefined)
  await pass(ms)
  return Promise.race([promise, Promise.resolve('pending' as const)])
}

async function inCall(onMove?: () => void) {
  const room = new FakeRoom()
  await finish(connect(room as unknown as Room, 'wss://a', 'good', { onMove }), 1000)
  return room
}

describe('the helper', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'setInterval', 'clearInterval', 'performance'] })
    vi.stubGlobal('fetch', answer)
    nodes = {}
    listed = edges
  })
  afterEach(() => {
    vi.useRealTimers()
    vi.unstubAllGlobals()
  })

  it.each<[Record<string, State>, string | undefined, number]>([
    [{}, 'wss://a', 20],
    [{ a: 'slow' }, 'wss://a', 100],
    [{ a: 'draining', b: 'refused' }, 'wss://c', 20],
    [{ a: 'silent' }, 'wss://b', 170],
    [{ a: 'refused', b: 'refused', c: 'draining' }, 'wss://d', 40],
    [{ a: 'refused', b: 'refused', c: 'silent', d: 'refused' }, undefined, 2020],
  ])('chooses among %o the edge %s within %i ms', async (states, want, ms) => {
    nodes = states
    expect(await finish(firstReady(edges).then((e) => e?.url), ms)).toBe(want)
  })

  it('asks the next URL if one does not answer, but not if the token is refused', async () => {
    nodes = { a: 'refused' }
    const room = new FakeRoom() as unknown as Room
    expect(await finish(connect(room, ['wss://a', 'wss://b/'], 'good'), 100)).toEqual({ url: 'wss://b' })
    await expect(finish(connect(room, ['wss://b', 'wss://a'], 'old'), 100)).rejects.toMatchObject({ status: 401, message: 'the token has expired: create a new one' })
    await expect(finish(connect(room, 'wss://a', 'good'), 100)).rejects.toMatchObject({ status: 0, message: 'wss://a does not answer as a node of a mesh' })
  })

  it.each([true, false])('moves within a second when its edge falls silent; media was playing: %s', async (playing) => {
    const onMove = vi.fn()
    const room = await inCall(onMove)
    room.playing = playing
    await pass(3000)
    nodes = { a: 'silent' }
    room.works = false
    await pass(1000)
    expect(room.opened).toEqual(['wss://a', 'wss://b'])
    expect(onMove.mock.calls).toEqual([[{ url: 'wss://b' }]])
  })

  it('resumes at the same edge when only its own connections are dead', async () => {
    const onMove = vi.fn()
    const room = await inCall(onMove)
    room.works = false
    await pass(1000)
    expect(room.opened).toEqual(['wss://a', 'wss://a'])
    expect(onMove).not.toHaveBeenCalled()
  })

  it('stays while it is cut off from all edges, and when answers are merely late', async () => {
    const room = await inCall()
    nodes = { a: 'refused', b: 'refused', c: 'refused', d: 'refused' }
    room.works = false
    await pass(1500)
    nodes = {}
    room.works = true
    await pass(1000)
    Object.assign(room, { playing: false, delay: 450 })
    await pass(10_000)
    expect(room.opened).toEqual(['wss://a'])
  })

  /** A call whose edge sends a message each second while it is signalling, and whose SDK resumes after its ping timeout. */
  async function withTimeout() {
    const room = Object.assign(new FakeRoom(), { signalling: true })
    const client = Object.assign(room.engine.client, { pingTimeoutDuration: 2 })
    await finish(connect(room as unknown as Room, 'wss://a', 'good'), 100)
    let silent = 0
    setInterval(() => {
      silent = room.works && room.signalling ? 0 : silent + 1
      if (!silent) client.pingTimeout++
      if (silent === client.pingTimeoutDuration) void room.simulateScenario()
    }, 1000)
    await pass(3000)
    return room
  }

  it.each([1000, 3000, 6000, 12_000])('sits out a stall of %i ms, after which TCP waits as long again', async (ms) => {
    const [room, onChange] = [await withTimeout(), vi.fn()]
    watchStalls(room as unknown as Room, onChange)
    nodes = { a: 'silent', b: 'silent', c: 'silent', d: 'silent' }
    room.works = room.signalling = false
    await pass(ms)
    nodes = {}
    room.works = true
    await pass(ms)
    room.signalling = true
    await pass(20_000)
    expect(room.opened).toEqual(['wss://a'])
    expect(onChange.mock.calls.flat()).toEqual(ms > 1500 ? [true, false] : [])
  })

  it('resumes when only its signalling has failed', async () => {
    const room = await withTimeout()
    nodes = { a: 'silent' }
    room.signalling = false
    await pass(2400)
    expect(room.opened.slice(0, 2)).toEqual(['wss://a', 'wss://b'])
  })

  it.each([3000, 8000, 11_000])('waits %i ms for TCP while media plays and its edge answers, but not for ever', async (ms) => {
    const room = await withTimeout()
    for (const signalling of [false, true, false, true]) {
      room.signalling = signalling
      await pass(ms)
    }
    expect(room.opened).toEqual(['wss://a'])
    room.signalling = false
    await pass(15_000)
    expect(room.opened.slice(0, 2)).toEqual(['wss://a', 'wss://a'])
  })

  it('sends no pings while media plays, and few otherwise', async () => {
    const room = await inCall()
    await pass(10_000)
    expect(room.pings).toBe(0)
    room.playing = false
    await pass(10_000)
    expect(room.pings).toBe(25)
  })

  it('sends the SDK to an edge that has come since, when the SDK itself resumes', async () => {
    const room = await inCall()
    listed = [{ url: 'wss://new' }]
    await pass(61_000)
    nodes = { a: 'draining' }
    await finish(room.simulateScenario(), 100)
    expect(room.opened).toEqual(['wss://a', 'wss://new'])
  })

  it('ends with the call', async () => {
    const room = await inCall()
    const delays = () => [0, 1].map((retryCount) => room.engine.reconnectPolicy.nextRetryDelayInMs({ retryCount }))
    expect(delays()).toEqual([0, 800])
    room.emit('disconnected')
    expect(delays()).toEqual([400, 800])
    expect(vi.getTimerCount()).toBe(0)
    await room.connect('wss://other')
    expect(room.opened).toEqual(['wss://a', 'wss://other'])
  })

  it('leaves an unknown SDK alone', () => {
    expect(keepConnected({ engine: { client: {} } } as unknown as Room, edges[0]!, edges)).toBe(false)
  })
})

it('has at most 6 kB for connect, and does not contain the SDK', async () => {
  const lib = { entry: new URL('connect.ts', import.meta.url).pathname, formats: ['iife' as const], name: 'helper' }
  const [result] = (await build({ configFile: false, logLevel: 'silent', build: { lib, write: false } })) as Rolldown.RolldownOutput[]
  expect(result!.output[0].code.length).toBeLessThanOrEqual(6000)
})
