// Runs `meridian dev`: a mesh of one process per region with emulated delays between them.
import { spawn } from 'node:child_process'
import { createWriteStream, existsSync, mkdirSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from './ports.mjs'

export const results = fileURLToPath(new URL('../test-results/', import.meta.url))
export const binary = process.env.MERIDIAN_BIN ?? fileURLToPath(new URL('../../bin/meridian', import.meta.url))

export const delays = 'us-east:eu-west=40ms,eu-west:ap-south=65ms,us-east:ap-south=100ms'

/** The deadline of every wait, in milliseconds. Only a hang reaches it, even on a machine that is many times slower. */
export const patience = 300_000

const stopTimeoutMs = 15_000

// The test runner ends a file that takes too long with SIGTERM, on which Playwright only closes its browsers.
process.once('SIGTERM', () => process.exit(143))

/** Returns a function that ends a child process, and waits for it. The child also ends with this process, since it holds ports of later tests. */
export function stopperOf(child) {
  const interrupt = () => child.kill('SIGINT')
  process.once('exit', interrupt)
  const exited = new Promise((resolve) => child.once('exit', (code, signal) => resolve({ code, signal })).once('error', (error) => resolve({ error })))
  return async () => {
    process.off('exit', interrupt)
    interrupt()
    const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs)
    return exited.finally(() => clearTimeout(timer))
  }
}

/**
 * Starts a mesh on free ports and waits for its ready line. more are arguments of `meridian dev`, and options are those of launch.
 * regions: [{ name, url, http, metrics, pid }] in the order us-east, eu-west, ap-south.
 */
export async function startMesh(name, more = [], options = {}) {
  const args = ['dev', '--port', String(await freePorts()), '--delay', delays, ...more, ...(process.env.MERIDIAN_DEV_ARGS?.split(' ').filter(Boolean) ?? [])]
  const { ready, stop } = await launch(name, args, options)
  const { regions } = ready
  const region = (wanted) => {
    const r = regions.find((x) => x.name === wanted || x.region === wanted)
    if (!r) throw new Error(`no region ${wanted} in this mesh`)
    return r
  }
  return { regions, region, stop, status: (r = regions[0]) => getJSON(`${r.http}/v1/status`), metrics: (r) => getMetrics(r.metrics) }
}

/** Returns the HTTP URL that a node of meridian dev shares with the others. */
export const sharedURL = (node) => `http://${new URL(node.server_url).host}`

/**
 * Runs the program until stop is called, and waits for its ready line, the first on stdout. Its log goes to test-results/<name>.log.
 * program may be a script that runs it in another network namespace.
 *
 * Linux shares busy processors between sessions first (sched(7), "The autogroup feature"). With ownSession the program gets as much as the
 * browser, which has a session of its own, however many other tests are running.
 */
export async function launch(name, args, { program = binary, ownSession = false } = {}) {
  if (!existsSync(binary)) throw new Error(`${binary} does not exist: run make build, or set MERIDIAN_BIN`)
  mkdirSync(results, { recursive: true })
  const log = createWriteStream(`${results}${name}.log`)
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: ownSession })
  if (ownSession) process.once('SIGINT', () => process.exit(130)) // Ctrl-C does not reach another session, so stopperOf has to pass it on
  const stopChild = stopperOf(child)
  let tail = ''
  child.stderr.on('data', (chunk) => {
    log.write(chunk)
    tail = (tail + chunk).slice(-2000)
  })

  const lines = createInterface({ input: child.stdout })
  const line = new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no ready line after ${patience} ms\n${tail}`)), patience)
    const fail = (why) => {
      clearTimeout(timer)
      reject(new Error(`${why}\n${tail}`))
    }
    child.once('error', (err) => fail(`${binary}: ${err.message}`))
    child.once('exit', (code, signal) => fail(`meridian ${args[0]} ended early (${signal ?? code})`))
    lines.once('line', (text) => {
      clearTimeout(timer)
      try {
        const event = JSON.parse(text)
        if (event.event !== 'ready') throw new Error('not a ready line')
        resolve(event)
      } catch (err) {
        reject(new Error(`first line of stdout is not the ready line (${err.message}): ${text.slice(0, 200)}`))
      }
    })
  })
  lines.on('line', (text) => log.write(text + '\n'))

  const stop = () => stopChild().finally(() => log.end())

  try {
    return { ready: await line, stop }
  } catch (err) {
    await stop()
    throw err
  }
}

async function getJSON(url) {
  const res = await fetch(url, { signal: AbortSignal.timeout(patience) })
  if (!res.ok) throw new Error(`${url}: ${res.status} ${await res.text()}`)
  return res.json()
}

/** Prometheus text as [{ name, labels, value }]. */
async function getMetrics(url) {
  const res = await fetch(url, { signal: AbortSignal.timeout(patience) })
  if (!res.ok) throw new Error(`${url}: ${res.status}`)
  return parseMetrics(await res.text())
}

export function parseMetrics(text) {
  const out = []
  for (const line of text.split('\n')) {
    const m = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})?\s+(\S+)/.exec(line)
    if (!m) continue
    const labels = {}
    for (const [, key, value] of (m[2] ?? '').matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)) labels[key] = value
    out.push({ name: m[1], labels, value: Number(m[3]) })
  }
  return out
}
