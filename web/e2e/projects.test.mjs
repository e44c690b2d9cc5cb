// The console's views of projects, on a real mesh: the operator makes and changes a project, and its administrator sees only that one.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe } from 'node:test'
import { openPage, until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { isAccessible } from './users.mjs'

const token = 'devsecret-devsecret-devsecret-32ch'
const name = '<img src=x> Shop'

describe('projects in the console', () => {
  const scene = useMesh('console-projects', { args: ['--locked'] })

  scene('the operator manages a project, and its administrator sees only that', async ({ us, browser }) => {
    await until('the mesh can keep projects', async () => {
      return (await fetch(`${us.http}/v1/projects/default`, { method: 'PATCH', headers: { Authorization: `Bearer ${token}` }, body: '{"name":"First"}' })).ok
    })
    const page = await openPage(browser.browser, { viewport: { width: 1280, height: 900 } })
    const errors = []
    page.on('pageerror', (e) => errors.push(e.message))
    page.on('console', (m) => /Content.Security.Policy/.test(m.text()) && errors.push(m.text()))
    const press = (name) => page.getByRole('button', { name, exact: true }).click()
    const signIn = async (token) => {
      await page.getByLabel('Admin token').fill(token)
      await page.keyboard.press('Enter')
    }
    const shownOnce = async (label) => {
      const value = await page.getByRole('dialog').getByRole('textbox', { name: label, exact: true }).inputValue()
      await isAccessible(page)
      await press('Done')
      return value
    }
    const keys = page.getByRole('table', { name: 'API keys' })
    const limit = page.getByRole('region', { name }).getByText('of 50')

    await page.goto(`${us.http}/console#projects`)
    await signIn(token)
    await page.getByLabel('ID', { exact: true }).fill('No ID')
    await page.getByLabel('Name (optional)').fill(name)
    await press('Create')
    await page.getByRole('alert').getByText('The project was not created.').waitFor()
    await page.getByLabel('ID', { exact: true }).fill('shop')
    await press('Create')
    const administrator = await shownOnce('Administrator’s token')

    await page.getByLabel('Name of a new key').fill('<img src=y> key')
    await press('Add a key')
    const key = await shownOnce('API key')
    await keys.getByRole('row', { name: `${key} <img src=y> key` }).waitFor()
    await press(`Revoke ${key}`)
    await press('Yes, revoke')
    await keys.getByText(key).waitFor({ state: 'detached' })

    await page.getByRole('button', { name: 'Add a receiver' }).click()
    await page.getByRole('group', { name: 'Receiver 1' }).getByLabel('URL').fill('http://127.0.0.1:1/mine')
    const body = '{"add_webhooks":[{"url":"http://127.0.0.1:1/theirs"}]}'
    assert.ok((await fetch(`${us.http}/v1/projects/shop`, { method: 'PATCH', headers: { Authorization: `Bearer ${token}` }, body })).ok)
    await press('Save settings')
    await page.getByRole('group', { name: 'Receiver 2' }).waitFor() // Both writers' receivers are kept.

    await page.getByRole('spinbutton', { name: 'Participants' }).fill('0')
    await press('Save limits')
    await page.getByRole('alert').getByText('0 would mean no limit').waitFor()
    await page.getByRole('spinbutton', { name: 'Participants' }).fill('50')
    await press('Save limits')
    await limit.waitFor()
    assert.equal(await page.locator('main img').count(), 0)
    await page.setViewportSize({ width: 320, height: 640 })
    await until('nothing is wider than a small phone', () => page.evaluate(() => document.documentElement.scrollWidth <= 320))
    await isAccessible(page)

    await page.getByRole('link', { name: 'View sessions' }).click()
    await until('the sessions are those of the project', async () => (await page.getByRole('combobox', { name: 'Project' }).inputValue()) === 'shop')
    await page.getByRole('link', { name: 'Mesh', exact: true }).click()

    await press('Lock')
    await page.getByLabel('Admin token').waitFor()
    const asked = []
    page.on('request', (r) => r.headers().authorization?.includes('mpa_') && asked.push(new URL(r.url()).pathname))
    await signIn(administrator)
    await limit.waitFor()
    assert.deepEqual(await page.getByRole('navigation', { name: 'Views' }).getByRole('link').allInnerTexts(), ['Project', 'Sessions'])
    assert.equal(await page.getByRole('button', { name: /Save|Suspend|Delete/ }).count(), 0)
    const [file] = await Promise.all([page.waitForEvent('download'), press('Download CSV')])
    assert.match(readFileSync(await file.path(), 'utf8'), /participant_minutes/)
    await press('Rotate the token')
    await press('Yes, rotate the token')
    assert.notEqual(await shownOnce('Administrator’s token'), administrator)
    await page.getByRole('link', { name: 'Sessions', exact: true }).click()
    await page.getByText('No session began').waitFor()
    assert.equal(await page.getByRole('combobox').count(), 0)
    assert.deepEqual(asked.filter((path) => !/^\/v1\/(projects(\/shop.*)?|sessions.*)$/.test(path)), [])
    assert.deepEqual(errors, [])
    await page.context().close()
  })
})
