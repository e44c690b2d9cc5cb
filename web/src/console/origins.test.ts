import { describe, expect, it } from 'vitest'
import type { Origin, Origins } from './answer'
import { fetchExplanation, learnedText } from './explanation'
import type { MeshNode } from './model'
import { clientPicture, placeName, speedOf } from './origins'

const cairo: Origin = { known: true, country: 'EG', city: 'Cairo', latitude: 30, longitude: 31, clients: 1, measured: 1, rtt_ms: 60, distance_km: 3975 }
const nowhere: Origin = { known: false, latitude: 0, longitude: 0, clients: 2, measured: 0 }
const node = (id: string, origins?: Origins) => ({ id, region: id.replace(/-\d$/, ''), view: { origins } }) as MeshNode

describe('where clients come from', () => {
  it('joins the nodes of a region, and puts the slowest first', () => {
    const picture = clientPicture([
      node('eu-1', { places: [nowhere, cairo], attribution: 'DB-IP', clients_left_out: 2 }),
      node('eu-2', { places: [{ ...cairo, clients: 5, measured: 3, rtt_ms: 100 }], attribution: 'DB-IP', clients_left_out: 3 }),
      node('eu-3', { places: [{ ...cairo, measured: 0, rtt_ms: undefined }] }),
      node('me-1', { places: [{ ...cairo, rtt_ms: 172 }] }),
    ])
    expect(picture.places.map((p) => [p.name, p.region, p.clients, p.rttMs, p.at])).toEqual([
      ['Egypt, near Cairo', 'me', 1, 172, [31, 30]], ['Egypt, near Cairo', 'eu', 7, 90, [31, 30]], ['Unknown location', 'eu', 2, 0, undefined],
    ])
    expect(picture).toMatchObject({ leftOut: 5, attributions: ['DB-IP'] })
  })
  it('has no place for a node without clients, or a silent one', () => {
    expect(clientPicture([node('idle', { places: [] }), { id: 'silent' } as MeshNode]).places).toEqual([])
  })
  it.each([
    [{ city: undefined, latitude: -3, longitude: -60, country: 'BR' }, 'Brazil, near 3° S 60° W'],
    [{ country: '?!' }, 'Near Cairo'],
    [{ by_rule: true }, 'A rule of geo.networks'],
    [{ by_rule: true, rule: 'a\u202eb' }, '"a\\u202eb"'],
  ])('names %j', (more, name) => expect(placeName({ ...cairo, ...more })).toBe(name))
  it('has four colours', () => expect([0, 49, 50, 150, 151].map(speedOf)).toEqual(['unmeasured', 'fast', 'fair', 'fair', 'slow']))
})

describe('the explanation', () => {
  const answering = (body: unknown, status = 200) => (() => Promise.resolve(new Response(JSON.stringify(body), { status }))) as typeof fetch
  it.each([
    [{ edges: [{}], why: { client_ip_ignored: true } }, 200, 'token', /admin token/],
    [{ edges: [] }, 200, 'silent', /no edge is healthy/],
    [{ error: 'client_ip is not an IP address' }, 400, 'silent', /not an IP address/],
  ])('does not show %j', async (body, status, kind, message) => {
    await expect(fetchExplanation('', '41.33.0.7', '', undefined, answering(body, status))).rejects.toMatchObject({ kind, message: expect.stringMatching(message) as string })
  })
  it('says what was learned from how many calls', () => {
    const l = { rtt_ms: 51, spread_ms: 3.2, loss: 0.012, calls: 13.6, trusted: true, of_provider: false }
    expect(learnedText(l)).toBe('51 ms ± 3, 1.2 % loss from 14 calls')
    expect(learnedText({ ...l, spread_ms: 0, loss: 0, calls: 0.4, trusted: false })).toBe('51 ms from 1 call, too few to override GeoIP')
    expect(learnedText({ ...l, of_provider: true })).toMatch(/14 calls of its provider$/)
    expect(learnedText()).toBe('Nothing')
  })
})
