// A page with only the SDK, for scripts that measure media in browsers.
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { chromium } from 'playwright-core'
import { launchChromium } from './chromium.mjs'

export const sdkPath = `${dirname(createRequire(import.meta.url).resolve('livekit-client'))}/livekit-client.umd.js`

/**
 * Opens the page in its own browser. window.connections has every RTCPeerConnection, so that statistics do not depend on the SDK's internals.
 * For a browser in another network, executablePath is a script that runs it there, and at is the URL of a page there that gets the SDK.
 * args are further arguments of the browser.
 */
export async function openSDKPage({ executablePath, at, args = [] } = {}) {
  // The page must come from this host, because browsers do not let other pages connect to private addresses.
  const pages = createServer((_, res) => res.setHeader('content-type', 'text/html').end('<!doctype html><body style="margin:0">'))
  await new Promise((listening) => pages.listen(0, '127.0.0.1', listening))
  const browser = await launchChromium(chromium, { executablePath, args })
  const page = await browser.newPage({ bypassCSP: at !== undefined, viewport: { width: 1200, height: 900 } })
  page.on('close', () => pages.close())
  page.on('pageerror', (err) => process.stderr.write(`page: ${err.stack ?? err}\n`))
  page.on('console', (m) => process.env.VERBOSE && process.stderr.write(`${new Date().toISOString()} page: ${m.text()}\n`))
  await page.addInitScript(watchConnections)
  await page.goto(at ?? `http://localhost:${pages.address().port}`)
  await page.addScriptTag({ path: sdkPath })
  return page
}

export function watchConnections() {
  window.connections = []
  const Native = window.RTCPeerConnection
  window.RTCPeerConnection = class extends Native {
    constructor(...args) {
      super(...args)
      window.connections.push(this)
    }
  }
}

/** Writes the result of window.sample() to stdout every period, a JSON object a line, until stdin ends. Then browser and process end. */
export async function tell(page, period) {
  let ended = false
  process.stdin.on('end', () => (ended = true)).resume()
  for (let due = Date.now(); !ended; due = Math.max(due + period, Date.now())) {
    process.stdout.write(JSON.stringify(await page.evaluate(() => window.sample())) + '\n')
    await new Promise((r) => setTimeout(r, due + period - Date.now()))
  }
  await page.context().browser().close()
  process.exit()
}
