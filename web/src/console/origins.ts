// Client locations, as the nodes report them.
import type { Origin } from './answer'
import { asText } from './format'
import type { MeshNode } from './model'

export type Speed = 'fast' | 'fair' | 'slow' | 'unmeasured'

export const speedLabel: Record<Speed, string> = { fast: 'Under 50 ms', fair: '50 to 150 ms', slow: 'Over 150 ms', unmeasured: 'Not measured' }

export const speedOf = (rttMs: number): Speed => (rttMs <= 0 ? 'unmeasured' : rttMs < 50 ? 'fast' : rttMs <= 150 ? 'fair' : 'slow')

/** The clients of one place at the nodes of one region. */
export interface ClientPlace {
  id: string
  name: string
  /** Longitude and latitude; absent for clients without a place. */
  at?: [number, number]
  region: string
  clients: number
  /** The nodes' medians, weighted by their measured clients; 0 if unknown. */
  rttMs: number
  km?: number
}

export interface ClientPicture {
  /** The slowest come first. */
  places: ClientPlace[]
  leftOut: number
  attributions: string[]
}

const countries = new Intl.DisplayNames('en', { type: 'region' })

/** The city is only near the clients, and may be in another country. */
export function placeName(p: Pick<Origin, 'known' | 'country' | 'city' | 'by_rule' | 'rule' | 'latitude' | 'longitude'>): string {
  if (p.by_rule) return p.rule ? asText(p.rule) : 'A rule of geo.networks'
  if (!p.known) return 'Unknown location'
  const country = /^[A-Z]{2}$/.test(p.country ?? '') ? countries.of(p.country!) : ''
  const near = p.city ? asText(p.city) : `${Math.abs(p.latitude)}° ${p.latitude < 0 ? 'S' : 'N'} ${Math.abs(p.longitude)}° ${p.longitude < 0 ? 'W' : 'E'}`
  return country ? `${country}, near ${near}` : `Near ${near}`
}

export function clientPicture(nodes: MeshNode[]): ClientPicture {
  const places = new Map<string, ClientPlace & { measured: number }>()
  for (const n of nodes) for (const o of n.view?.origins?.places ?? []) {
    const id = JSON.stringify([n.region, o.known, o.latitude, o.longitude, o.country, o.by_rule, o.rule])
    const p = places.get(id) ?? {
      id, name: placeName(o), at: o.known ? [o.longitude, o.latitude] : undefined, region: n.region, clients: 0, measured: 0, rttMs: 0, km: o.distance_km,
    }
    p.clients += o.clients
    p.measured += o.measured
    if (o.measured > 0) p.rttMs += ((o.rtt_ms ?? 0) - p.rttMs) * (o.measured / p.measured)
    places.set(id, p)
  }
  return {
    places: [...places.values()].sort((x, y) => y.rttMs - x.rttMs || y.clients - x.clients || x.id.localeCompare(y.id)),
    leftOut: nodes.reduce((sum, n) => sum + (n.view?.origins?.clients_left_out ?? 0), 0),
    attributions: [...new Set(nodes.flatMap((n) => n.view?.origins?.attribution ?? []))],
  }
}
