// The console's views of sessions, with a real session on a real node. The test judges no figure and no verdict, since these depend on the machine.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { describe } from 'node:test'
import { signedToken } from './closed.mjs'
import { openPage, until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { isAccessible } from './users.mjs'

const token = 'devsecret-devsecret-devsecret-32ch'
const name = '<img src=x> Ada'

/** Returns a token of carol with a grant. */
const signed = (key, video) => signedToken({ iss: key.id, sub: 'carol', exp: Math.floor(Date.now() / 1000) + 3600, video }, key.secret)

describe('sessions in the console', () => {
  const scene = useMesh('console-sessions', { args: ['--locked'] })

  scene('finds a person by name, and shows the meeting and the charts', async ({ us, eu, room, browser, join }) => {
    const ada = await join(eu, name)
    await until('a sample is stored', async () => {
      const res = await fetch(`${us.http}/v1/sessions?room=${room}`, { headers: { Authorization: `Bearer ${token}` } })
      return (await res.json()).sessions.some((s) => s.totals.measured_ms > 0)
    })
    await ada.close()

    const page = await openPage(browser.browser, { viewport: { width: 1280, height: 900 } })
    const errors = []
    page.on('pageerror', (e) => errors.push(e.message))
    page.on('console', (m) => /Content.Security.Policy/.test(m.text()) && errors.push(m.text()))
    await page.goto(`${us.http}/console#sessions`)
    await page.getByLabel('Admin token').fill(token)
    await page.keyboard.press('Enter')
    await page.getByRole('table', { name: 'Quality by Region' }).getByRole('row', { name: /eu-west/ }).waitFor()

    await page.getByLabel('Person, room, call or session').fill('> ada')
    await page.keyboard.press('Enter')
    const found = page.getByRole('region', { name: 'Sessions of “> ada”' }).getByRole('link', { name })
    await found.first().waitFor()
    await isAccessible(page)

    // A busy machine may have made the page join twice, so the test takes a session that has samples.
    const measured = page.getByRole('row').filter({ hasText: /MOS \d/ }).getByRole('link', { name })
    await measured.first().click()
    await page.getByRole('list', { name: 'Participants' }).getByRole('link', { name }).waitFor()
    await page.getByRole('group', { name: 'Bitrate' }).locator('canvas').waitFor()
    await page.getByRole('list', { name: 'Events' }).getByRole('listitem').first().waitFor()
    assert.equal(await page.locator('main img').count(), 0)
    await isAccessible(page)

    await page.setViewportSize({ width: 320, height: 640 })
    await until('nothing is wider than a small phone', () => page.evaluate(() => document.documentElement.scrollWidth <= 320))
    await page.goBack()
    await found.first().waitFor()
    assert.deepEqual(errors, [])
    await page.context().close()
  })

  scene('shows a refused join of another project, and why a pinned project has no sessions', async ({ us, browser }) => {
    const api = (path, method, body) => fetch(`${us.http}/v1/${path}`, { method, headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body) })
    await until('the mesh can keep projects', async () => (await api('projects/default', 'PATCH', { name: 'First' })).ok)
    const { key } = await (await api('projects', 'POST', { id: 'shop', limits: { rooms: 1 } })).json()
    await api('projects', 'POST', { id: 'pinned', settings: { regions: ['antarctica'] } })
    const opened = await fetch(`${us.http}/twirp/livekit.RoomService/CreateRoom`, {
      method: 'POST', headers: { Authorization: `Bearer ${signed(key, { roomCreate: true })}`, 'Content-Type': 'application/json' }, body: '{"name":"only","empty_timeout":3600}',
    })
    assert.ok(opened.ok)

    const page = await openPage(browser.browser, { viewport: { width: 1280, height: 900 } })
    await page.goto(`${us.http}/console#sessions`)
    let refused
    await until('a refusal is stored', async () => {
      const url = `${us.url}/rtc?protocol=16&access_token=${signed(key, { roomJoin: true, room: randomUUID() })}`
      await page.evaluate((url) => new Promise((done) => Object.assign(new WebSocket(url), { onerror: () => done(), onopen: () => done() })), url)
      return (refused = (await (await api('sessions?project=shop')).json()).sessions?.find((s) => s.reason === 'refused'))
    })
    await page.getByLabel('Admin token').fill(token)
    await page.keyboard.press('Enter')
    const shop = (table) => page.getByRole('table', { name: table, exact: true }).getByRole('row', { name: /^shop/ })
    const refusals = (table) => shop(table).locator('[data-label^="Refused joins"]').getByText(/^[1-9]/)
    await refusals('Quality by Project').waitFor()
    await isAccessible(page)
    await shop('Quality by Project').getByRole('link').click()
    await page.getByRole('link', { name: 'Bad only' }).click()
    await page.getByText(/\d bad sessions? in the project shop/).waitFor()

    await page.getByRole('combobox', { name: 'Project' }).selectOption('pinned')
    await page.getByText(/timelines are not stored, because the database is outside/).waitFor()
    await page.getByLabel('Person, room, call or session').fill(refused.session)
    await page.keyboard.press('Enter')
    await page.getByRole('link', { name: 'carol' }).click()
    await page.getByText(/carol was refused/).first().waitFor()

    await page.getByRole('link', { name: 'Projects', exact: true }).click()
    await refusals('Projects').waitFor()
    await shop('Projects').getByText(/[1-9] of 1/).waitFor()
    await isAccessible(page)
    await page.context().close()
  })
})
