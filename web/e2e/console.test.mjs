// The mesh console: its answer to a wrong token, its view of a call over three regions, and where clients come from. The test writes screenshots/console-*.png.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { startClosedNode } from './closed.mjs'
import { binary, patience, stopperOf } from './mesh.mjs'
import { openBrowser, openPage, until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { isAccessible } from './users.mjs'

const folder = fileURLToPath(new URL('../screenshots/', import.meta.url))
const token = 'devsecret-devsecret-devsecret-32ch'

async function explain(page, address, room = '') {
  await page.getByLabel('Address', { exact: true }).fill(address)
  await page.getByLabel('Room (optional)').fill(room)
  await page.getByRole('button', { name: 'Explain' }).click()
}

describe('the mesh console', () => {
  const scene = useMesh('console-mesh', { args: ['--locked'] })

  scene('asks for the token, then shows nodes, links, a room and its paths', async ({ us, eu, ap, room, browser, join }) => {
    const page = await openPage(browser.browser, { viewport: { width: 1280, height: 1000 } })
    const asked = []
    page.on('request', (r) => asked.push(r.url()))
    await page.goto(`${us.http}/console`)
    await page.getByLabel('Admin token').fill('not-the-token-of-this-mesh')
    await page.keyboard.press('Enter')
    await page.getByRole('alert').getByText('This token was rejected').waitFor()
    await page.getByLabel('Admin token').fill(token)
    await page.keyboard.press('Enter')
    await page.getByTestId('map').waitFor()

    await Promise.all([join(us, 'Ada'), join(eu, 'Grace')])
    const nodes = page.getByRole('table', { name: 'Nodes' }).getByRole('row')
    await until('all nodes and the links between them are there', async () =>
      (await nodes.filter({ hasText: /Up/ }).count()) === 3 && (await page.getByRole('table', { name: 'Links' }).getByRole('row').count()) === 4)
    assert.match(await page.getByTestId('map').getAttribute('aria-label'), /us-east: Up/)

    await page.getByRole('button', { name: room }).press('Enter')
    const detail = page.getByTestId('room')
    // 40 ms away or more; a busy machine may send some of it over the third node
    await until('the paths are shown', async () => {
      const ways = await detail.locator('.path').allInnerTexts()
      const of = (name) => ways.filter((w) => w.includes(`${name}: `)).join()
      return ways.every((w) => Number(/([\d.]+) ms one way/.exec(w)?.[1]) >= 40) && ['Ada', 'Grace'].every((name) => /camera/.test(of(name)) && /microphone/.test(of(name)))
    })
    await detail.getByRole('row', { name: /Grace/ }).waitFor()
    await until('the map shows the paths of the room', () => page.locator('.map-flow').count())
    await explain(page, '41.33.0.7', room)
    await page.getByRole('table', { name: 'Edge scores' }).getByRole('row', { name: /us-east-1/ }).waitFor()
    assert.ok(asked.some((url) => url.endsWith(`client_ip=41.33.0.7&room=${room}`)))
    assert.ok(asked.length > 3 && asked.every((url) => !url.includes(token)), 'no URL contains the token')

    mkdirSync(folder, { recursive: true })
    await page.screenshot({ path: `${folder}console-desktop.png`, fullPage: true })
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.setViewportSize({ width: 320, height: 640 })
    await until('nothing is wider than a small phone', () => page.evaluate(() => document.documentElement.scrollWidth <= 320))
    await page.screenshot({ path: `${folder}console-phone.png`, fullPage: true })

    await page.setViewportSize({ width: 1280, height: 1000 })
    process.kill(ap.pid, 'SIGKILL')
    await until('the console shows the failed node', async () => /Down|Degraded/.test(await nodes.filter({ hasText: 'ap-south-1' }).innerText()))

    await until('gossip has dropped the node', async () => {
      const status = await (await fetch(`${us.http}/v1/status`, { headers: { Authorization: `Bearer ${token}` } })).json()
      return status.redundancy.missing.length > 0
    })
    await page.reload() // A page that is opened now has never seen the node.
    await nodes.filter({ hasText: /ap-south-1.*Down/s }).waitFor()
    await page.getByRole('heading', { name: /^3 nodes \(1 down\), 3 regions/ }).waitFor()
    assert.match(await page.getByTestId('map').getAttribute('aria-label'), /ap-south: Down/)
    await page.screenshot({ path: `${folder}console-node-down.png`, fullPage: true })
    await page.evaluate(() => (location.hash = 'projects=default'))
    for (const name of ['API keys', 'Webhook deliveries']) {
      await page.getByRole('region', { name }).getByText('ap-south-1 (down)').waitFor()
    }
    await page.screenshot({ path: `${folder}console-node-down-project.png`, fullPage: true })
    await page.context().close()
  })
})

describe('the console of a node with open status, behind a proxy', () => {
  const office = '<img src=x> office'
  const stops = []
  let node, browser
  before(async () => {
    node = await startClosedNode('console-origins', (text) => text
      .replace('allow_fake_address: true', 'allow_fake_address: false')
      .replace('trusted_proxies: []', 'trusted_proxies: [127.0.0.1/32]')
      .replace(/^(geo:\n(?: .*\n)*? +networks:) \[\]/m, `$1 [{name: '${office}', addresses: [10.9.0.0/16], latitude: -1.29, longitude: 36.82}]`))
    browser = await openBrowser()
  })
  after(async () => {
    await Promise.all([browser?.close(), ...stops.map((stop) => stop())])
    await node?.stop()
  })

  /** Connects clients through a proxy on loopback that gives them an address. */
  async function clientsFrom(address, clients) {
    const proxy = createServer((client) => client.once('data', (request) => {
      const upstream = connect(new URL(node.http).port, '127.0.0.1')
      upstream.write(request.toString('latin1').replace('\r\n', `\r\nX-Forwarded-For: ${address}\r\n`), 'latin1')
      client.on('error', () => upstream.destroy()).pipe(upstream).on('error', () => client.destroy()).pipe(client)
    }))
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
    stops.push(stopperOf(spawn(binary, [
      'bench', 'load', '--url', `ws://127.0.0.1:${proxy.address().port}`, '--key', 'devkey', '--secret', token, '--media', 'audio',
      '--publishers', '1', '--subscribers', String(clients - 1), '--duration', '20m', '--patience', `${patience}ms`,
    ], { stdio: 'ignore' })))
  }

  it('shows where clients come from, and explains an edge only for the address that was asked for', async () => {
    await Promise.all([clientsFrom('41.33.0.7', 3), clientsFrom('10.9.0.1', 2), clientsFrom('192.168.0.1', 2)])
    const page = await openPage(browser.browser, { viewport: { width: 1440, height: 900 } })
    await page.goto(`${node.http}/console`)
    const places = page.getByRole('table', { name: 'Client locations' })
    for (const name of [/^Egypt, near .+ eu-west 3 [\d.]+ ms [\d,]+ km$/, /^<img src=x> office eu-west 2 [\d.]+ ms 7,2\d\d km$/, /^Unknown location eu-west 2 [\d.]+ ms –$/]) {
      await places.getByRole('row', { name }).waitFor()
    }
    const map = page.getByTestId('map')
    await until('the map has both places', async () => (await map.locator('.map-place').count()) === 2)
    assert.equal(await map.locator('.map-access').count(), 2)
    const [cairo, nairobi] = await map.locator('.map-place').evaluateAll((all) => all.map((c) => ({ r: c.r.baseVal.value, y: c.cy.baseVal.value })))
    assert.ok(cairo.r > nairobi.r && cairo.y < nairobi.y, 'the larger circle is in the north')
    await page.getByRole('link', { name: 'https://db-ip.com' }).waitFor()
    assert.doesNotMatch(await (await fetch(`${node.http}/v1/mesh`)).text(), /41\.33\.0\.|10\.9\.0\./)
    assert.match(await (await fetch(`${node.http}/metrics`)).text(), /^meridian_edge_clients\{country="EG"\} 3$/m)

    const form = page.getByTestId('edge-form')
    await explain(page, '10.9.0.1')
    await form.getByRole('alert').getByText('only with its admin token').waitFor()
    assert.equal(await form.getByRole('table').count(), 0)
    await form.getByLabel('Admin token').fill(token)
    await explain(page, 'Cairo')
    await form.getByRole('alert').getByText('not an IP address').waitFor()
    await explain(page, '10.9.0.1', '<img src=y>')
    await form.getByRole('status').getByText(`The rule "${office}" of geo.networks gives the place.`).waitFor()
    await form.getByRole('row', { name: /eu-west-1 .* km Nothing/ }).waitFor() // A forwarding header teaches nothing.
    assert.equal(await page.locator('main img').count(), 0)

    for (const [colorScheme, width] of [['light', 1440], ['dark', 390]]) {
      await page.emulateMedia({ colorScheme })
      await page.setViewportSize({ width, height: 900 })
      await until('nothing is wider than the screen', () => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth))
      await until('the colours have changed', () => page.evaluate(() => !document.getAnimations().some((a) => 'transitionProperty' in a)))
      await isAccessible(page)
    }
  })
})
