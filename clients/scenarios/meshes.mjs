// The meshes that scenarios run against, with their outside services and their tokens.
import { createHash, createHmac, generateKeyPairSync, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startClosedNode } from '../../web/e2e/closed.mjs'
import { startMesh } from '../../web/e2e/mesh.mjs'
import { until } from '../../web/e2e/people.mjs'
import { identityProvider, pushService, serve } from '../../web/e2e/services.mjs'

/** The seconds for which each kind of token is valid from now on. Nodes accept a token for a minute longer. */
const lifetimes = { valid: 3600, brief: 3 - 60, expired: -7 * 24 * 3600 }

/** Signs claims with the key of `meridian dev`. The program itself cannot make a token that has expired. */
export function tokenOf(claims, kind = 'valid') {
  const now = Math.floor(Date.now() / 1000)
  const exp = now + lifetimes[kind]
  const body = [{ alg: 'HS256', typ: 'JWT' }, { iss: 'devkey', nbf: Math.min(now, exp) - 10, exp, ...claims }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${body}.${createHmac('sha256', 'secret').update(body).digest('base64url')}`
}

let starting = Promise.resolve()

/** Returns a mesh whose nodes all reach its database. Meshes start one after the other, so that they do not choose the same ports. */
async function inTurn(start) {
  const mesh = await (starting = starting.then(start, start))
  const headers = { Authorization: `Bearer ${tokenOf({ sub: 'runner' })}` }
  for (const { http } of [...mesh.regions].reverse()) await until('the database answers', async () => (await fetch(`${http}/v1/users/me`, { headers })).ok)
  return mesh
}

export const meshes = {
  /** Three regions, with an identity provider whose first token has expired. */
  shared: () => inTurn(async () => {
    const issuer = await identityProvider(undefined, lifetimes.expired)
    const provider = { code: '1', redirectUri: 'org.example.phone:/signed-in', codeVerifier: randomBytes(32).toString('base64url') }
    const challenge = createHash('sha256').update(provider.codeVerifier).digest('base64url')
    await fetch(`${issuer.url}/authorize?${new URLSearchParams({ client_id: 'meridian', code_challenge: challenge, redirect_uri: provider.redirectUri })}`, { redirect: 'manual' })
    return { ...(await startMesh('clients-shared', ['--oidc', issuer.url])), provider }
  }),

  /** Three regions for one run, which may kill a node. */
  own: (name) => inTurn(() => startMesh(`clients-${name}`)),

  /** One node, on which a call rings for a second. */
  hasty: () => oneNode('hasty', { MERIDIAN_CALLS_RING_FOR: '1s' }),

  /** One node that pushes through every service. pushes has the payloads, as each service hands them to an app. */
  async push() {
    const dir = mkdtempSync(join(tmpdir(), 'meridian-push-'))
    const file = (name, text) => (writeFileSync(join(dir, name), text), join(dir, name))
    const key = (...kind) => generateKeyPairSync(...kind).privateKey.export({ type: 'pkcs8', format: 'pem' })
    const web = await pushService()
    const pushes = web.messages
    const url = await serve(({ pathname }, body, res) => {
      if (pathname !== '/token') pushes.push(JSON.parse(body).message?.data ?? JSON.parse(body))
      res.writeHead(200, { 'content-type': 'application/json' }).end('{"access_token":"1","token_type":"Bearer","expires_in":3600}')
    })
    const account = { project_id: 'test', client_email: 'test@example.org', private_key: key('rsa', { modulusLength: 2048 }), token_uri: `${url}/token` }
    const settings = {
      HOSTS: web.url, FCM_URL: url, FCM_CREDENTIALS_FILE: file('fcm.json', JSON.stringify(account)),
      APNS_URL: url, APNS_KEY_FILE: file('apns.p8', key('ec', { namedCurve: 'P-256' })), APNS_KEY_ID: 'KEY', APNS_TEAM_ID: 'TEAM', APNS_TOPIC: 'org.example.phone',
    }
    const node = await oneNode('push', Object.fromEntries(Object.entries(settings).map(([name, value]) => [`MERIDIAN_CALLS_PUSH_${name}`, value])))
    const unique = () => randomBytes(32).toString('hex')
    const address = (service) => {
      if (service === 'apns') return { service, token: unique(), voip_token: unique() }
      return service === 'fcm' ? { service, token: unique() } : { ...web.subscription, service, endpoint: `${web.url}/${unique()}` }
    }
    return { ...node, pushes, address, stop: () => node.stop().finally(() => rmSync(dir, { recursive: true })) }
  },
}

function oneNode(name, env) {
  return inTurn(async () => {
    const node = await startClosedNode(`clients-${name}`, undefined, env)
    return { regions: [node], region: () => node, stop: node.stop }
  })
}
