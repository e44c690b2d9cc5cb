// Opens a page with one version of livekit-client in a browser.
import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium } from 'playwright-core'
import { launchChromium } from '../../web/e2e/chromium.mjs'

const here = fileURLToPath(new URL('.', import.meta.url))
const types = { '.mjs': 'text/javascript', '.html': 'text/html' }

/** Serves this folder on loopback, since browsers let only local pages connect to local addresses. result is the text that a page posts. */
export async function servePages() {
  let posted
  const result = new Promise((resolve) => (posted = resolve))
  const server = createServer((req, res) => {
    if (req.method === 'POST') {
      let body = ''
      req.on('data', (part) => (body += part)).on('end', () => { posted(body); res.end() })
      return
    }
    const path = new URL(req.url, 'http://localhost').pathname
    try {
      const body = path === '/' ? '<!doctype html><meta charset="utf-8">' : readFileSync(`${here}${path.replaceAll('..', '')}`)
      res.setHeader('content-type', types[extname(path) || '.html'] ?? 'application/octet-stream').end(body)
    } catch {
      res.writeHead(404).end()
    }
  })
  await new Promise((listening) => server.listen(0, '127.0.0.1', listening))
  return { url: `http://localhost:${server.address().port}`, result, close: () => server.close() }
}

export const openChromium = () => launchChromium(chromium)

// https://firefox-source-docs.mozilla.org: a profile's user.js is read at each start.
const preferences = {
  'media.autoplay.default': 0,
  'media.navigator.streams.fake': true,
  'media.navigator.permission.disabled': true,
  'media.peerconnection.ice.loopback': true,
  'media.peerconnection.ice.obfuscate_host_addresses': false,
  'browser.shell.checkDefaultBrowser': false,
  'browser.aboutwelcome.enabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'toolkit.telemetry.server': '',
  'app.update.enabled': false,
  'extensions.update.enabled': false,
  'services.settings.server': 'data:,#remote-settings-dummy/v1',
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'browser.safebrowsing.malware.enabled': false,
  'browser.safebrowsing.phishing.enabled': false,
}

/** Opens a page in Firefox, and returns a function that ends it. The page reports by itself, so that no driver is needed. */
export function openFirefox(url) {
  const program = execFileSync(join(here, '../../scripts/need-firefox'), { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }).trim()
  const profile = mkdtempSync(join(tmpdir(), 'meridian-firefox-'))
  writeFileSync(join(profile, 'user.js'), Object.entries(preferences).map(([k, v]) => `user_pref(${JSON.stringify(k)}, ${JSON.stringify(v)});\n`).join(''))
  const browser = spawn(program, ['--headless', '--no-remote', '--profile', profile, url], { stdio: 'ignore', env: { ...process.env, HOME: profile } })
  const exited = new Promise((resolve) => browser.once('exit', resolve).once('error', resolve))
  return async () => {
    browser.kill()
    await exited
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 })
  }
}
