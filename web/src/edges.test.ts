import { afterEach, describe, expect, it, vi } from 'vitest'
import { remember } from '@meridian/client/memory'
import { Mesh } from '@meridian/client/mesh'
import { Tokens } from '@meridian/client/tokens'
import { candidates, type Edge, EdgeError, fastest, hasOpenTokens, listEdges, regionLabel, regions, requestGrant } from './edges'
import { grantOf } from './phone/line'

const edge = (region: string, port: number, more: Partial<Edge> = {}): Edge => ({ node: `${region}-1`, region, url: `ws://127.0.0.1:${port}`, http: `http://127.0.0.1:${port}`, ...more })
const edges = [edge('us-east', 7880), edge('eu-west', 7890), edge('ap-south', 7900)]
const answer = (body: unknown, status = 200) => new Response(typeof body === 'string' ? body : JSON.stringify(body), { status })

describe('candidates', () => {
  const grant = { server_url: 'ws://127.0.0.1:7890/', participant_token: 't', edges }

  it('tries the granted edge first, then the ranked list, each once', () => {
    expect(candidates(grant).map((c) => c.region)).toEqual(['eu-west', 'us-east', 'ap-south'])
  })
  it('puts the chosen region first', () => {
    expect(candidates(grant, 'ap-south').map((c) => c.region)).toEqual(['ap-south', 'eu-west', 'us-east'])
  })
  it('puts draining edges last', () => {
    const draining = { ...grant, server_url: 'ws://127.0.0.1:7900', edges: [edge('us-east', 7880, { draining: true }), ...edges.slice(1)] }
    expect(candidates(draining).map((c) => c.region)).toEqual(['ap-south', 'eu-west', 'us-east'])
  })
  it('includes a granted edge that is not in the list', () => {
    expect(candidates({ ...grant, server_url: 'wss://other' })[0]).toEqual({ url: 'wss://other', region: undefined })
  })
})

describe('measured edges', () => {
  const network = '192.0.2.0/24'
  const marked = edges.map((e) => ({ ...e, probe: true }))
  const body = { server_url: edges[0]!.url, participant_token: 't', edges: marked, client: { network } }
  for (const [region, rtt] of [['us-east', 150], ['eu-west', 90], ['ap-south', 30]] as const) remember(network, region, rtt)
  afterEach(() => void vi.unstubAllGlobals())

  it.each([[undefined, ['ap-south', 'eu-west', 'us-east']], ['81.2.69.142', ['us-east', 'eu-west', 'ap-south']]])('for the pretended address %s are tried as %j', async (clientIp, want) => {
    const grant = await fastest(await requestGrant({ room: 'r', identity: 'ada', clientIp }, [], async () => answer(body)))
    expect(candidates(grant).map((c) => c.region)).toEqual(want)
  })

  it("make the app ask for the edges of a call's room, but only if the mesh has chosen another region", async () => {
    const fetcher = vi.fn(async (_: string, init?: RequestInit) => answer(new Headers(init?.headers).get('Authorization') === 'Bearer t' ? { ...body, edges: marked.slice(0, 2) } : body))
    vi.stubGlobal('fetch', fetcher)
    const mesh = new Mesh('https://mesh.example.org', new Tokens('user'))
    await mesh.locate()
    expect((await fastest(grantOf(await mesh.connection(edges[2]!.url, 't')))).server_url).toBe(edges[2]!.url)
    expect(fetcher).toHaveBeenCalledOnce()
    expect(candidates(await fastest(grantOf(await mesh.connection(edges[0]!.url, 't')))).map((c) => c.region)).toEqual(['eu-west', 'us-east'])
  })
})

describe('requestGrant', () => {
  const req = { room: 'r', name: 'Ada', identity: 'ada-1' }

  it('asks the next node if the first does not answer', async () => {
    const urls: string[] = []
    const fetcher = async (url: string) => {
      urls.push(url)
      if (urls.length === 1) throw new TypeError('failed to fetch')
      return answer({ server_url: 'ws://x', participant_token: 't', edges })
    }
    const grant = await requestGrant(req, edges, fetcher as typeof fetch)
    expect(grant.edges).toHaveLength(3)
    expect(urls).toEqual(['v1/edge', 'http://127.0.0.1:7880/v1/edge'])
  })
  it('treats a rejection as final', async () => {
    let calls = 0
    const fetcher = async () => (calls++, answer('room name is too long', 400))
    await expect(requestGrant(req, edges, fetcher as unknown as typeof fetch)).rejects.toMatchObject({ kind: 'refused', status: 400, message: 'room name is too long' })
    expect(calls).toBe(1)
  })
  it('rejects an answer without a token', async () => {
    await expect(requestGrant(req, [], (async () => answer({ server_url: 'ws://x' })) as unknown as typeof fetch)).rejects.toBeInstanceOf(EdgeError)
  })
  it('returns error and hint of the node', async () => {
    const fetcher = (async () => answer({ error: 'an access token is needed', hint: 'send one' }, 401)) as unknown as typeof fetch
    await expect(requestGrant(req, [], fetcher)).rejects.toMatchObject({ kind: 'refused', message: 'An access token is needed. Send one.' })
  })
  it('distinguishes a mesh without a free edge from one that does not answer', async () => {
    await expect(requestGrant(req, [], (async () => answer('', 503)) as unknown as typeof fetch)).rejects.toMatchObject({ kind: 'no-edge' })
  })
  it('sends the access token', async () => {
    let auth: unknown
    const fetcher = (async (_: string, init: RequestInit) => ((auth = (init.headers as Record<string, string>).Authorization), answer({ server_url: 'ws://x', participant_token: 't' }))) as unknown as typeof fetch
    await requestGrant({ ...req, token: 'abc' }, [], fetcher)
    expect(auth).toBe('Bearer abc')
  })
  it('sends region and client address only when set', async () => {
    const seen: { url: string; body: string }[] = []
    const fetcher = (async (url: string, init: RequestInit) => {
      seen.push({ url, body: String(init.body) })
      return answer({ server_url: 'ws://x', participant_token: 't' })
    }) as unknown as typeof fetch
    await requestGrant(req, [], fetcher)
    await requestGrant({ ...req, region: 'eu-west', clientIp: '1.2.3.4' }, [], fetcher)
    expect(JSON.parse(seen[0]!.body)).toEqual({ room_name: 'r', participant_name: 'Ada', participant_identity: 'ada-1' })
    expect(seen[0]!.url).toBe('v1/edge')
    expect(seen[1]!.url).toBe('v1/edge?region=eu-west&client_ip=1.2.3.4')
  })
})

describe('lists', () => {
  it('omits invalid entries', async () => {
    const got = await listEdges(undefined, (async () => answer({ edges: [edges[0], { node: 'x' }, null, 7] })) as unknown as typeof fetch)
    expect(got.edges).toEqual([edges[0]])
  })
  it('treats an HTML page as an unreachable node', async () => {
    await expect(listEdges(undefined, (async () => answer('<html>')) as unknown as typeof fetch)).rejects.toMatchObject({ kind: 'unreachable' })
  })
  it('lists each region once', () => {
    expect(regions([...edges, edge('us-east', 7910), edge('sa-east', 1, { draining: true })]).map((e) => e.region)).toEqual(['us-east', 'eu-west', 'ap-south'])
  })
  it('labels regions', () => {
    expect(regionLabel('ap-south')).toBe('Asia Pacific South')
    expect(regionLabel('basement')).toBe('basement')
  })
})

it.each([
  [{ open_tokens: true }, true],
  [{ open_tokens: false }, false],
  [{}, false],
])('takes %j for open tokens: %j', async (body, open) => {
  expect(await hasOpenTokens(async () => Response.json(body))).toBe(open)
})
