// The mesh console: its answer to a wrong token, and its view of a call over three regions. The test writes screenshots/console-*.png.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { describe } from 'node:test'
import { fileURLToPath } from 'node:url'
import { openPage, until } from './people.mjs'
import { useMesh } from './scene.mjs'

const folder = fileURLToPath(new URL('../screenshots/', import.meta.url))
const token = 'devsecret-devsecret-devsecret-32ch'

describe('the mesh console', () => {
  const scene = useMesh('console-mesh', { args: ['--locked'] })

  scene('asks for the token, then shows nodes, links, a room and its paths', async ({ us, eu, ap, room, browser, join }) => {
    const page = await openPage(browser.browser, { viewport: { width: 1280, height: 1000 } })
    const asked = []
    page.on('request', (r) => asked.push(r.url()))
    await page.goto(`${us.http}/console`)
    await page.getByLabel('Admin token').fill('not-the-token-of-this-mesh')
    await page.keyboard.press('Enter')
    await page.getByRole('alert').getByText('This token does not open the console').waitFor()
    await page.getByLabel('Admin token').fill(token)
    await page.keyboard.press('Enter')
    await page.getByTestId('map').waitFor()

    await Promise.all([join(us, 'Ada'), join(eu, 'Grace')])
    const nodes = page.getByRole('table', { name: 'Nodes' }).getByRole('row')
    await until('all nodes and the links between them are there', async () =>
      (await nodes.filter({ hasText: 'Up' }).count()) === 3 && (await page.getByRole('table', { name: 'Links' }).getByRole('row').count()) === 4)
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
    assert.ok(asked.length > 3 && asked.every((url) => !url.includes(token)), 'no URL contains the token')

    mkdirSync(folder, { recursive: true })
    await page.screenshot({ path: `${folder}console-desktop.png`, fullPage: true })
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.setViewportSize({ width: 320, height: 640 })
    await until('nothing is wider than a small phone', () => page.evaluate(() => document.documentElement.scrollWidth <= 320))
    await page.screenshot({ path: `${folder}console-phone.png`, fullPage: true })

    await page.setViewportSize({ width: 1280, height: 1000 })
    process.kill(ap.pid, 'SIGKILL')
    await until('the console shows the failed node', async () => /Down|In doubt/.test(await nodes.filter({ hasText: 'ap-south-1' }).innerText()))
    await page.context().close()
  })
})
