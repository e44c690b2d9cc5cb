// One run of one scenario: its phones, its variables and its steps. The README describes the format.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Authenticator } from './authenticator.mjs'
import { expand, matches } from './match.mjs'
import { tokenOf } from './meshes.mjs'
import { Proxy } from './proxy.mjs'

/** Only a hang reaches this deadline. A longer one would not help: the mesh ends a call after a minute, since nobody joins its room. */
const patienceMs = 1000 * (process.env.MERIDIAN_PATIENCE_S ?? 60)

let runs = 0

export class Run {
  phones = {}
  proxies = {}

  /** driverOf(n, clock) returns the driver for the phone with the number n. */
  constructor(scenario, mesh, driverOf) {
    Object.assign(this, { scenario, mesh, driverOf, id: ++runs })
    const nodes = Object.fromEntries(mesh.regions.map((r) => [r.name?.replace('-', '_'), r]))
    this.variables = { ...nodes, service: scenario.service, address: scenario.service && mesh.address(scenario.service) }
  }

  /** Plays the scenario's steps, and then more, which may take further ones. */
  async play(more) {
    let at = 'the start'
    try {
      for (const [name, spec] of Object.entries(this.scenario.phones)) await this.create(name, spec)
      await Promise.all(Object.entries(this.scenario.phones).map(([name, spec]) => spec.user && spec.start !== false && this.#start(name)))
      for (const step of this.scenario.steps) {
        at = JSON.stringify(step)
        const { as, ...rest } = expand(step, this.variables)
        const result = await this.take(rest)
        if (as) this.variables[as] = result
      }
      at = 'the end'
      await more?.()
      for (const { states } of Object.values(this.phones)) states.forEach(checkLock)
    } catch (err) {
      const states = Object.entries(this.phones).map(([name, phone]) => `${name} (${phone.library}): ${JSON.stringify(phone.states.at(-1), brief)}`)
      assert.fail([`at ${at}`, err.message, ...states].join('\n'))
    } finally {
      for (const phone of Object.values(this.phones)) void phone.send({ do: 'stop' })
      for (const proxy of Object.values(this.proxies)) proxy.close()
    }
  }

  async create(name, { user, at = 'us-east', tokens = ['valid'], tokenHangs, provider, passkey, proxy, storage = name, clock, knowsUser, region, encryption }) {
    const { mesh, variables } = this
    this.phones[name] = this.driverOf(Object.keys(this.scenario.phones).indexOf(storage), clock).phone()
    const id = user && (variables[user] = `${user}+ü ${this.id}`) // An ID needs escaping in a URL, and is longer in bytes than in characters.
    let node = mesh.region(at)
    if (proxy === 'same') node = this.proxies[`${storage}_far`] ?? this.proxies[storage]
    else if (proxy) node = this.proxies[name] = await Proxy.to(node)
    if (proxy === 'two') {
      const far = (this.proxies[`${name}_far`] = await Proxy.to(mesh.region('ap-south')))
      far.set({ far: true })
      far.edges = node.edges = [far, node].map((p) => ({ ...p.edge, probe: true }))
      node = far
    }
    const person = id && { user: id, name: user[0].toUpperCase() + user.slice(1) }
    const signed = id && !passkey ? tokens.map((kind) => tokenOf({ sub: id, name: person.name }, kind)) : undefined
    variables[name] = { tokens: signed }
    const options = { urls: [node.http], storage: `${this.id} ${storage}`, tokens: signed, tokenHangs, provider: provider && mesh.provider, user: knowsUser ? id : undefined, region, encryption }
    await this.take({ phone: name, do: 'create', ...options, deviceName: passkey && name })
    if (!passkey) return
    const { passkeys } = await (await fetch(`${mesh.regions[0].http}/v1/app`)).json()
    this.phones[name].authenticator = new Authenticator(new URL(passkeys.url).origin)
    if (passkey !== 'invited') return
    const { url } = await this.#backend({ backend: 'POST', path: '/v1/invitations', body: person })
    await this.take({ phone: name, do: 'register', link: url })
  }

  async #start(phone) {
    await this.take({ phone, do: 'start' })
    await this.take({ phone, state: { status: 'online' } })
  }

  take(step) {
    const phone = this.phones[step.phone]
    if (step.do) return this.#command(step)
    if (step.state) return this.until(() => matches(step.state, phone.states.at(-1)) && phone.states.at(-1))
    if (step.never) return assert.ok(!phone.states.some((state) => matches(step.never, state)), 'it had such a state')
    const message = typeof step.message === 'string' ? { type: step.message } : step.message
    if (message) return this.until(() => phone.messages.find((m) => matches(message, m)))
    if (step.together) return Promise.all(step.together.map((s) => this.take(s)))
    if (step.agree) return this.until(() => sharedKey(step.agree.map((name) => this.phones[name].states.at(-1)), step.unlike))
    if (step.agreeEarly) return this.until(() => earlyKey(step.agreeEarly.map((name) => this.phones[name].states.at(-1))))
    if (step.set) return this.proxies[step.proxy].set(step.set)
    if (step.sees) return this.until(() => matches(step.sees, this.proxies[step.proxy].seen) && this.proxies[step.proxy].seen)
    if (step.push) return this.until(() => this.mesh.pushes.find((payload) => matches(step.push, typeof payload === 'string' ? JSON.parse(payload) : (payload.meridian ?? payload))))
    if (step.backend) return this.#backend(step)
    if (step.joins) return this.#joins(step.joins)
    if (step.sleep) return sleep(1000 * step.sleep)
    if (step.kill) return process.kill(this.mesh.region(step.kill).pid, 'SIGKILL')
    throw new Error('the runner knows no such step')
  }

  async #command({ phone, result, error, wait, ...command }) {
    let answer
    void this.phones[phone].send(command).then((a) => (answer = a))
    if (wait === false) return undefined
    await this.until(() => answer)
    assert.equal(answer.error?.code, error, `the answer is ${JSON.stringify(answer)}`)
    assert.ok(result === undefined || matches(result, answer.result), `the result is ${JSON.stringify(answer.result)}`)
    return answer.result
  }

  async #backend({ backend: method, path, user, body }) {
    const headers = { Authorization: `Bearer ${tokenOf({ video: { roomCreate: true } })}` }
    const res = await fetch(`${this.mesh.regions[0].http}${path}${user ? `?user=${encodeURIComponent(user)}` : ''}`, { method, headers, body: JSON.stringify(body) })
    const text = await res.text()
    assert.ok(res.ok, text)
    return text && JSON.parse(text)
  }

  /** Asks the edge of a connection whether an SDK could join with it. */
  #joins({ url, token }) {
    return this.until(async () => (await fetch(`${url.replace(/^ws/, 'http')}/rtc/validate?access_token=${token}`)).ok)
  }

  async until(look) {
    for (const deadline = performance.now() + patienceMs; performance.now() < deadline; await sleep(20)) {
      for (const phone of Object.values(this.phones)) assert.ifError(phone.failure())
      const found = await look()
      if (found) return found
    }
    throw new Error(`it has not happened within ${patienceMs} ms`)
  }
}

const sendingKey = ({ keys, sendWith }) => keys.find((key) => key.index === sendWith)

/** Returns the code and the key of phones, if all show the lock with the same code, and send with the same key, which is their newest and not that of unlike. */
function sharedKey(states, unlike) {
  const all = states.map(({ call }) => call?.encryption)
  if (!all.every((e) => e?.status === 'on' && e.code)) return undefined
  const { code, keys } = all[0]
  const { passphrase } = keys.at(-1)
  assert.match(code, /^\d{5}( \d{5}){5}$/)
  const agree = all.every((e) => e.code === code && matches(keys.at(-1), sendingKey(e)))
  return agree && passphrase !== unlike?.passphrase && code !== unlike?.code && { code, passphrase }
}

/** Returns the key that all phones send with, if they have the same one and their encryption is pending. */
function earlyKey(states) {
  const keys = states.map(({ call }) => call?.encryption?.status === 'pending' && sendingKey(call.encryption))
  return keys.every((key) => key && matches(keys[0], key)) && keys[0]
}

function checkLock({ call }) {
  const { encryption } = call ?? {}
  if (encryption?.status === 'on') assert.ok(sendingKey(encryption) && !encryption.plain, `it has shown the lock without encrypting: ${JSON.stringify(encryption)}`)
}

const brief = (name, value) => (['token', 'edges', 'public_key', 'sealed'].includes(name) || /^(rang|started|changed|decided)_at$/.test(name) ? undefined : value)
