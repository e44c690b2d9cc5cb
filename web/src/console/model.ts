// The console's model of the mesh, computed from the nodes' reports. Pure functions without clock or network.
import type { Answer, LinkView, MissingNode, NodeStatus, NodeView, RoomHere } from './answer'
import { timeText } from './format'

export type Health = 'up' | 'doubtful' | 'down'

const order: Health[] = ['up', 'doubtful', 'down']
export const worst = (all: Health[]): Health => order[Math.max(0, ...all.map((h) => order.indexOf(h)))]!
export const best = (all: Health[]): Health => order[Math.min(2, ...all.map((h) => order.indexOf(h)))]!

export interface MeshNode extends NodeStatus {
  health: Health
  /** Reason of the health; empty without a problem. */
  why: string
  view?: NodeView
  /** 0 to 1: the larger of processor load and used capacity. */
  load: number
  /** The participants without recorders, agents and hidden ones. */
  people: number
}

/** One direction of a link. */
export interface Direction {
  from: string
  to: string
  rttMs: number
  /** Shares of packets from 0 to 1, before and after repair, as the receiver counts them. */
  loss: number
  residual: number
  queueMs: number
  bits: number
}

export interface MeshLink {
  id: string
  a: string
  b: string
  health: Health
  why: string
  directions: [Direction, Direction]
  flows: number
}

export interface MeshRoom {
  name: string
  /** Absent for the default project. */
  project?: string
  owner: string
  epoch: number
  participants: number
  flows: number
  nodes: string[]
}

export interface Mesh {
  asked: string
  leader: string
  voters: string[]
  /** In the words of `meridian status`; undefined without a leader. */
  tolerance?: string
  /** What the loss of a node would cost, for each one whose loss would cost something. */
  singlePoints: string[]
  nodes: MeshNode[]
  links: MeshLink[]
  rooms: MeshRoom[]
  roomsLeftOut: number
}

// Limits beyond which participants notice a link's quality. It is doubtful then, even if it is up.
const badResidual = 0.01
const badQueueMs = 100

/** before is the previous mesh. An autoscaled node that has disappeared since, without draining, is shown as down too. */
export function meshOf(answer: Answer, before?: Mesh): Mesh {
  const views = new Map(answer.views.map((v) => [v.node, v]))
  const nodes = answer.nodes.map((n) => meshNode(n, views.get(n.id)))
  nodes.push(...(answer.missing ?? []).filter((m) => !nodes.some((n) => n.id === m.node)).map(missingNode))
  for (const old of before?.nodes ?? []) {
    if (nodes.some((n) => n.id === old.id) || old.draining || old.state === 'missing') continue
    nodes.push({ ...old, health: 'down', why: 'gone', view: undefined, participants: 0, people: 0, load: 0 })
  }
  nodes.sort((x, y) => x.region.localeCompare(y.region) || x.id.localeCompare(y.id))
  return {
    asked: answer.node,
    leader: answer.ownership.leader,
    voters: answer.ownership.voters,
    tolerance: toleranceOf(answer),
    singlePoints: (answer.single_points_of_failure ?? []).map(({ node, holds }) => `${node} has ${holds}`),
    nodes,
    links: linksOf(nodes),
    rooms: roomsOf(nodes),
    roomsLeftOut: Math.max(0, ...nodes.map((n) => n.view?.rooms_left_out ?? 0)),
  }
}

function toleranceOf({ ownership, failure_tolerance: voters }: Answer): string | undefined {
  if (!ownership.leader || voters === undefined) return undefined
  return voters ? `the quorum survives the loss of ${voters} of the live voters` : 'none'
}

function meshNode(n: NodeStatus, answer?: { problem?: string; view?: NodeView }): MeshNode {
  const load = Math.min(1, Math.max(n.cpu, n.capacity > 0 ? n.participants / n.capacity : 0))
  const view = answer?.view
  if (view) return { ...n, load, people: peopleOf(n, view), view, health: 'up', why: '' } // it has just answered
  const silent = answer?.problem ?? 'not queried yet'
  return { ...n, load, people: n.participants, health: n.state === 'alive' ? 'doubtful' : 'down', why: silent }
}

function missingNode({ node: id, last_seen: seen, region = '', latitude, longitude }: MissingNode): MeshNode {
  return {
    id, region, latitude, longitude, url: '', version: '–', state: 'missing', draining: false,
    cpu: 0, egress_bits_per_second: 0, participants: 0, capacity: 0, load: 0, people: 0,
    health: 'down', why: seen ? `missing since ${timeText(seen)}` : 'missing',
  }
}

const peopleIn = (room: RoomHere) => room.participants - (room.helpers ?? 0)

/** The count of a node comes by gossip, and may be older than its list of rooms. So it is used only if that list is not whole. */
function peopleOf(n: NodeStatus, view: NodeView): number {
  const sum = (of: (room: RoomHere) => number) => view.rooms.reduce((total, room) => total + of(room), 0)
  return Math.max(sum(peopleIn), view.rooms_left_out ? n.participants - sum((room) => room.helpers ?? 0) : 0)
}

function linksOf(nodes: MeshNode[]): MeshLink[] {
  const ends = new Map<string, Map<string, LinkView>>()
  for (const n of nodes) for (const l of n.view?.links ?? []) {
    const id = [n.id, l.peer].sort().join(' ')
    if (!ends.has(id)) ends.set(id, new Map())
    ends.get(id)!.set(n.id, l)
  }
  const known = new Set(nodes.map((n) => n.id))
  const links: MeshLink[] = []
  for (const [id, views] of ends) {
    const [a, b] = id.split(' ') as [string, string]
    if (!known.has(a) || !known.has(b)) continue
    const [ofA, ofB] = [views.get(a), views.get(b)]
    const directions: [Direction, Direction] = [direction(a, b, ofA, ofB), direction(b, a, ofB, ofA)]
    links.push({ id, a, b, directions, ...judge([...views.values()], directions), flows: Math.max(ofA?.flow_count ?? 0, ofB?.flow_count ?? 0) })
  }
  return links.sort((x, y) => x.id.localeCompare(y.id))
}

function direction(from: string, to: string, sender?: LinkView, receiver?: LinkView): Direction {
  return {
    from,
    to,
    rttMs: sender?.rtt_ms || receiver?.rtt_ms || 0,
    loss: receiver?.loss ?? 0,
    residual: receiver?.residual_loss ?? 0,
    queueMs: sender?.queue_ms ?? 0,
    bits: sender?.send_bits_per_second ?? receiver?.receive_bits_per_second ?? 0,
  }
}

function judge(views: LinkView[], directions: Direction[]): { health: Health; why: string } {
  const states = views.map((v) => v.state)
  if (states.every((s) => s === 'down')) return { health: 'down', why: 'no connection' }
  if (states.includes('down')) return { health: 'doubtful', why: 'down in one direction' }
  if (states.includes('suspect')) return { health: 'doubtful', why: 'probes are unanswered' }
  if (states.includes('connecting')) return { health: 'doubtful', why: 'connecting' }
  if (directions.some((w) => w.residual >= badResidual)) return { health: 'doubtful', why: 'residual packet loss' }
  if (directions.some((w) => w.queueMs >= badQueueMs)) return { health: 'doubtful', why: 'queuing delay' }
  if (views.some((v) => v.withheld_flows > 0)) return { health: 'doubtful', why: 'bandwidth-limited' }
  return { health: 'up', why: '' }
}

function roomsOf(nodes: MeshNode[]): MeshRoom[] {
  const rooms = new Map<string, MeshRoom>()
  for (const n of nodes) for (const r of n.view?.rooms ?? []) {
    const key = `${r.project ?? ''}/${r.name}`
    const room = rooms.get(key) ?? { name: r.name, project: r.project, owner: '', epoch: 0, participants: 0, flows: 0, nodes: [] }
    if (r.epoch >= room.epoch && r.owner) Object.assign(room, { owner: r.owner, epoch: r.epoch }) // a higher epoch is newer
    room.participants += peopleIn(r)
    room.flows += r.flows_out
    if (r.participants > 0) room.nodes.push(n.id)
    rooms.set(key, room)
  }
  return [...rooms.values()].sort((x, y) => y.participants - x.participants || x.name.localeCompare(y.name))
}

/** All nodes of a region, shown at one point of the map. */
export interface Station {
  region: string
  latitude: number
  longitude: number
  nodes: MeshNode[]
  health: Health
  draining: boolean
  load: number
}

export function stationsOf(nodes: MeshNode[]): Station[] {
  const stations = new Map<string, Station>()
  for (const n of nodes.filter((n) => n.region)) {
    const s = stations.get(n.region)
    if (s) s.nodes.push(n)
    else stations.set(n.region, { region: n.region, latitude: n.latitude, longitude: n.longitude, nodes: [n], health: 'up', draining: false, load: 0 })
  }
  for (const s of stations.values()) {
    // A region is down if all its nodes are, and doubtful if some are.
    s.health = best(s.nodes.map((n) => n.health)) === 'down' ? 'down' : s.nodes.some((n) => n.health !== 'up') ? 'doubtful' : 'up'
    s.draining = s.nodes.some((n) => n.draining)
    s.load = s.nodes.reduce((sum, n) => sum + n.load, 0) / s.nodes.length
  }
  return [...stations.values()]
}

/** All links between two regions, as one line of the map. */
export interface Line {
  id: string
  from: Station
  to: Station
  health: Health
  rttMs: number
  links: MeshLink[]
}

export function linesOf(mesh: Pick<Mesh, 'nodes' | 'links'>, stations: Station[]): Line[] {
  const at = new Map(stations.flatMap((s) => s.nodes.map((n) => [n.id, s] as const)))
  const lines = new Map<string, Line>()
  for (const l of mesh.links.filter((l) => at.has(l.a) && at.has(l.b))) {
    const [from, to] = [at.get(l.a)!, at.get(l.b)!].sort((x, y) => x.region.localeCompare(y.region)) as [Station, Station]
    if (from === to) continue
    const id = `${from.region} ${to.region}`
    const line = lines.get(id) ?? { id, from, to, health: 'up', rttMs: 0, links: [] }
    line.links.push(l)
    lines.set(id, line)
  }
  for (const line of lines.values()) {
    line.health = worst(line.links.map((l) => l.health))
    line.rttMs = Math.min(...line.links.map((l) => l.directions[0].rttMs).filter((ms) => ms > 0), Infinity)
    if (!Number.isFinite(line.rttMs)) line.rttMs = 0
  }
  return [...lines.values()]
}
