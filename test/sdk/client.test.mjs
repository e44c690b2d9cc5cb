// Applications with livekit-client and livekit-server-sdk, on one node and spread over three.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { patience } from '../../web/e2e/mesh.mjs'
import { openChromium, openFirefox, servePages } from './browser.mjs'
import { note } from './results.mjs'
import { scenarios } from './scenarios.mjs'
import { openMesh } from './server.mjs'

/** Of one scenario. The SDK has promises without a deadline, and the next scenario should still run if one of them hangs. */
const timeout = patience

const only = process.env.ONLY && new RegExp(process.env.ONLY)
const versions = { 'livekit-client': 'livekit-client', 'livekit-client, a year old': 'livekit-client-before' }

// Scenarios mostly wait, so two versions of the SDK play theirs at the same time, each in its own page and rooms.
describe('SDKs', { concurrency: 2 }, async () => {
  let mesh, browser, pages
  before(async () => {
    ;[mesh, browser, pages] = await Promise.all([openMesh('sdk-mesh'), openChromium(), servePages()])
  })
  after(async () => {
    await browser?.close()
    pages?.close()
    await mesh?.stop()
  })

  for (const [sdk, folder] of Object.entries(versions)) {
    if (process.env.SDK && !folder.match(process.env.SDK)) continue
    for (const [place, nodes] of [['one node', [0, 0, 0]], ['three nodes', [0, 1, 2]]]) {
      if (process.env.NODES && !place.startsWith(process.env.NODES)) continue
      describe(`${sdk} on ${place}`, { concurrency: 1 }, () => {
        let page
        before(async () => {
          page = await browser.newPage()
          page.setDefaultTimeout(patience)
          page.on('pageerror', (err) => process.env.VERBOSE && console.log(`page: ${err.message}`))
          page.on('console', (m) => process.env.VERBOSE && console.log(`page: ${m.text()}`))
          await page.exposeFunction('token', mesh.token)
          await page.exposeFunction('callAPI', (...args) => mesh.api(nodes[2], ...args).then((answer) => ({ answer }), (err) => ({ problem: `${err.code ?? ''} ${err.message}` })))
          await page.goto(pages.url)
          await page.evaluate(async ({ folder, urls, room }) => {
            const at = `/node_modules/${folder}/dist/livekit-client`
            const [lk, people, { scenarios }] = await Promise.all([import(`${at}.esm.mjs`), import('/people.mjs'), import('/scenarios.mjs')])
            lk.setLogLevel('warn')
            const api = async (...args) => {
              const { answer, problem } = await window.callAPI(...args)
              if (problem) throw new Error(problem)
              return answer
            }
            const setup = { lk, urls, room, api, token: window.token, e2eeWorker: () => new Worker(`${at}.e2ee.worker.mjs`, { type: 'module' }) }
            window.play = (name) => people.play(setup, scenarios.find((s) => s[0] === name)[1])
          }, { folder, urls: nodes.map((i) => mesh.urls[i]), room: `${folder}-${place}`.replaceAll(' ', '-') })
        })
        after(() => page?.close())
        for (const [name] of scenarios) {
          if (only && !only.test(name)) continue
          it(name, { timeout }, () => note(name, sdk, place, () => page.evaluate((name) => window.play(name), name)))
        }
      })
    }
  }

  it('Firefox and Chromium, on two nodes', { timeout, skip: only && !only.test('Firefox') }, () => note('camera and microphone', 'livekit-client in Firefox', 'three nodes', async () => {
    const page = await browser.newPage()
    page.setDefaultTimeout(patience)
    await page.goto(pages.url)
    const query = new URLSearchParams({ url: mesh.urls[1], token: await mesh.token('browsers', 'firefox'), other: 'chromium' })
    const close = openFirefox(`${pages.url}/firefox.html?${query}`)
    try {
      await page.evaluate(async (options) => {
        const [lk, { call }] = await Promise.all([import('/node_modules/livekit-client/dist/livekit-client.esm.mjs'), import('/people.mjs')])
        await call({ lk, ...options })
      }, { url: mesh.urls[0], token: await mesh.token('browsers', 'chromium'), other: 'firefox' })
      assert.equal(await pages.result, 'ok')
    } finally {
      await close()
      await page.close()
    }
  }))
})
