// The browsers' rule for a subscription with userVisibleOnly: when a push event ends, a notification is shown. Chrome otherwise shows one of its
// own, and Safari ends the subscription.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

interface Shown {
  body: string
  tag?: string
  silent?: boolean
  requireInteraction?: boolean
  close(): void
}

describe.each([
  { browser: 'a browser that replaces notifications by their tag', replaces: true },
  { browser: 'a browser that does not', replaces: false },
])('the worker in $browser', ({ replaces }) => {
  let shown: Shown[]
  let listeners: Record<string, (event: unknown) => void>
  const dispatch = (type: string, data: unknown) => new Promise((done) => listeners[type]!({ data, waitUntil: done }))
  const message = (type: string, more = {}) => ({ type, call_id: 'c', ring_id: 'r', user: 'bob', caller_name: 'Alice', expires_at: '2999-01-01T00:00:00Z', ...more })
  const push = (type: string, more = {}) => dispatch('push', { json: () => message(type, more) })
  const bodies = () => shown.map((n) => n.body)

  it('speaks the language that the page has left', async () => {
    vi.stubGlobal('caches', { open: async () => ({ match: async (name: string) => new Response(name === 'catalog' ? '{"Missed call":"Verpasster Anruf"}' : 'token') }) })
    await push('missed')
    expect(bodies()).toEqual(['Verpasster Anruf'])
  })

  beforeEach(async () => {
    ;[shown, listeners] = [[], {}]
    vi.stubGlobal('self', {
      location: { search: '' },
      addEventListener: (type: string, listener: (event: unknown) => void) => (listeners[type] = listener),
      registration: {
        getNotifications: async ({ tag }: { tag?: string } = {}) => shown.filter((n) => !tag || n.tag === tag),
        showNotification: async (_: string, options: Shown) => {
          const n: Shown = { ...options, close: () => void (shown = shown.filter((other) => other !== n)) }
          shown = [...shown.filter((other) => !replaces || other.tag !== n.tag), n]
        },
      },
    })
    vi.stubGlobal('caches', { open: async () => ({ match: async () => new Response('token') }) })
    vi.stubGlobal('fetch', () => Promise.reject(new TypeError('offline')))
    vi.resetModules()
    await vi.importActual('../worker/sw') // it is checked with a worker's types, which this file does not have
  })
  afterEach(() => void vi.unstubAllGlobals())

  it.each([['answered', 'Answered on another device'], ['ended', 'Call ended'], ['missed', 'Missed call']])('leaves one notification after %s', async (type, body) => {
    await push('ring')
    expect(shown).toMatchObject([{ body: 'Incoming call', requireInteraction: true }])
    await push(type)
    expect(bodies()).toEqual([body])
    expect(Boolean(shown[0]!.silent)).toBe(type !== 'missed')
  })

  it.each([null, { json: () => JSON.parse('{') as unknown }, { json: () => null }])('leaves one after a push that it cannot read', async (data) => {
    await dispatch('push', data)
    expect(shown).toHaveLength(1)
  })

  it('keeps missed calls, and only the latest note of a call that is over', async () => {
    await push('missed', { call_id: 'a' })
    await push('answered', { call_id: 'b' })
    await push('ended')
    expect(bodies()).toEqual(['Missed call', 'Call ended'])
  })

  it('does not ring after the end of that ring, but for a new invitation', async () => {
    await push('ended')
    await push('ring')
    expect(new Set(bodies())).toEqual(new Set(['Call ended']))
    await push('ring', { ring_id: 'again' })
    expect(bodies()).toEqual(['Incoming call'])
  })

  const inState = (state: string) => () => Response.json({ invitations: [{ user: 'bob', state }] })
  const refusesAt = (date: string) => () => new Response('{}', { status: 401, headers: { Date: date } })
  it.each([
    ['2001', inState('ringing'), 'Incoming call'],
    ['2001', refusesAt('Sun, 31 Dec 2000 23:59:30 GMT'), 'Incoming call'],
    ['2001', () => Response.error(), 'Incoming call'],
    ['2001', inState('missed'), 'Missed call'],
    ['2999', inState('cancelled'), 'Missed call'],
    ['2999', inState('accepted'), 'Answered on another device'],
    ['2999', refusesAt('Tue, 01 Jan 2999 00:00:30 GMT'), 'Missed call'],
  ])('believes the mesh, and not its clock, about a ring that expires in %s (%#)', async (year, answer, body) => {
    vi.stubGlobal('fetch', async () => answer())
    await push('ring', { expires_at: `${year}-01-01T00:00:00Z` })
    expect(bodies()).toEqual([body])
  })

  it('opens the app of its own project, and not a window in which another has the same user', async () => {
    const [caches, opened] = [new Set<string>(), [] as string[]]
    const clients = { matchAll: async () => [{ url: 'https://h/?app=bob' }], openWindow: async (url: string) => opened.push(url) }
    vi.stubGlobal('self', { ...self, location: { search: '?project=shop' }, clients })
    vi.stubGlobal('caches', { open: async (name: string) => (caches.add(name), { put: async () => undefined }) })
    vi.resetModules()
    await vi.importActual('../worker/sw')
    await new Promise((done) => listeners.notificationclick!({ action: 'answer', notification: { data: message('ring'), close: () => undefined }, waitUntil: done }))
    expect([[...caches], opened]).toEqual([['shop/meridian'], ['./?project=shop&app=bob']])
  })

  it('withdraws a ring without a note when the page says that it is over', async () => {
    await push('ring')
    await dispatch('message', message('ended'))
    expect(shown).toEqual([])
  })
})
