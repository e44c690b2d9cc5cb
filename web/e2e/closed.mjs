// A node that does not issue tokens itself, like nodes outside `meridian dev`: participants have a token in their link.
import { execFileSync, spawn } from 'node:child_process'
import { createHmac } from 'node:crypto'
import { createWriteStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { binary, launch, results, stopperOf } from './mesh.mjs'
import { until } from './people.mjs'
import { freePorts } from './ports.mjs'

/** An access token that expired an hour ago. */
export function expiredToken(room, identity) {
  return signedToken({ sub: identity, exp: Math.floor(Date.now() / 1000) - 3600, video: { roomJoin: true, room } })
}

/** A token with claims that `meridian token` does not offer, signed by default with the key of `meridian dev`. */
export function signedToken(claims, secret = 'devsecret-devsecret-devsecret-32ch') {
  const encode = (v) => Buffer.from(JSON.stringify(v)).toString('base64url')
  const body = `${encode({ alg: 'HS256', typ: 'JWT' })}.${encode({ iss: 'devkey', ...claims })}`
  return `${body}.${createHmac('sha256', secret).update(body).digest('base64url')}`
}

/**
 * Starts the node. change edits the text of its configuration, and env overrides it. token(...args) returns the output of `meridian token`, api(method, message, room)
 * calls the server API.
 */
export async function startClosedNode(name, change = (text) => text, env = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'meridian-closed-'))
  const drafted = await launch(`${name}-draft`, ['dev', '--port', String(await freePorts()), '--regions', 'eu-west', '--dir', dir]) // writes the files of a node
  await drafted.stop()
  const [{ http }] = drafted.ready.regions
  const config = join(dir, 'eu-west-1', 'meridian.yaml')
  writeFileSync(config, change(readFileSync(config, 'utf8')).replace('open_tokens: true', 'open_tokens: false'))
  const log = createWriteStream(`${results}${name}.log`)
  const node = spawn(binary, ['serve', '--config', config], { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, ...env } })
  node.stderr.pipe(log)
  const stopNode = stopperOf(node)
  const stop = async () => {
    await stopNode()
    rmSync(dir, { recursive: true, force: true })
  }
  const token = (...args) => execFileSync(binary, ['token', ...args], { encoding: 'utf8' }).trim()
  try {
    await until('the node is ready', async () => (await fetch(`${http}/readyz`)).ok)
  } catch (err) {
    await stop()
    throw err
  }
  const api = async (method, message, room) => {
    const res = await fetch(`${http}/twirp/livekit.RoomService/${method}`, {
      method: 'POST', body: JSON.stringify(message),
      headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${token('--admin', '--room', room)}` },
    })
    if (!res.ok) throw new Error(`${method}: ${await res.text()}`)
    return res.json()
  }
  return { http, token, api, stop }
}
