import { afterEach, describe, expect, it, vi } from 'vitest'
import { projectOf, withProject } from './project'

const signedBy = (iss: string) => `e30.${Buffer.from(JSON.stringify({ iss })).toString('base64url')}.`
const ofShop = signedBy('mpk_my-shop_Ab3dEf6hJk9m')

it.each([
  ['', '', undefined],
  ['?project=default', '', undefined],
  ['?project=shop', '', 'shop'],
  ['?project=other', `#user=${ofShop}`, 'my-shop'],
  ['', `#token=${ofShop}`, 'my-shop'],
  ['?project=shop', `#user=${signedBy('devkey')}`, undefined],
  ['?project=shop', `#user=${signedBy('mpk_default_Ab3dEf6hJk9m')}`, undefined],
  ['?project=shop', `#user=${signedBy('https://id.example.org')}`, 'shop'],
  ['?project=shop', '#user=nonsense', 'shop'],
  ['', '#join=MY-SHOP-ABCDEFGHIJKLMNOPQRSTUVWXYZ', 'my-shop'],
  ['?project=shop', '#join=ABCDEFGHIJKLMNOPQRSTUVWXYZ', undefined],
])('finds the project of a URL (%#)', (search, hash, id) => expect(projectOf(search, hash)).toBe(id))

it('leaves a URL of the default project as it is', () => {
  expect(['http://h/?app#a', 'http://h/?project=shop'].map((href) => withProject(href, undefined))).toEqual(['http://h/?app#a', 'http://h/'])
})

describe('two projects in one browser', () => {
  const stored = new Map<string, string>()
  const asked: string[] = []
  let left = ''

  /** Loads the page anew. */
  function open(search: string) {
    const location = Object.assign(new URL(`https://mesh.example.org/${search}`), { assign: (url: string) => (left = url) })
    const localStorage = { getItem: (key: string) => stored.get(key) ?? null, setItem: stored.set.bind(stored), removeItem: stored.delete.bind(stored) }
    vi.stubGlobal('location', location)
    vi.stubGlobal('localStorage', localStorage)
    vi.stubGlobal('document', {})
    vi.stubGlobal('matchMedia', () => ({ matches: false }))
    vi.stubGlobal('window', { self: { location }, location, localStorage, addEventListener: () => undefined })
    vi.stubGlobal('fetch', async (url: string) => {
      asked.push(url)
      const issuer = 'https://id.example.org'
      if (url.includes('/v1/users/me')) return Response.json({ id: 'alice' })
      if (url.includes('/v1/app/token')) return Response.json({ id_token: 'renewed' })
      if (url.includes('/v1/app')) return Response.json({ oidc: { issuer, client_id: 'app', token_path: `/v1/app/token${new URL(url).search}` } })
      return Response.json({ issuer, authorization_endpoint: `${issuer}/auth` })
    })
    vi.resetModules()
    return Promise.all([import('./phone/signin'), import('./phone/accounts')]).then(([signin, accounts]) => ({ ...signin, ...accounts }))
  }
  afterEach(() => {
    vi.unstubAllGlobals()
    stored.clear()
    asked.length = 0
    left = ''
  })

  it('keeps the accounts of the same user apart', async () => {
    const first = await (await open('')).signInWithToken(signedBy('devkey'))
    const shop = await open('?project=my-shop')
    expect(shop.findAccount('alice')).toBeUndefined()
    expect((await shop.signInWithToken(ofShop))?.device).not.toBe(first?.device)
    shop.forgetAccount('alice')
    expect((await open('')).findAccount('alice')).toEqual(first)
  })

  it('takes a token of another project to the page of that project', async () => {
    expect(await (await open('?app')).signInWithToken(ofShop)).toBeUndefined()
    expect([left, stored.size]).toEqual([`https://mesh.example.org/?app=&project=my-shop#user=${ofShop}`, 0])
  })

  it('returns from the identity provider to the project', async () => {
    void (await open('?project=shop')).signInAtProvider() // it never resolves, since the page is left
    await vi.waitUntil(() => left, { timeout: 300_000 })
    expect(asked[0]).toBe('https://mesh.example.org/v1/app?project=shop')
    expect(new URL(left).searchParams.get('redirect_uri')).toBe('https://mesh.example.org/?project=shop')
  })

  it('uses and renews only the tokens of its own provider', async () => {
    const account = { user: 'alice', device: 'laptop' }
    stored.set('meridian.tokens', '{"id_token":"of default","refresh_token":"r"}')
    const shop = await open('?project=shop')
    expect(await shop.tokenOf(account, false)).toBeUndefined()
    stored.set('shop/meridian.tokens', '{"id_token":"of shop","refresh_token":"r"}')
    expect(await shop.tokenOf(account, true)).toBe('renewed')
    expect(asked.at(-1)).toBe('https://mesh.example.org/v1/app/token?project=shop')
    expect(await (await open('')).tokenOf(account, false)).toBe('of default')
  })
})
