// A mesh from the files that Terraform renders, with each node on its own machine, which has only these files and the program. The nodes
// join by token and use TLS, a call works between regions, and no participant is lost when a node is removed.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { binary, launch } from './mesh.mjs'
import { chromiumPath } from './chromium.mjs'
import { allMeet, openBrowser, until } from './people.mjs'

const repo = fileURLToPath(new URL('../../', import.meta.url))
const domain = 'mesh.example.org'
const addresses = { 'ap-south-1': '203.0.113.7', 'eu-west-1': '198.51.100.20', 'us-east-1': '192.0.2.33' }
const skip = process.env.MERIDIAN_NO_NETNS === '1' && 'no network namespaces here (MERIDIAN_NO_NETNS=1)'

describe('a mesh as it is deployed', { skip }, () => {
  let dir
  let mesh
  const browsers = []

  before(async () => {
    dir = mkdtempSync(join(tmpdir(), 'meridian-deployed-'))
    render(dir)
    mesh = await launch('deployed', ['bench', 'rehearse', '--files', join(dir, 'nodes')])
  })
  after(async () => {
    await Promise.all(browsers.map((b) => b.close()))
    await mesh?.stop()
    if (dir) rmSync(dir, { recursive: true, force: true })
  })

  /** Joins from a region, with a browser in that region. */
  async function person(name, region) {
    const node = mesh.ready.nodes.find((n) => n.region === region)
    const browser = await openBrowser(
      [
        `--host-resolver-rules=${mesh.ready.nodes.map((n) => `MAP ${new URL(n.http).hostname} ${n.address}`).join(', ')}`,
        `--ignore-certificate-errors-spki-list=${fingerprint(join(dir, 'tls.crt'))}`,
      ],
      within(dir, mesh.ready.clients[region]),
    )
    browsers.push(browser)
    return browser.join({ name: region, http: node.http }, { room: 'deployed', name })
  }

  it('carries a call through a firewall that passes only TCP 443, and keeps all participants when a node is removed', async (t) => {
    passOnlyHTTPS(mesh.ready.clients['eu-west'])
    const raman = await person('Raman', 'ap-south')
    const ada = await person('Ada', 'eu-west')
    await allMeet([ada, raman])
    const { marks, remotes } = await ada.stats()
    t.diagnostic(`behind the firewall, the first picture came ${Math.round(marks.firstRemoteFrame[remotes[0].identity] - marks.connectStarted)} ms after connect()`)

    const leaving = mesh.ready.nodes.find((n) => n.region === 'eu-west')
    process.kill(leaving.pid, 'SIGTERM') // like systemd when a cloud removes the machine
    await until('Ada is on another node', async () => {
      const stats = await ada.stats()
      return stats?.url && !stats.url.includes(new URL(leaving.http).hostname)
    })
    await allMeet([ada, raman])
    await until('the node has gone', () => !alive(leaving.pid))
    await allMeet([ada, raman])
    assert.equal((await raman.stats()).remotes.length, 1, 'Ada is there once')
  })
})

/** Writes all nodes' files to dir/nodes with Terraform, like operators with their own machines. */
function render(dir) {
  const ca = join(dir, 'ca')
  const run = (command, args, options = {}) => execFileSync(command, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], maxBuffer: 1 << 26, ...options })
  run(binary, ['ca', 'init', '--dir', ca])
  run(binary, ['ca', 'issuer', '--dir', ca, '--out', join(ca, 'issuer.pem')])
  const token = (region) => run(binary, ['ca', 'token', '--dir', ca, '--region', region]).trim().split('\n').at(-1)
  run('openssl', [
    'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2', '-subj', '/CN=mesh', '-addext', `subjectAltName=DNS:*.${domain}`,
    '-keyout', join(dir, 'tls.key'), '-out', join(dir, 'tls.crt'),
  ])
  const read = (name) => readFileSync(join(dir, name), 'utf8')
  cpSync(join(repo, 'terraform'), join(dir, 'terraform'), { recursive: true, dereference: true, filter: (name) => !/\.terraform|\.tfstate|stubs/.test(name) })
  const example = join(dir, 'terraform/examples/files')
  writeFileSync(join(example, 'test.auto.tfvars.json'), JSON.stringify({
    domain,
    nodes: Object.fromEntries(Object.entries(addresses).map(([name, ipv4]) => [name, { ipv4 }])),
    issuers: 1,
    issuer: read('ca/issuer.pem'),
    join_tokens: Object.fromEntries(['eu-west', 'us-east', 'ap-south'].map((region) => [region, token(region)])),
    api_keys: { app: 'a-secret-of-this-test-and-nowhere-else' },
    tls: { mode: 'files' },
    tls_certificate: { cert: read('tls.crt'), key: read('tls.key') },
    settings: { http: { open_tokens: true }, node: { drain_deadline: '20s' } },
  }))
  const terraform = process.env.TERRAFORM ?? 'terraform'
  const env = { ...process.env, TF_CLI_CONFIG_FILE: '/dev/null', CHECKPOINT_DISABLE: '1' }
  run(terraform, ['init', '-no-color', '-input=false'], { cwd: example, env })
  run(terraform, ['apply', '-no-color', '-input=false', '-auto-approve'], { cwd: example, env })
  const script = run(terraform, ['output', '-raw', 'write'], { cwd: example, env })
  mkdirSync(join(dir, 'nodes'))
  run('sh', ['-s', join(dir, 'nodes')], { input: script, stdio: ['pipe', 'pipe', 'pipe'] })
}

/** Drops everything that leaves a namespace, except for HTTPS. */
function passOnlyHTTPS(namespace) {
  execFileSync('ip', ['netns', 'exec', namespace, 'nft', '-f', '-'], {
    input: 'table inet office { chain out { type filter hook output priority 0; policy drop; oifname "lo" accept; tcp dport 443 accept; }; }',
  })
}

/** A script that runs the browser in a network namespace. */
function within(dir, namespace) {
  const script = join(dir, `chromium-${namespace}`)
  writeFileSync(script, `#!/bin/sh\nexec ip netns exec ${namespace} ${chromiumPath} "$@"\n`)
  chmodSync(script, 0o755)
  return script
}

/** Chromium's identifier of a key: base64 of the SHA-256 of its SPKI. */
function fingerprint(certificate) {
  const key = execFileSync('openssl', ['x509', '-in', certificate, '-pubkey', '-noout'])
  const der = execFileSync('openssl', ['pkey', '-pubin', '-outform', 'der'], { input: key })
  return execFileSync('openssl', ['dgst', '-sha256', '-binary'], { input: der }).toString('base64')
}

function alive(pid) {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}
