// What a real mesh cannot be made to do, on a fake clock. The platform has only the globals of React Native.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type Call, type Invitation, Phone, type PhoneOptions, ProviderTokens } from './index.js'

type Answer = Response | Promise<Response>

let sockets: FakeSocket[]
let requests: string[]
/** By host and path, or by path alone. */
let routes: Record<string, (init: RequestInit) => Answer>

class FakeSocket {
  readyState = 0
  sent: string[] = []
  onopen?: () => void
  onmessage?: (e: { data: unknown }) => void
  onclose?: (e: { code: number }) => void
  onerror: unknown
  constructor(readonly url: string) {
    sockets.push(this)
  }
  send = (text: string) => void this.sent.push(text)
  close = () => void (this.readyState = 3)
  open() {
    this.readyState = 1
    this.onopen?.()
  }
  tell(message: unknown) {
    this.onmessage?.({ data: typeof message === 'string' ? message : JSON.stringify(message) })
  }
}

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms)
const refusal = (code: string, status: number) => Response.json({ code, error: code, hint: '' }, { status })
const hotelPage = () => new Response('<h1>Welcome</h1>')
const silence = ({ signal }: RequestInit) => new Promise<Response>((_, reject) => signal!.addEventListener('abort', reject))
const later = (ms: number, answer: Response) => new Promise<Response>((resolve) => setTimeout(resolve, ms, answer))
const tokens = { server_url: 'wss://a', participant_token: 'for the room' }

/** Alice's call to Bob. */
const callWith = (bob: Invitation['state'], version: number, more: Partial<Call> = {}): Call => ({
  id: '1', state: bob === 'ringing' ? 'ringing' : bob === 'accepted' ? 'active' : 'ended', room: '', from: 'alice', video: false, direct: false, region: '',
  started_at: '', changed_at: '', version, invitations: [{ user: 'bob', state: bob, round: 1 }, { user: 'alice', state: 'accepted' }], ...more,
})
const ring = { type: 'ring', id: 'ring 1', rings_for_ms: 45_000, call: callWith('ringing', 1) }

function newPhone(options?: Partial<PhoneOptions>): Phone {
  return new Phone({ urls: ['https://a', 'https://b'], user: 'bob', token: 'first', WebSocket: FakeSocket as unknown as PhoneOptions['WebSocket'], ...options })
}

async function online(options?: Partial<PhoneOptions>): Promise<Phone> {
  const phone = newPhone(options)
  await phone.start()
  await pass()
  sockets[0]!.open()
  sockets[0]!.tell({ type: 'pong' })
  await pass()
  return phone
}

async function ringing(options?: Partial<PhoneOptions>): Promise<Phone> {
  const phone = await online(options)
  sockets[0]!.tell(ring)
  expect(phone.state.call?.phase).toBe('incoming')
  return phone
}

beforeEach(() => {
  vi.useFakeTimers()
  for (const name of ['crypto', 'localStorage', 'document', 'PerformanceObserver', 'WebSocket', 'structuredClone']) {
    vi.stubGlobal(name, undefined)
    Reflect.deleteProperty(globalThis, name)
  }
  vi.stubGlobal('AbortSignal', {})
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    const { host, pathname } = new URL(url)
    requests.push(host + pathname)
    return (routes[host + pathname] ?? routes[pathname] ?? (() => refusal('no_path', 404)))(init)
  })
  sockets = []
  requests = []
  routes = {
    '/readyz': () => new Response('ok'),
    '/v1/edges': () => Response.json({ edges: [{ url: 'wss://a' }, { url: 'wss://b' }] }),
    '/v1/calls': () => Response.json({ calls: [] }),
    '/v1/calls/1/accept': () => Response.json(callWith('accepted', 2, tokens)),
  }
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

describe('the inbox', () => {
  it('leaves a node that has fallen silent', async () => {
    const phone = await online()
    routes['a/readyz'] = silence
    await pass(24_999)
    expect(phone.state.status).toBe('online')
    await pass(1)
    expect([phone.state.status, sockets[0]!.readyState]).toEqual(['offline', 3])
    await pass(1000)
    expect(sockets[1]!.url).toMatch(/^wss:\/\/b\/v1\/inbox\?device=\w{32}&access_token=first$/)
  })

  it('leaves a node whose socket never opens, although it says that it is ready', async () => {
    await newPhone().start()
    await pass(6000)
    expect(sockets.map((s) => new URL(s.url).host)).toEqual(['a', 'b'])
  })

  it('tries less and less often while no node answers', async () => {
    for (const path of Object.keys(routes)) routes[path] = hotelPage
    await newPhone().start()
    await pass(600_000)
    expect(sockets.length).toBeGreaterThan(15)
    expect(sockets.length).toBeLessThan(40)
  })

  it('ignores garbage, and passes an event on once', async () => {
    const phone = await online()
    const types: string[] = []
    phone.onMessage((m) => types.push(m.type))
    for (const garbage of ['', '{', 'null', '7', '[]', { type: 7 }, { type: 'ring', call: {} }, { type: 'ring', call: { invitations: [null] } }, ring, ring]) sockets[0]!.tell(garbage)
    expect(types).toEqual(['ring'])
    expect(sockets[0]!.sent.filter((text) => text.includes('ack'))).toHaveLength(2)
  })

  it('says that the user is away, who was so before the start', async () => {
    const phone = newPhone()
    phone.setAway(true)
    await phone.start()
    await pass()
    sockets[0]!.open()
    expect(sockets[0]!.sent).toContain('{"type":"presence","away":true}')
  })

  it('of a guest ends with its meeting, and the guest can join the next', async () => {
    routes['/v1/meeting/join'] = () => Response.json(callWith('accepted', 1, { ...tokens, guest: 'bob', guest_token: 'of a guest' }))
    const phone = newPhone({ token: undefined, user: undefined })
    await phone.join('code', { name: 'Bob' })
    await pass()
    sockets[0]!.onclose!({ code: 4403 })
    expect(phone.state).toMatchObject({ status: 'stopped', call: undefined, ended: { reason: 'ended' } })
    await phone.join('code', { name: 'Bob' })
    expect(phone.state.call?.phase).toBe('active')
  })

  it('stays signed out when it is stopped', async () => {
    const phone = await online()
    sockets[0]!.onclose!({ code: 4403 })
    phone.stop()
    await phone.start()
    await pass(60_000)
    expect([phone.state.status, sockets.length]).toEqual(['signed_out', 1])
  })
})

describe('a request', () => {
  it.each([['the page of a hotel', hotelPage], ['silence', silence], ['a node that stops', () => refusal('unavailable', 503)]])('goes on to the next node after %s, with the same key', async (_, answer) => {
    const phone = await online({ user: 'alice' })
    const keys: unknown[] = []
    const noting = (next: (init: RequestInit) => Answer) => (init: RequestInit) => (keys.push(new Headers(init.headers).get('Idempotency-Key')), next(init))
    routes['a/v1/calls'] = noting(answer)
    routes['b/v1/calls'] = noting(() => Response.json(callWith('ringing', 1, tokens)))
    await Promise.all([phone.call('bob'), pass(8000)])
    expect(phone.state.call).toMatchObject({ phase: 'outgoing', connection: { token: 'for the room' }, encryption: { status: 'off', reason: 'this_device', plain: true } })
    expect(JSON.stringify(phone.state.call!.record)).not.toContain('for the room')
    expect(keys).toEqual([expect.stringMatching(/^\w{32}$/), keys[0]])
  })

  it('is not carried to the other nodes when one sheds it', async () => {
    const phone = await online({ user: 'alice' })
    let asked = 0
    routes['/v1/calls'] = () => (asked++, refusal('too_many', 429))
    await Promise.all([expect(phone.call('bob')).rejects.toMatchObject({ code: 'too_many' }), pass(1000)])
    expect(asked).toBe(1)
  })

  it('waits for a call that another node is still starting', async () => {
    const phone = await online({ user: 'alice' })
    const answers = [refusal('in_progress', 409), Response.json(callWith('ringing', 1, tokens))]
    routes['/v1/calls'] = () => answers.shift()!
    await Promise.all([phone.call('bob'), pass(1000)])
    expect(phone.state.call?.phase).toBe('outgoing')
  })

  it('shares one renewal of the token with the others', async () => {
    const token = vi.fn((renew: boolean) => (renew ? 'second' : 'first'))
    const phone = await online({ token })
    routes['/v1/users/me'] = (init) => (new Headers(init.headers).get('Authorization') === 'Bearer second' ? Response.json({ id: 'bob' }) : refusal('unauthorized', 401))
    await Promise.all([phone.api.me(), phone.api.me(), phone.api.me()])
    expect(token.mock.calls).toEqual([[false], [true]])
  })

  it('does not turn the phone back from a better node with its late answer', async () => {
    routes['/v1/edges'] = () => Response.json({ edges: [{ url: 'wss://b' }, { url: 'wss://a' }] })
    routes['/v1/users/me'] = () => later(500, Response.json({ id: 'bob' }))
    await Promise.all([newPhone({ user: undefined }).start(), pass(600)])
    expect(new URL(sockets[0]!.url).host).toBe('b')
  })
})

describe('a call', () => {
  it('stops ringing by itself without the mesh, and does not ring again', async () => {
    const phone = await ringing()
    await pass(46_999)
    expect(phone.state.call?.phase).toBe('incoming')
    await pass(1)
    expect(phone.state).toMatchObject({ call: undefined, ended: { reason: 'missed' } })
    sockets.at(-1)!.tell({ ...ring, id: 'ring 2' })
    expect(phone.state.call).toBeUndefined()
  })

  it('does not ring if its end has come first', async () => {
    const phone = await online()
    sockets[0]!.tell({ type: 'ended', id: 'end', call: callWith('cancelled', 2) })
    sockets[0]!.tell(ring)
    expect(phone.state.call).toBeUndefined()
  })

  it('stays ended if the inbox is faster than the answer', async () => {
    const phone = await ringing()
    routes['/v1/calls/1/accept'] = () => later(100, Response.json(callWith('accepted', 2, tokens)))
    const answered = phone.answer()
    const invitations = callWith('accepted', 3).invitations.map((i) => ({ ...i, left_at: 'now' }))
    sockets[0]!.tell({ type: 'ended', id: 'end', call: callWith('accepted', 3, { state: 'ended', invitations }) })
    await Promise.all([answered, pass(100)])
    expect(phone.state).toMatchObject({ call: undefined, ended: { reason: 'ended' } })
  })

  it('is left if the user hangs up while the answer is on its way', async () => {
    const phone = await ringing()
    routes['/v1/calls/1/accept'] = () => later(100, Response.json(callWith('accepted', 2, tokens)))
    await Promise.all([phone.answer(), phone.hangUp(), pass(100)])
    expect(requests.at(-1)).toBe('a/v1/calls/1/leave')
    expect(phone.state).toMatchObject({ call: undefined, ended: { reason: 'left' } })
  })

  it('does not ring again if it ends before the inbox has said that it was answered', async () => {
    const phone = await ringing({ encryption: 'required' })
    await phone.answer()
    expect(phone.state).toMatchObject({ call: undefined, ended: { reason: 'unencrypted' } })
  })

  it('is not left if the phone stops while it reconnects', async () => {
    const phone = await ringing()
    await phone.answer()
    const reconnected = expect(phone.reconnect()).rejects.toThrow()
    phone.stop()
    await reconnected
    expect(requests).not.toContain('a/v1/calls/1/leave')
  })

  it('is answered once if a push is answered twice', async () => {
    routes['/v1/calls/1'] = () => Response.json(ring.call)
    const phone = await online()
    await Promise.all([phone.answer({ id: '1' }), phone.answer({ id: '1' })])
    expect(requests.filter((r) => r.includes('/1/'))).toEqual(['a/v1/calls/1/accept'])
    expect(phone.state.call?.phase).toBe('active')
  })

  it('is not accepted again and again if the answer has no token', async () => {
    const phone = await ringing()
    routes['/v1/calls/1/accept'] = () => later(1, Response.json(callWith('accepted', 2)))
    await Promise.all([expect(phone.answer()).rejects.toMatchObject({ code: 'unavailable' }), pass(100)])
    expect(requests.filter((r) => r.endsWith('accept'))).toHaveLength(1)
  })

  it('survives a listener that throws', async () => {
    const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
    const phone = await ringing()
    phone.subscribe(() => JSON.parse('{'))
    await phone.answer()
    expect(phone.state.call?.phase).toBe('active')
    expect(logged).toHaveBeenCalled()
  })

  it('is over for a push if the user is signed out', async () => {
    routes['/v1/calls/1'] = () => refusal('unauthorized', 401)
    expect(await newPhone().handlePush({ type: 'ring', call_id: '1', user: 'bob' })).toBe('over')
  })
})

describe('the phone', () => {
  it('works with a storage that fails, and leaves no timer when it stops', async () => {
    const fail = () => Promise.reject(new Error('full'))
    const phone = await ringing({ storage: { getItem: fail, setItem: fail, removeItem: fail } })
    await phone.answer()
    phone.stop()
    expect(vi.getTimerCount()).toBe(0)
  })

  it('does not keep tokens that arrive after the user has signed out', async () => {
    routes['/v1/app'] = () => Response.json({ oidc: { issuer: 'https://provider', client_id: 'phone', token_path: '/v1/app/token' } })
    routes['/v1/app/token'] = () => later(100, Response.json({ id_token: 'second' }))
    const provider = new ProviderTokens('https://a')
    await provider.keep({ id_token: 'first', refresh_token: 'again' })
    const renewed = provider.token(true)
    await pass(50)
    await provider.signOut()
    await pass(50)
    expect([await renewed, await provider.token(false)]).toEqual([undefined, undefined])
  })

  it('names a wrong option', () => {
    expect(() => newPhone({ urls: 'call.example.org' })).toThrow('write it as https://call.example.org')
    expect(() => newPhone({ WebSocket: undefined })).toThrow('the package ws')
  })
})
