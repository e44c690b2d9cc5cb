// The process of one driver, with its phones. The README has the protocol.
import { spawn } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { createInterface } from 'node:readline'
import { stopperOf } from '../../web/e2e/mesh.mjs'

/** The libraries under test, each with the folder that its script prepare has filled. */
export const libraries = (process.env.MERIDIAN_CLIENTS ?? '').split(':').filter(Boolean).map((dir) => ({ name: basename(dir), dir }))
if (!libraries[0]) throw new Error('no library is prepared: run scripts/test-clients')

/** Debian's libfaketime, if it is installed. */
export const fakeTime = readdirSync('/usr/lib').map((dir) => `/usr/lib/${dir}/faketime/libfaketimeMT.so.1`).find(existsSync)

export class Driver {
  #pending = new Map()
  #phones = new Map()
  #count = 0
  #failure
  /** The clock is to be shifted, and that has not been confirmed yet. */
  #unshifted

  /** clock shifts the time of day that the process reads, as '+30d' does. */
  constructor({ name, dir }, clock) {
    const shifted = clock && { LD_PRELOAD: fakeTime, FAKETIME: clock, FAKETIME_DONT_FAKE_MONOTONIC: '1', FAKETIME_FORCE_MONOTONIC_FIX: '0' }
    this.name = name
    this.#unshifted = Boolean(clock)
    this.child = spawn(`${dir}/driver`, { stdio: ['pipe', 'pipe', 'inherit'], env: { ...process.env, ...shifted } })
    this.stop = stopperOf(this.child)
    this.child.on('error', (err) => this.#fail(err.message)).on('exit', (code, signal) => this.#fail(`it has ended (${signal ?? code})`))
    this.child.stdin.on('error', (err) => this.#fail(err.message))
    createInterface({ input: this.child.stdout }).on('line', (line) => this.#read(line))
  }

  /** Returns a phone that the command create has yet to make. It collects what the driver reports of it. */
  phone() {
    const name = `p${this.#phones.size + 1}`
    const phone = { library: this.name, states: [], messages: [], send: (command) => this.#send({ ...command, phone: name }), failure: () => this.#failure }
    this.#phones.set(name, phone)
    return phone
  }

  /** Returns the answer, with a result or an error. */
  #send(command) {
    const id = ++this.#count
    const line = JSON.stringify({ id, ...command })
    if (process.env.MERIDIAN_TRACE) console.error(`${this.name} < ${line}`)
    this.child.stdin.write(`${line}\n`)
    return new Promise((resolve) => this.#pending.set(id, resolve))
  }

  #read(line) {
    if (process.env.MERIDIAN_TRACE) console.error(`${this.name} > ${line}`)
    if (this.#unshifted && !readFileSync(`/proc/${this.child.pid}/maps`, 'utf8').includes('libfaketime')) this.#fail('libfaketime was not loaded')
    this.#unshifted = false
    try {
      const { id, phone, state, message, options, ...answer } = JSON.parse(line)
      if (state) this.#phones.get(phone).states.push(state)
      else if (message) this.#phones.get(phone).messages.push(message)
      else if (options) void this.#send({ phone, do: 'credential', credential: this.#phones.get(phone).authenticator.answer(options) })
      else this.#pending.get(id)(answer)
    } catch {
      this.#fail(`it wrote ${line}`)
    }
  }

  #fail(why) {
    this.#failure ??= new Error(`the driver of ${this.name} has failed: ${why}`)
  }
}
