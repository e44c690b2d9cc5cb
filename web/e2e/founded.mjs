// Goes from `meridian init` to a call between two invited people. init.test.mjs runs this in a network namespace, whose only machine has the
// mesh's address. No authority is there, so variables give the node a certificate.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Member } from './members.mjs'
import { binary, results, stopperOf } from './mesh.mjs'
import { allMeet, openBrowser, until } from './people.mjs'

const [domain, address] = ['call.example.org', '203.0.113.10']
const dir = mkdtempSync(join(tmpdir(), 'meridian-founded-'))
const [cert, key, archive, config] = ['cert.pem', 'key.pem', 'mesh.tar', 'node/meridian.yaml'].map((name) => join(dir, name))
const run = (program, args, env) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', env: { ...process.env, ...env } })
const tls = { MERIDIAN_HTTP_TLS_MODE: 'files', MERIDIAN_HTTP_TLS_CERT: cert, MERIDIAN_HTTP_TLS_KEY: key, MERIDIAN_HTTP_TLS_ACME_WILDCARD: 'false' }
const meridian = (...args) => run(binary, [...args, '--config', config], tls)
const linkIn = (text) => text.match(/https:\S+#invite=\S+/)[0]

async function serve() {
  mkdirSync(results, { recursive: true })
  const log = openSync(`${results}founded.log`, 'a')
  const stop = stopperOf(spawn(binary, ['serve', config], { stdio: ['ignore', log, log], env: { ...process.env, ...tls } }))
  await until('the node has its database', () => {
    try {
      return meridian('users', 'list')
    } catch {
      return false
    }
  }, { interval: 1000 })
  return stop
}

/** Lets a month pass for a device, which then has to renew its sign-in. */
async function returnsAfterAMonth(member) {
  await member.context.clock.setSystemTime((await member.page.evaluate(() => Date.now())) + 31 * 24 * 3600_000)
  const renewed = member.page.waitForResponse((res) => res.url().includes('/v1/sign-in/refresh'))
  await member.page.reload()
  assert.equal((await renewed).status(), 200)
  await member.online()
}

run('ip', ['link', 'set', 'lo', 'up'])
run('ip', ['link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'peer0'])
run('ip', ['address', 'add', `${address}/24`, 'dev', 'eth0'])
for (const link of ['peer0', 'eth0']) run('ip', ['link', 'set', link, 'up'])
run('ip', ['route', 'add', 'default', 'dev', 'eth0'])
run('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, '-subj', `/CN=${domain}`,
  '-addext', `subjectAltName=DNS:${domain},DNS:edge.${domain},DNS:*.edge.${domain}`])

const founded = run(binary, ['init', '--domain', domain, '--address', address, '--region', 'eu-west', '--skip-checks', '--dir', join(dir, 'node'), '--invite', 'Alice',
  '--acme-directory', 'https://ca.example.org/directory'])
let stop = await serve()
const browser = await openBrowser([`--host-resolver-rules=MAP *.example.org ${address}`, '--ignore-certificate-errors', '--no-proxy-server'])
try {
  const alice = await Member.accepts(browser, linkIn(founded), 'Alice')
  const bob = await Member.accepts(browser, linkIn(meridian('users', 'invite', 'Bob')), 'Bob')
  await bob.press('Video call Alice')
  await alice.rings(bob)
  await alice.press('Answer with video')
  await Promise.all([alice, bob].map((p) => p.control('lock').and(p.page.locator('[data-status=on]')).waitFor()))
  await allMeet([alice, bob])
  await bob.control('leave').click()
  await alice.isHome()
  meridian('backup', archive)

  await stop()
  stop = await serve()
  await Promise.all([alice, bob].map(returnsAfterAMonth))

  await stop()
  rmSync(join(dir, 'node/data'), { recursive: true })
  meridian('restore', archive)
  stop = await serve()
  await Promise.all([alice, bob].map(returnsAfterAMonth))
} finally {
  await browser.browser.close()
  await stop()
  rmSync(dir, { recursive: true })
}
