import { describe, expect, it } from 'vitest'
import { fetchMesh, type Answer, type Flow, type LinkView, type NodeStatus, type NodeView } from './answer'
import { asText, bits, ms, percent } from './format'
import { linesOf, meshOf, stationsOf } from './model'
import { roomPicture } from './paths'

const node = (id: string, more: Partial<NodeStatus> = {}): NodeStatus => ({
  id, region: id.replace(/-\d$/, ''), url: '', version: 'v1', latitude: 1, longitude: 2, state: 'alive', draining: false, cpu: 0.1, egress_bits_per_second: 0, participants: 1, capacity: 0, ...more,
})
const link = (peer: string, more: Partial<LinkView> = {}): LinkView => ({
  peer, state: 'up', rtt_ms: 80, loss: 0, residual_loss: 0, lanes: 4, send_bits_per_second: 1e6, receive_bits_per_second: 0, rate_state: 'unlimited', queue_ms: 0, withheld_flows: 0, flows: [], flow_count: 0, ...more,
})
const view = (links: LinkView[], more: Partial<NodeView> = {}): NodeView => ({ version: 'v1', uptime_seconds: 1, links, rooms: [], ...more })
const answer = (nodes: NodeStatus[], views: Record<string, NodeView | string>): Answer => ({
  node: nodes[0]!.id, time: '', ownership: { leader: '', term: 1, voters: [] }, nodes,
  views: Object.entries(views).map(([id, v]) => (typeof v === 'string' ? { node: id, problem: v } : { node: id, view: v })),
})
const flow = (source: string, direction: Flow['direction'], encodings = ['0']): Flow => ({ room: 'r', source, direction, kind: 'video', encodings })

describe('the mesh', () => {
  it('keeps rooms of the same name in two projects apart', () => {
    const standup = (participants: number, project?: string) => ({ name: 'standup', project, owner: 'a', epoch: 1, created_at: '', participants, flows_out: 0 })
    const { rooms } = meshOf(answer([node('a'), node('b')], { a: view([], { rooms: [standup(1), standup(2, 'shop')] }), b: view([], { rooms: [standup(3, 'shop')] }) }))
    expect(rooms).toMatchObject([{ project: 'shop', participants: 5, nodes: ['a', 'b'] }, { project: undefined, participants: 1, nodes: ['a'] }])
  })
  it('combines both ends of a link: loss from the receiver, queueing delay from the sender', () => {
    const mesh = meshOf(answer([node('a'), node('b')], { a: view([link('b', { queue_ms: 7, loss: 0.02 })]), b: view([link('a', { loss: 0.05, residual_loss: 0.001 })]) }))
    expect(mesh.links).toHaveLength(1)
    expect(mesh.links[0]!.directions[0]).toMatchObject({ from: 'a', to: 'b', queueMs: 7, loss: 0.05, residual: 0.001 })
    expect(mesh.links[0]!.directions[1]).toMatchObject({ from: 'b', to: 'a', queueMs: 0, loss: 0.02 })
    expect(mesh.links[0]!.health).toBe('up')
  })
  it.each([
    [{ state: 'down' }, { state: 'down' }, 'down'],
    [{ state: 'down' }, {}, 'doubtful'],
    [{ state: 'suspect' }, {}, 'doubtful'],
    [{ state: 'connecting' }, { state: 'connecting' }, 'doubtful'],
    [{ residual_loss: 0.02 }, {}, 'doubtful'],
    [{ queue_ms: 150 }, {}, 'doubtful'],
    [{ withheld_flows: 1 }, {}, 'doubtful'],
  ])('judges %j and %j as %s', (a, b, health) => {
    const judged = meshOf(answer([node('a'), node('b')], { a: view([link('b', a)]), b: view([link('a', b)]) })).links[0]!
    expect(judged.health).toBe(health)
    expect(judged.why).not.toBe('')
  })
  it('omits links to nodes that have left', () => {
    expect(meshOf(answer([node('a')], { a: view([link('x')]) })).links).toEqual([])
  })
  it('distinguishes nodes without an answer, failed nodes and nodes that left', () => {
    const before = meshOf(answer([node('a'), node('b'), node('c', { draining: true })], { a: view([]), b: view([]), c: view([]) }))
    expect(before.nodes.map((n) => n.health)).toEqual(['up', 'up', 'up'])
    const now = meshOf(answer([node('a'), node('d'), node('e', { state: 'suspect' })], { a: view([]), d: 'no answer in time', e: 'no answer in time' }), before)
    expect(now.nodes.map((n) => [n.id, n.health, n.why])).toEqual([['a', 'up', ''], ['b', 'down', 'gone'], ['d', 'doubtful', 'no answer in time'], ['e', 'down', 'no answer in time']])
    expect(meshOf(answer([node('b')], { b: view([]) }), now).nodes.find((n) => n.id === 'b')!.health).toBe('up')
  })
  it('shows a node as down that died before the page was opened, until it is revoked', () => {
    const live = answer([node('a')], { a: view([link('c', { state: 'down' })]), c: 'down', old: 'down' })
    const missing = [{ node: 'c', region: 'eu', latitude: 3, longitude: 4 }, { node: 'old', latitude: 0, longitude: 0 }]
    const mesh = meshOf({ ...live, missing })
    expect(mesh.nodes.map((n) => [n.id, n.health])).toEqual([['old', 'down'], ['a', 'up'], ['c', 'down']])
    const stations = stationsOf(mesh.nodes)
    expect(stations.map((s) => [s.region, s.latitude, s.health])).toEqual([['a', 1, 'up'], ['eu', 3, 'down']])
    expect(linesOf(mesh, stations).map((l) => l.health)).toEqual(['down'])
    expect(meshOf(answer([node('a')], { a: view([]) }), mesh).nodes.map((n) => n.id)).toEqual(['a'])
  })
  it('sums rooms over nodes, with the owner of the highest epoch', () => {
    const here = { name: 'r', created_at: '', flows_out: 2, participants: 1 }
    const mesh = meshOf(answer([node('a'), node('b'), node('c')], {
      a: view([], { rooms: [{ ...here, owner: 'a', epoch: 4 }] }),
      b: view([], { rooms: [{ ...here, owner: 'b', epoch: 5 }] }),
      c: view([], { rooms: [{ ...here, owner: '', epoch: 0, participants: 0, flows_out: 0 }], rooms_left_out: 3 }),
    }))
    expect(mesh.rooms).toEqual([{ name: 'r', owner: 'b', epoch: 5, participants: 2, flows: 4, nodes: ['a', 'b'] }])
    expect(mesh.roomsLeftOut).toBe(3)
  })
  it('does not count a recorder as a person', () => {
    const here = { name: 'r', owner: 'a', epoch: 1, created_at: '', flows_out: 0 }
    const mesh = meshOf(answer([node('a', { participants: 3 }), node('b', { participants: 9 })], {
      a: view([], { rooms: [{ ...here, participants: 3, helpers: 1 }] }),
      b: view([], { rooms: [{ ...here, participants: 1, helpers: 1 }], rooms_left_out: 8 }),
    }))
    expect(mesh.rooms).toMatchObject([{ participants: 2, nodes: ['a', 'b'] }])
    expect(mesh.nodes.map((n) => n.people)).toEqual([2, 8])
  })
  it('shows the nodes of a region as one point and their links as one line', () => {
    const mesh = meshOf(answer([node('us-1'), node('us-2', { draining: true }), node('eu-1')], {
      'us-1': view([link('eu-1', { rtt_ms: 90 }), link('us-2')]), 'us-2': view([link('eu-1', { state: 'suspect' })]), 'eu-1': 'silent',
    }))
    const stations = stationsOf(mesh.nodes)
    expect(stations.map((s) => [s.region, s.nodes.length, s.health, s.draining])).toEqual([['eu', 1, 'doubtful', false], ['us', 2, 'up', true]])
    expect(linesOf(mesh, stations).map((l) => [l.id, l.health, l.rttMs])).toEqual([['eu us', 'doubtful', 80]])
  })
})

describe('the paths of a room', () => {
  const person = (id: string, at: string, sources: string[]) => ({
    id, identity: id, node: at, region: at, state: 'active', sources: sources.map((s) => ({ id: s, kind: 'video' as const, type: 'camera', muted: false })),
  })
  const mesh = () => meshOf(answer([node('a'), node('b'), node('c'), node('d')], {
    a: view([link('b', { flows: [flow('S', 'send'), flow('T', 'send')] }), link('c', { rtt_ms: 300, flows: [flow('S', 'send', [])] })], { room: { participants: [person('ada', 'a', ['S', 'T'])], watchers: {} } }),
    b: view([link('a'), link('c', { rtt_ms: 40, queue_ms: 5, flows: [flow('S', 'send'), flow('T', 'send')] })]),
    c: view([link('b', { residual_loss: 0.1 }), link('a')], { room: { participants: [person('bob', 'c', [])], watchers: { S: 1, T: 1 } } }),
    d: view([], { room: { participants: [person('eve', 'd', [])], watchers: { S: 1 } } }),
  }))
  it('include relays but no standby flows, and sum delays', () => {
    const picture = roomPicture(mesh())
    expect(picture.paths).toHaveLength(1) // d receives nothing yet
    expect(picture.paths[0]).toMatchObject({ nodes: ['a', 'b', 'c'], delayMs: 40 + 20 + 5 })
    expect(picture.paths[0]!.residual).toBeCloseTo(0.1)
    expect(picture.paths[0]!.sources.map((s) => s.source.id)).toEqual(['S', 'T'])
    expect(picture.relays).toEqual(['b'])
    expect(picture.watchers.get('S')).toBe(2)
  })
  it('terminate if the nodes report a loop', () => {
    const round = meshOf(answer([node('a'), node('b'), node('c')], {
      a: view([], { room: { participants: [person('ada', 'a', ['S'])], watchers: {} } }),
      b: view([link('c', { flows: [flow('S', 'send')] })]),
      c: view([link('b', { flows: [flow('S', 'send')] })], { room: { participants: [], watchers: { S: 1 } } }),
    }))
    expect(roomPicture(round).paths).toEqual([])
  })
})

describe('fetchMesh', () => {
  const reply = (status: number, body: unknown) => async () => new Response(JSON.stringify(body), { status })
  it('sends the token only in a header', async () => {
    let seen: [string, RequestInit] | undefined
    await fetchMesh('sesame', { room: 'a/b' }, undefined, async (url, init) => {
      seen = [String(url), init!]
      return new Response('{}')
    })
    expect(seen![0]).toBe('v1/mesh?room=a%2Fb')
    expect(seen![1].headers).toEqual({ Authorization: 'Bearer sesame' })
  })
  it('distinguishes a wrong token from a failing node', async () => {
    await expect(fetchMesh('x', {}, undefined, reply(401, { error: 'wrong', hint: 'send the right one' }))).rejects.toMatchObject({ kind: 'token', message: 'wrong: send the right one' })
    await expect(fetchMesh('x', {}, undefined, reply(503, {}))).rejects.toMatchObject({ kind: 'silent' })
    await expect(fetchMesh('zwölf', {})).rejects.toMatchObject({ kind: 'token' })
    await expect(fetchMesh('x', {}, undefined, () => Promise.reject(new TypeError('no route')))).rejects.toMatchObject({ kind: 'silent' })
  })
})

it('formats numbers', () => {
  expect([ms(0), ms(3.14), ms(80.4)]).toEqual(['–', '3.1 ms', '80 ms'])
  expect([percent(0), percent(0.0004), percent(0.012), percent(0.5)]).toEqual(['0 %', '< 0.1 %', '1.2 %', '50 %'])
  expect([bits(0), bits(100), bits(2.5e6), bits(3e9)]).toEqual(['–', '1 kbit/s', '2.5 Mbit/s', '3.0 Gbit/s'])
})

describe('names chosen by users', () => {
  it.each(['standup', 'Stand Up', 'Zoë-🎈', 'ada@example.org'])('shows %s unchanged', (name) => expect(asText(name)).toBe(name))
  it.each([
    ['a\nb', '"a\\nb"'], ['x  y', '"x  y"'], ['', '""'], ['\u202egnp', '"\\u202egnp"'], ['a\u009bb', '"a\\u009bb"'], ['Bob: camera · Eve', '"Bob: camera · Eve"'],
  ])('puts %j in quotes', (name, shown) => expect(asText(name)).toBe(shown))
})

it('names the nodes whose loss would cost something', () => {
  expect(meshOf({
    node: 'a', time: '', nodes: [], views: [], ownership: { leader: 'a', term: 1, voters: [] },
    single_points_of_failure: [{ node: 'a', holds: 'the only copy of the calls database' }],
  }).singlePoints).toEqual(['a has the only copy of the calls database'])
})

it('says the failure tolerance while there is a leader', () => {
  const of = (leader: string, failure_tolerance?: number) => meshOf({
    node: 'a', time: '', nodes: [], views: [], ownership: { leader, term: 1, voters: [] }, failure_tolerance,
  }).tolerance
  expect([of('a', 0), of('a', 1), of('', 0), of('a')]).toEqual([
    'none', 'the quorum survives the loss of 1 of the live voters',
    undefined, undefined,
  ])
})
