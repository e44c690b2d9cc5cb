// A sign-in with a passkey against nodes that rotate refresh tokens as the real ones do, on a fake clock.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { Api, browserAuthenticator, type PasskeyOptions, PasskeySignIn, Phone, type PhoneOptions, readInvitation, type SignedIn } from './index.js'

const hour = 3600_000
const urls = ['https://a', 'https://b']
const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms)
const refusal = (code: string, status: number) => Response.json({ code, error: code, hint: '' }, { status })
const offline = () => Promise.reject(new TypeError('failed'))

let items: Map<string, string>
const storage = { getItem: (name: string) => items.get(name), setItem: (name: string, text: string): unknown => items.set(name, text), removeItem: (name: string) => items.delete(name) }
let mesh: { user: string; device: string; generation: number; key?: string; rotatedAt: number; ended: boolean; refreshes: number; expired: string[] }
/** Stands between the device and the nodes. */
let network: (url: URL, answer: () => Response) => Response | Promise<Response>
let requests: { line: string; init: RequestInit }[]
let sockets: { url: string; onclose?: (e: { code: number }) => void }[]

function node({ pathname }: URL, init: RequestInit): Response {
  const headers = new Headers(init.headers)
  const body = (typeof init.body === 'string' ? JSON.parse(init.body) : {}) as { device: string; refresh_token: string }
  const tokens = () => Response.json({ token: `access ${mesh.generation}`, expires_in: 12 * 3600, refresh_token: String(mesh.generation), user: mesh.user, device: mesh.device })
  const verb = /sign-in\/(\w+)$/.exec(pathname)?.[1]
  if (verb === 'invitation' || verb === 'challenge') return Response.json({ options: { challenge: verb } })
  if (verb === 'register' || verb === 'passkey') {
    mesh = { ...mesh, device: body.device, generation: mesh.generation + 100, ended: false }
    return tokens()
  }
  if (verb === 'refresh') {
    const [generation, key] = [Number(body.refresh_token), headers.get('Idempotency-Key') ?? undefined]
    mesh.refreshes++
    if (generation === mesh.generation) mesh = { ...mesh, generation: generation + 1, key, rotatedAt: Date.now() }
    else if (generation + 1 !== mesh.generation || !((key && key === mesh.key) || Date.now() - mesh.rotatedAt <= 30_000)) mesh.ended = true
    return mesh.ended ? refusal('signed_out', 403) : tokens()
  }
  if (mesh.expired.includes(headers.get('Authorization')?.slice(7) ?? '')) return refusal('unauthorized', 401)
  if (mesh.ended) return refusal('signed_out', 403)
  return Response.json({ id: mesh.user, calls: [] })
}

const authenticator = { create: async (options: object) => ({ created: options }), get: async (options: object) => ({ got: options }) }
const newTab = (options?: Partial<PasskeyOptions>) => new PasskeySignIn({ urls, storage, authenticator, ...options })

async function registered(options?: Partial<PasskeyOptions>): Promise<[PasskeySignIn, SignedIn]> {
  const tab = newTab(options)
  return [tab, await tab.register('code')]
}

async function phoneOf(signedIn: SignedIn): Promise<Phone> {
  class Socket {
    constructor(readonly url: string) {
      sockets.push(this)
    }
    close() {}
  }
  const phone = new Phone({ urls, storage, ...signedIn, encryption: 'off', WebSocket: Socket as unknown as PhoneOptions['WebSocket'] })
  await phone.start()
  await pass()
  return phone
}

beforeEach(() => {
  vi.useFakeTimers()
  items = new Map()
  mesh = { user: 'ada', device: '', generation: 0, rotatedAt: 0, ended: false, refreshes: 0, expired: [''] }
  network = (_, answer) => answer()
  requests = []
  sockets = []
  vi.stubGlobal('navigator', undefined)
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    requests.push({ line: `${init.method} ${url}`, init })
    return network(new URL(url), () => node(new URL(url), init))
  })
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

describe('signing in', () => {
  it('sends the credential with the ID that the installation and its phone keep', async () => {
    const [tab, signedIn] = await registered({ deviceName: 'Laptop' })
    expect(JSON.parse(requests[1]!.init.body as string)).toEqual({ code: 'code', credential: { created: { challenge: 'invitation' } }, device: signedIn.device, device_name: 'Laptop' })
    await phoneOf(signedIn)
    expect(sockets[0]!.url).toContain(`device=${signedIn.device}&access_token=access%20100`)
    await tab.signOut()
    expect((await newTab().signIn()).device).toBe(signedIn.device)
  })

  it('keeps the sign-ins of projects and of the console apart', async () => {
    await registered({ project: 'acme' })
    await newTab({ path: '/v1/console/sign-in' }).signIn()
    expect([requests[0]!.line, requests[3]!.line]).toEqual(['POST https://a/v1/sign-in/invitation?project=acme', 'POST https://a/v1/console/sign-in/passkey'])
    expect(await newTab().restore()).toBeUndefined()
    expect(await (await newTab({ project: 'acme' }).restore())!.token(false)).toBe('access 100')
  })

  it.each(['', '{', 'null', '7', '{"token":"t"}'])('takes a storage with %j for empty', async (text) => {
    items.set('meridian.signin', text)
    expect(await newTab().restore()).toBeUndefined()
  })

  it("gives a phone no token of the user who signs in after the phone's", async () => {
    const [, first] = await registered()
    mesh.user = 'bob'
    await newTab().signIn()
    expect([await first.token(false), await first.token(true)]).toEqual([undefined, undefined])
  })

  it('reads the link of an invitation', () => {
    expect(readInvitation('https://a/?project=acme#invite=ab.c-_d\n')).toEqual({ code: 'ab.c-_d', project: 'acme' })
    expect(readInvitation('https://a/#invite=ab')).toEqual({ code: 'ab' })
    expect(['https://a/?invite=ab', 'https://a/#invite=', 'https://a/#disinvite=ab'].map(readInvitation)).toEqual([undefined, undefined, undefined])
  })
})

describe('renewal', () => {
  it('comes after half the lifetime, until stop', async () => {
    const [tab, signedIn] = await registered()
    await pass(5.9 * hour)
    expect(mesh.refreshes).toBe(0)
    await pass(0.2 * hour)
    expect([mesh.refreshes, await signedIn.token(false)]).toEqual([1, 'access 101'])
    expect(tab.current).toBe(signedIn)
    tab.stop()
    await pass(7 * hour)
    expect(mesh.refreshes).toBe(1)
  })

  it.each([30, -30])('comes before the first request of a run that is %d days later', async (days) => {
    ;(await registered())[0].stop()
    vi.setSystemTime(Date.now() + days * 24 * hour)
    expect(await (await newTab().restore())!.token(false)).toBe('access 101')
  })

  it('repeats a request whose answer was lost, after a restart and a day', async () => {
    const [tab, signedIn] = await registered()
    network = (_, answer) => (answer(), offline())
    await expect(signedIn.token(true)).rejects.toMatchObject({ code: 'unreachable' })
    tab.stop()
    await pass(24 * hour)
    network = (_, answer) => answer()
    expect(await (await newTab().restore())!.token(false)).toBe('access 101')
  })

  it.each([
    ['no network', offline], ['429', () => refusal('too_many', 429)], ['500', () => refusal('internal', 500)], ['no database', () => refusal('database_away', 503)],
    ["a proxy's 403", () => new Response('no', { status: 403 })], ["a proxy's JSON", () => Response.json({})],
  ])('keeps the access token with %s, and tries again without haste', async (_, fail) => {
    const [, signedIn] = await registered()
    network = fail
    await pass(7 * hour)
    for (let n = 0; n < 50; n++) expect(await signedIn.token(false)).toBe('access 100')
    expect(requests.length).toBeLessThan(40)
    network = (_, answer) => answer()
    await pass(hour / 4)
    expect(await signedIn.token(false)).toBe('access 101')
  })

  it('turns to a node that the phone has learned of', async () => {
    const [, signedIn] = await registered()
    items.set('meridian.nodes', JSON.stringify({ urls: urls.join(' '), nodes: ['https://c'] }))
    network = ({ host }, answer) => (host === 'c' ? answer() : offline())
    expect(await signedIn.token(true)).toBe('access 101')
  })

  it('follows a 401 and the close code 4401, once for each token', async () => {
    const phone = await phoneOf((await registered())[1])
    mesh.expired.push('access 100')
    await Promise.all([phone.api.me(), phone.api.me()])
    sockets[0]!.onclose!({ code: 4401 })
    await pass(1000)
    expect([mesh.refreshes, sockets[1]!.url]).toEqual([1, expect.stringContaining('access%20101')])
  })

  it('survives two tabs without locks, of which one is slow', async () => {
    const [[, one], other] = [await registered(), (await newTab().restore())!]
    network = (_, answer) => new Promise((resolve) => setTimeout(resolve, 1000, answer()))
    const slow = other.token(true)
    await pass()
    network = (_, answer) => answer()
    expect([await one.token(true), await one.token(true)]).toEqual(['access 101', 'access 102'])
    await pass(1000)
    expect(await slow).toBe('access 102')
    await pass(7 * hour)
    expect([mesh.ended, await other.token(false)]).toEqual([false, 'access 103'])
  })

  it('is one request for two tabs with locks', async () => {
    let held: Promise<unknown> = Promise.resolve()
    vi.stubGlobal('navigator', { locks: { request: (_: string, __: object, step: () => unknown) => (held = held.then(step)) } })
    const tabs = [(await registered())[1], (await newTab().restore())!]
    expect(await Promise.all(tabs.map((t) => t.token(true)))).toEqual(['access 101', 'access 101'])
    expect(mesh.refreshes).toBe(1)
  })

  it('goes on where the browser forbids locks', async () => {
    vi.stubGlobal('navigator', { locks: { request: () => Promise.reject(new DOMException('denied', 'SecurityError')) } })
    expect(await (await registered())[1].token(true)).toBe('access 101')
  })

  it('leaves the next run signed in if the storage is full', async () => {
    const [tab, signedIn] = await registered()
    const full = vi.spyOn(storage, 'setItem').mockImplementation(offline)
    await pass(19 * hour)
    expect([mesh.refreshes, await signedIn.token(false)]).toEqual([3, 'access 101'])
    tab.stop()
    full.mockRestore()
    expect(await (await newTab().restore())!.token(false)).toBe('access 101')
  })

  it('does not take a locked storage for a sign-out', async () => {
    const [tab, signedIn] = await registered()
    vi.spyOn(storage, 'getItem').mockImplementation(() => {
      throw new Error('locked')
    })
    expect([await signedIn.token(false), tab.current]).toEqual(['access 100', signedIn])
    await expect(newTab().restore()).rejects.toMatchObject({ code: 'unreachable' })
  })
})

describe('the end of a sign-in', () => {
  it.each<[string, (phone: Phone) => unknown]>([
    ['a renewal', () => pass(6.1 * hour)],
    ['a request', (phone) => phone.api.me().catch(() => undefined)],
    ['the inbox', () => sockets[0]!.onclose!({ code: 4403 })],
  ])('is learned from %s', async (how, learn) => {
    const [tab, signedIn] = await registered()
    const phone = await phoneOf(signedIn)
    if (how === 'a renewal') phone.stop()
    const heard = vi.fn()
    tab.subscribe(heard)
    mesh.ended = true
    await learn(phone)
    await pass()
    expect([heard.mock.calls, items.has('meridian.signin')]).toEqual([[[undefined]], false])
  })

  it.each([true, false])('is checked if the inbox had an earlier token (ended: %s)', async (ended) => {
    const [tab, signedIn] = await registered()
    await phoneOf(signedIn)
    await (ended ? signedIn.token(true) : tab.signIn())
    mesh.ended = ended
    sockets[0]!.onclose!({ code: 4403 })
    await pass()
    expect(items.has('meridian.signin')).toBe(!ended)
  })

  it.each([true, false])('deletes the tokens at a sign-out (online: %s)', async (online) => {
    const [tab, { device }] = await registered()
    if (!online) network = offline
    expect(await tab.signOut()).toBe(online)
    expect(requests[2]!.line).toBe(`DELETE https://a/v1/devices/${device}?lost=true`)
    expect([tab.current, [...items.keys()]]).toEqual([undefined, ['meridian.device']])
  })

  it('is not undone by a renewal that was under way', async () => {
    const [tab, signedIn] = await registered()
    network = (_, answer) => new Promise((resolve) => setTimeout(resolve, 1000, answer()))
    const renewal = signedIn.token(true)
    await pass()
    await tab.forget()
    await pass(1000)
    expect([await renewal, items.has('meridian.signin')]).toEqual([undefined, false])
  })
})

it("gets a photo past a hotel's page, and sends none that is too large", async () => {
  const api = Api.at(urls, 'token')
  network = ({ host }) => new Response(host, { headers: { 'Content-Type': host === 'a' ? 'text/html' : 'image/jpeg' } })
  expect(await (await api.photo('bob'))!.text()).toBe('b')
  network = () => refusal('no_photo', 404)
  expect(await api.photo()).toBeUndefined()
  requests = []
  await expect(api.setPhoto(new Uint8Array(17 << 20))).rejects.toMatchObject({ status: 413 })
  expect(requests).toEqual([])
})

it("converts between JSON and a browser's bytes", async () => {
  const bytes = Uint8Array.of(251, 255)
  const response = { clientDataJSON: bytes.buffer, attestationObject: bytes.buffer, userHandle: null, getTransports: () => ['internal'] }
  const create = vi.fn(async () => ({ id: '-_8', rawId: bytes.buffer, type: 'public-key', response, getClientExtensionResults: () => ({}) }))
  await expect(browserAuthenticator.get({ challenge: '' })).rejects.toMatchObject({ name: 'NotSupportedError' })
  vi.stubGlobal('PublicKeyCredential', class {})
  vi.stubGlobal('navigator', { credentials: { create } })
  expect(await browserAuthenticator.create({ challenge: '-_8', user: { id: '-_8', name: 'Ada' }, excludeCredentials: [{ id: '-_8' }] })).toEqual({
    id: '-_8', rawId: '-_8', type: 'public-key', clientExtensionResults: {}, response: { clientDataJSON: '-_8', attestationObject: '-_8', transports: ['internal'] },
  })
  expect(create).toHaveBeenCalledWith({ publicKey: { challenge: bytes, user: { id: bytes, name: 'Ada' }, excludeCredentials: [{ id: bytes }] } })
})
