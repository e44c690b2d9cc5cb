import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { Grant } from '../edges'
import { type Status, WatchApi } from './api'
import { watchLink } from './hosting'
import { type View, Viewing } from './viewing'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(1000 * seconds)

/** A viewer whose node and players do what the test sets. */
function watch(first: Partial<Status>) {
  const world = {
    status: { title: 'Keynote', state: 'live', webrtc: true, hls_url: '/a.m3u8', sample: 1, nodes: [], ...first } as Status,
    reachable: true, connects: true, media: true, offAir: false, polls: 0, places: 0, reports: 0,
    opened: [] as string[], open: 0, lose() {}, view: undefined as View | undefined,
  }
  const play = (what: string, lost: () => void) => {
    world.opened.push(what)
    world.open++
    world.lose = lost
    return Promise.resolve({ playing: () => world.media, offAir: () => world.offAir, stop: () => void world.open-- })
  }
  new Viewing({
    status: () => Promise.resolve((world.polls++, world.reachable ? { ...world.status } : undefined)),
    place: () => Promise.resolve((world.places++, {} as Grant)),
    report: () => void world.reports++,
  }, { webrtc: (_, lost) => (world.connects ? play('webrtc', lost) : Promise.reject(new Error('ICE'))), hls: play }, (view) => (world.view = view), () => 0.5 + 2 ** -32)
  return world
}

it('waits with few requests, starts by itself, and stops asking once the link has ended', async () => {
  const world = watch({ state: 'waiting' })
  await pass(600)
  expect([world.view?.phase, world.places, world.reports]).toEqual(['waiting', 0, 0])
  expect(world.polls).toBeLessThan(70)
  world.status.state = 'live'
  await pass(11)
  expect(world.view).toMatchObject({ phase: 'live', via: 'webrtc', title: 'Keynote' })
  world.status.state = 'ended'
  world.lose()
  await pass(2)
  const { polls } = world
  await pass(600)
  expect([world.view?.phase, world.open, world.polls]).toEqual(['ended', 0, polls])
})

it('asks for no place beyond the number, and reports only if it is in the sample', async () => {
  const [sampled, other] = [watch({ webrtc: false }), watch({ webrtc: false, sample: 2 })]
  await pass(150)
  expect([other.view?.via, other.places, other.reports]).toEqual(['hls', 0, 0])
  expect(other.polls).toBeLessThan(13)
  expect(sampled.reports).toBeGreaterThan(8)
})

it('falls back to HLS when WebRTC does not connect, or shows nothing', async () => {
  const [blocked, black] = [watch({}), watch({})]
  ;[blocked.connects, black.media] = [false, false]
  await pass(17)
  expect([blocked.opened, blocked.places]).toEqual([['/a.m3u8'], 1])
  expect([black.opened, black.open]).toEqual([['webrtc', '/a.m3u8'], 1])
})

it('keeps trying WebRTC where there is no HLS', async () => {
  const world = watch({ webrtc: false, hls_url: undefined, hls_unavailable: true })
  await pass(60)
  expect(world.view?.phase).toBe('full')
  world.status.webrtc = true
  await pass(11)
  expect(world.view).toMatchObject({ phase: 'live', via: 'webrtc' })
})

it('plays on while no node answers, and follows an encoder that returns with a new playlist', async () => {
  const world = watch({ webrtc: false })
  await pass(5)
  world.reachable = false
  await pass(60)
  expect(world.view?.phase).toBe('live')
  Object.assign(world, { reachable: true, media: false })
  Object.assign(world.status, { state: 'waiting', hls_url: undefined })
  await pass(10)
  expect(world.view?.phase).toBe('interrupted')
  await pass(60)
  expect([world.view?.phase, world.open]).toEqual(['over', 0])
  world.media = true
  Object.assign(world.status, { state: 'live', hls_url: '/b.m3u8' })
  await pass(11)
  expect([world.view?.phase, world.opened]).toEqual(['live', ['/a.m3u8', '/b.m3u8']])
})

it('says at once that HLS is interrupted where the playlist marks a filler', async () => {
  const world = watch({ webrtc: false })
  await pass(5)
  const { polls } = world
  world.offAir = true
  await pass(0.5)
  expect([world.view?.phase, world.polls]).toEqual(['interrupted', polls])
  await pass(3)
  world.offAir = false
  await pass(0.5)
  expect([world.view?.phase, world.opened]).toEqual(['live', ['/a.m3u8']])
})

it('says by the status that HLS is interrupted, in a browser that shows no marks', async () => {
  const world = watch({ webrtc: false })
  await pass(5)
  world.status.state = 'waiting'
  await pass(20)
  expect(world.view?.phase).toBe('interrupted')
  world.status.state = 'live'
  await pass(5)
  expect([world.view?.phase, world.opened]).toEqual(['live', ['/a.m3u8']])
})

it('turns to another node when that of the page fails', async () => {
  let own = true
  const api = new WatchApi('CODE', '', (url) => (own || (url as string).startsWith('https://b/') ? Promise.resolve(Response.json({ state: 'live', nodes: ['https://a', 'https://b'] })) : Promise.reject(new Error('down'))))
  await api.status()
  expect(api.locate('/v1/hls/x')).toBe('v1/hls/x')
  own = false
  expect(await api.status()).toMatchObject({ state: 'live' })
  expect([api.locate('/v1/hls/x'), api.locate('https://cdn/x')]).toEqual(['https://b/v1/hls/x', 'https://cdn/x'])
})

it("makes a link without the host's secrets", () => {
  expect(watchLink('https://meet.example/app/?room=x#token=secret', 'CODE')).toBe('https://meet.example/app/#watch=CODE')
})
