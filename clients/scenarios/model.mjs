// Random sequences of what people with several devices do, and what must hold after each round of them. The README states the invariants.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { tokenOf } from './meshes.mjs'
import { Run } from './run.mjs'

const users = ['alice', 'bob', 'carol']
const regions = ['us-east', 'eu-west', 'ap-south']
const rounds = 20
/** The commands with which a device may take a call from the user's other device, or make the user leave one. */
const taking = ['answer', 'join', 'joinCall']
const networks = {
  online: { down: false, losesAnswers: false }, offline: { down: true, losesAnswers: false }, deaf: { down: false, losesAnswers: true }, asleep: { silence: true },
}

const partOf = (call, user) => call?.invitations.find((i) => i.user === user)
const isIn = (part) => part?.state === 'accepted' && !part.left_at
const idsOf = (calls) => calls.map((call) => call.id).sort()

/** Returns numbers from 0 to 1 (mulberry32). */
function randomOf(seed) {
  return () => {
    let t = (seed += 0x6d2b79f5)
    t = Math.imul(t ^ (t >>> 15), t | 1)
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61)
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32
  }
}

export class Model {
  #log = []
  /** By leg: the device that has shown it as its own. */
  #holders = new Map()
  /** By leg: the device whose user has ended it. */
  #hungUp = new Map()
  /** By user: the calls that have rung, and whose push may still come. */
  #pushes = new Map()
  /** The users whom the mesh may have let into a call without their device learning of it. */
  #unsure = new Set()

  constructor(seed, mesh, driverOf) {
    this.random = randomOf(seed)
    const specs = users.flatMap((user) => [1, 2].map((n) => [`${user}${n}`, { user, at: this.#pick(regions), proxy: true, knowsUser: this.random() < 0.5 }]))
    this.run = new Run({ phones: Object.fromEntries(specs), steps: [] }, mesh, driverOf)
    this.devices = specs.map(([name, spec]) => ({ name, spec, phone: name, network: 'online', read: 0 }))
  }

  play() {
    return this.run.play(() => this.#play().catch((err) => assert.fail([err.message, ...this.#log].join('\n'))))
  }

  async #play() {
    for (const d of this.devices) d.user = this.run.variables[d.spec.user]
    const [alice, , bob] = this.devices
    this.link = await this.run.take({ phone: alice.phone, do: 'createLink', hosts: [bob.user], admission: 'users' })
    this.calls = []
    for (let round = 0; round < rounds; round++) {
      const acting = new Set(Array.from({ length: this.#pick([1, 1, 1, 2, 3]) }, () => this.#pick(this.devices.flatMap((d) => (this.#state(d).call ? [d, d] : d)))))
      await this.#round([...acting].map((d) => this.#choose(d)))
    }
    for (const d of this.devices) if (d.network !== 'online') await this.#round([{ d, do: 'network', to: 'online' }])
    for (let d; (d = this.devices.find((d) => this.#state(d).call)); ) await this.#round([{ d, do: 'hangUp' }])
    for (const user of this.#unsure) for (const call of this.calls) if (isIn(partOf(call, user))) await this.#backend(`/v1/calls/${call.id}/leave`, user, 'POST')
    await this.#settle()
    assert.deepEqual(this.calls, [], 'calls go on although all have hung up')
    await this.#round([{ d: alice, do: 'call', to: this.#others(alice) }])
    assert.deepEqual(this.devices.slice(2).map((d) => this.#state(d).call?.phase), Array(4).fill('incoming'), 'somebody is busy')
    await this.#round([{ d: alice, do: 'hangUp' }])
  }

  #pick(list) {
    return list[Math.floor(this.random() * list.length)]
  }

  #state(d) {
    return this.run.phones[d.phone].states.at(-1)
  }

  #others(d) {
    return users.map((name) => this.run.variables[name]).filter((user) => user !== d.user)
  }

  /** Returns the leg that a device shows as its own. */
  #legOf(d, { call } = this.#state(d)) {
    return call?.connection ? partOf(call.record, d.user).leg : undefined
  }

  #choose(d) {
    const { call, joinable } = this.#state(d)
    const [others, pushes] = [this.#others(d), [...(this.#pushes.get(d.user) ?? [])]]
    const choices = [
      [1, { do: 'reload' }],
      [d.network === 'online' ? 2 : 0, { do: 'network', to: this.#pick(['offline', 'offline', 'deaf', 'asleep']) }],
      [d.network === 'online' ? 0 : 4, { do: 'network', to: 'online' }],
      [pushes[0] ? 1 : 0, { do: 'handlePush', payload: { type: 'ring', call_id: this.#pick(pushes), user: d.user } }],
      [call ? 0 : 3, { do: 'call', to: this.#pick([others, others, [others[0]], [others[1]]]) }],
      [call ? 0 : 1, { do: 'join', code: this.link.code }],
      [!call && joinable[0] ? 8 : 0, { do: 'joinCall', call: this.#pick(joinable)?.id }],
      [call?.phase === 'incoming' ? 8 : 0, { do: 'answer' }],
      [call ? (d.network === 'online' ? 2 : 6) : 0, { do: 'hangUp' }],
      ...(call?.connection ? [
        [1, { do: 'connectionLost' }], [1, { do: 'reconnect' }], [1, { do: 'invite', to: [this.#pick(others)] }], [1, { do: 'setMuted', muted: this.random() < 0.7 }],
        [1, { do: this.#pick(['mute', 'allowUnmute']), keep: true }],
      ] : []),
    ]
    return { d, ...this.#pick(choices.flatMap(([weight, action]) => Array(weight).fill(action))) }
  }

  async #round(actions) {
    const before = this.calls
    this.#log.push(actions.map(({ d, ...action }) => `${d.name} ${JSON.stringify(action)}`).join(' and '))
    const results = await Promise.all(actions.map((action) => this.#act(action)))
    await this.#settle()
    await this.#checkWhoIsOut(before, actions)
    for (const d of this.devices) this.#checkStates(d, actions.filter((a) => a.d === d))
    const [{ d, payload }] = actions
    if (payload && !actions[1] && ['online', 'asleep'].includes(d.network)) {
      const rings = [before, this.calls].map((calls) => partOf(calls.find((c) => c.id === payload.call_id), d.user)?.state === 'ringing')
      assert.ok(rings.includes(results[0] === 'ringing'), `the push of ${d.name} is "${results[0]}"`)
    }
    this.returned = actions.filter((a) => a.to === 'online')
  }

  /** A command may fail, because the device is offline or another was faster. */
  async #act({ d, ...action }) {
    const { run } = this
    if (action.do === 'network') {
      run.proxies[d.name].set(networks[(d.network = action.to)])
      return action.to === 'online' && run.take({ phone: d.phone, do: 'networkChanged' })
    }
    if (action.do === 'reload') {
      await run.take({ phone: d.phone, do: 'stop' })
      Object.assign(d, { phone: `${d.name} after round ${this.#log.length}`, read: 0 })
      await run.create(d.phone, { ...d.spec, storage: d.name, proxy: 'same' })
      return run.take({ phone: d.phone, do: 'start' })
    }
    const leg = this.#legOf(d) ?? (this.#state(d).call?.phase === 'incoming' ? undefined : d.heldLeg)
    if (leg && ['hangUp', 'connectionLost'].includes(action.do)) this.#hungUp.set(leg, d)
    if (d.network === 'deaf' && taking.includes(action.do)) this.#unsure.add(d.user)
    let answer
    void run.phones[d.phone].send(action).then((a) => (answer = a))
    const { result, error } = await run.until(() => answer)
    assert.notEqual(error?.code, 'other', error?.message)
    return result
  }

  async #backend(path, user, method = 'GET') {
    const headers = { Authorization: `Bearer ${tokenOf({ video: { roomCreate: true } })}` }
    const res = await fetch(`${this.run.mesh.regions[0].http}${path}${path.includes('?') ? '&' : '?'}user=${encodeURIComponent(user)}`, { method, headers })
    const body = await res.json()
    assert.ok(res.ok, JSON.stringify(body))
    return body
  }

  /** Waits until the mesh stands still, and the devices that are online agree with it. */
  async #settle() {
    let problem
    await this.run.until(async () => {
      const lists = await Promise.all(users.map(async (name) => (await this.#backend('/v1/calls?live=true', this.run.variables[name])).calls))
      const [former, all] = [this.calls, lists.flat()]
      this.calls = idsOf(all).filter((id, n, ids) => ids.indexOf(id) === n).map((id) => all.find((call) => call.id === id))
      const still = isDeepStrictEqual(former, this.calls) && this.calls.every((c) => all.filter((o) => o.id === c.id && o.version === c.version).length === c.invitations.length)
      for (const d of this.devices) {
        if (this.#legOf(d)) this.#holders.set(this.#legOf(d), d)
        d.heldLeg = this.#state(d).call && (this.#legOf(d) ?? d.heldLeg) // After a reload without a network, a device has its call but no record of it.
      }
      // The node that is asked here may lag behind the one whose answer was lost, and no device shows that answer.
      const lags = this.calls.some((c) => this.devices.some((d) => this.run.proxies[d.name].lost.get(c.id) > c.version))
      problem = still && !lags ? this.devices.map((d) => this.#disagreement(d)).find(Boolean) : 'the mesh does not stand still'
      return !problem
    }).catch((err) => assert.fail(`${problem ?? err.message}\nthe mesh has ${JSON.stringify(this.calls.map(({ id, state, invitations }) => ({ id, state, invitations })))}`))
    for (const { id, invitations } of this.calls) {
      for (const { user } of invitations.filter((i) => i.state === 'ringing')) this.#pushes.set(user, new Set(this.#pushes.get(user)).add(id))
    }
  }

  #disagreement(d) {
    if (d.network !== 'online') return undefined
    const { status, call, waiting, joinable } = this.#state(d)
    const where = (test) => this.calls.filter((c) => partOf(c, d.user) && test(partOf(c, d.user), c))
    const incoming = call?.phase === 'incoming'
    const own = where((part) => isIn(part) && part.leg === this.#legOf(d))[0]
    const devices = this.devices.filter((o) => o.user === d.user)
    if (status !== 'online') return `${d.name} is ${status}`
    if (call && !incoming && own?.version !== call.record?.version) return `${d.name} shows a call that the mesh has not given to it, or an old state of it`
    if (call?.encryption.status === 'broken') return `${d.name} still has the alarm ${call.encryption.reason}`
    if (call && !incoming && !call.connection) return `${d.name} is still ${call.phase}`
    if (!isDeepStrictEqual(idsOf([...(incoming ? [call.record] : []), ...waiting]), idsOf(where((part) => part.state === 'ringing')))) return `${d.name} rings otherwise than the mesh`
    if (!isDeepStrictEqual(idsOf(joinable), idsOf(where((part, c) => c.state === 'active' && c !== own && (isIn(part) || part.dropped))))) return `${d.name} offers other calls than the mesh has`
    if (where((part) => isIn(part) && this.#hungUp.get(part.leg) === d)[0]) return `the mesh has not learned that ${d.name} has hung up`
    if (this.#unsure.has(d.user) || devices.some((o) => o.network !== 'online')) return undefined
    return where((part) => isIn(part) && !devices.some((o) => this.#legOf(o) === part.leg))[0] && `the mesh has ${d.spec.user} in a call that no device has`
  }

  /** A leg ends by its own device, by a call that the user takes on the other one, or with a call that another user has left. */
  async #checkWhoIsOut(before, actions) {
    const recent = [...actions, ...(this.returned ?? [])]
    for (const { id, invitations } of before) {
      for (const { user, leg } of invitations.filter(isIn)) {
        const [holder, live] = [this.#holders.get(leg), this.calls.find((call) => call.id === id)]
        if (!holder || this.#hungUp.has(leg) || (isIn(partOf(live, user)) && partOf(live, user).leg === leg)) continue
        if (actions.some((a) => a.d.user === user && (taking.includes(a.do) || (a.d === holder && a.do === 'hangUp')))) continue
        if (!live && recent.some((a) => a.d.user !== user && partOf({ invitations }, a.d.user))) continue
        // Nobody joins the room here, so on a slow machine the mesh gives up on people.
        const call = await this.#backend(`/v1/calls/${id}`, user)
        const { decided_at, left_at } = partOf(call, user)
        assert.ok(left_at && Date.parse(left_at) - Date.parse(call.started_at) > 40_000, `${holder.name} was thrown out of ${id}, which it had since ${decided_at}`)
      }
    }
  }

  /** Reads the states that a device has had since the last round. */
  #checkStates(d, actions) {
    const unmutes = actions.some((a) => a.do === 'setMuted' && !a.muted)
    const returns = actions.some((a) => a.to === 'online')
    const onlyMoves = actions.length > 0 && actions.every((a) => a.do === 'joinCall')
    const { states } = this.run.phones[d.phone]
    for (const state of states.slice(d.read)) {
      const leg = this.#legOf(d, state)
      const lacksKey = state.call?.encryption.reason === 'no_key'
      d.cutOff = d.network !== 'online' || returns || (d.cutOff && lacksKey) // No key reaches such a device, and it says so after a while.
      assert.ok(state.call?.encryption.status !== 'broken' || (lacksKey && d.cutOff), `${d.name} has raised a false alarm`)
      if (!leg) continue
      assert.ok(state.call.muted || !partOf(state.call.record, d.user).kept_muted, `${d.name} is not muted although a host keeps it so`)
      assert.ok(state.call.muted || unmutes || d.mutedLeg !== leg, `${d.name} was unmuted`)
      assert.ok(state.call.muted || !onlyMoves || d.lastLeg === leg, `${d.name} was unmuted by a move`)
      d.lastLeg = leg
      d.mutedLeg = state.call.muted ? leg : undefined
    }
    d.read = states.length
  }
}
