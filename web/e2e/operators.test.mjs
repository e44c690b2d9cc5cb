// Named operators in the console, with Chromium's virtual authenticator. With SHOTS set to a directory, it saves screenshots there.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { signedToken, startClosedNode } from './closed.mjs'
import { binary, startMesh } from './mesh.mjs'
import { openBrowser, openPage, until } from './people.mjs'
import { identityProvider, serve } from './services.mjs'
import { isAccessible } from './users.mjs'

const devSecret = 'devsecret-devsecret-devsecret-32ch'

/** Repeats the command until the mesh has its database. */
function operators(node, token, ...args) {
  const run = () => promisify(execFile)(binary, ['operators', ...args, '--url', node.http, '--admin-token', token])
  return until(`meridian operators ${args[0]} works`, () => run().then(({ stdout }) => stdout, (err) => assert.doesNotMatch(err.stderr, /unknown|missing/)))
}

async function openDevice(browser, errors) {
  const page = await openPage(browser.browser, { viewport: { width: 1440, height: 900 } })
  page.on('pageerror', (e) => errors.push(e.message))
  page.on('console', (m) => /Content.Security.Policy/.test(m.text()) && errors.push(m.text()))
  const cdp = await page.context().newCDPSession(page)
  await cdp.send('WebAuthn.enable')
  await cdp.send('WebAuthn.addVirtualAuthenticator', { options: { protocol: 'ctap2', transport: 'internal', hasResidentKey: true, hasUserVerification: true, isUserVerified: true } })
  const tabs = page.getByRole('navigation', { name: 'Views' }).getByRole('link')
  const press = (name) => page.getByRole('button', { name, exact: true }).click()
  return {
    page, press,
    open: (name) => tabs.getByText(name, { exact: true }).click(),
    row: (table, name) => page.getByRole('table', { name: table }).getByRole('row', { name }).first(),
    hasTabs: (...names) => until(`the tabs are ${names}`, async () => String(await tabs.allInnerTexts()) === String(names)),
    async takeLink() {
      const link = await page.getByRole('dialog').getByRole('textbox', { name: 'Link' }).inputValue()
      await press('Done')
      return link
    },
    async check(name) {
      await isAccessible(page)
      for (const [width, height] of [[390, 844], [1440, 900]]) {
        await page.setViewportSize({ width, height })
        await until(`${name} fits ${width} pixels`, () => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth))
        if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/console-${name}-${width}.png` })
      }
    },
  }
}

it('an administrator signs in with a passkey, and manages people under her name', async (t) => {
  const hooks = await serve((url, body, res) => res.end())
  const mesh = await startMesh('console-operators', ['--locked', '--webhook', hooks])
  t.after(() => mesh.stop())
  const browser = await openBrowser()
  t.after(() => browser.close())
  const [us, eu] = mesh.regions
  const errors = []
  const olga = await openDevice(browser, errors)
  const { page, press, open, row, check } = olga

  const [link] = /http\S+/.exec(await operators(eu, devSecret, 'invite', 'Olga Example', '--role', 'administrator'))
  await page.goto(link)
  await page.getByText('Welcome, Olga Example').waitFor()
  await check('invitation')
  await press('Create a passkey')
  await open('Operators')
  await page.reload()
  await press('Remove Olga Example')
  await press('Yes, remove')
  await page.getByRole('alert').getByText('last administrator').waitFor()

  await page.getByLabel('Name', { exact: true }).fill('Sam <img src=x>')
  await press('Invite')
  await page.getByAltText('QR code of the link').waitFor()
  await check('link')
  const sam = await openDevice(browser, errors)
  await sam.page.goto(await olga.takeLink())
  await sam.press('Create a passkey')
  await sam.hasTabs('Sessions', 'Sam <img src=x>')
  await sam.page.getByText('Quality trends').waitFor()
  await press('Change role of Sam <img src=x>')
  await page.getByLabel('New role of').selectOption('project-administrator')
  await check('operators')
  await press('Save and sign out their devices')
  await row('Operators', /Project administrator of default/).waitFor()
  await sam.open('Sam <img src=x>')
  await sam.page.getByText('You are not signed in.').waitFor()
  await sam.press('Sign in with a passkey')
  await sam.hasTabs('Project', 'Sessions', 'Users', 'Sam <img src=x>')

  await sam.open('Users')
  await sam.page.getByLabel('Name', { exact: true }).fill('Uma User')
  await sam.press('Invite')
  assert.match(await sam.takeLink(), /#invite=/)
  await sam.row('Accounts', /uma-user/).waitFor()
  await sam.page.getByLabel('ID of the user to erase').fill('Uma User')
  await sam.press('Use the ID uma-user')
  await sam.press('Erase')
  await sam.check('users')
  await sam.press('Yes, erase')
  await sam.page.getByText('this receipt').waitFor()
  await sam.row('Accounts', /uma-user/).waitFor({ state: 'detached' })
  await sam.page.context().close()

  await open('Projects')
  const token = signedToken({ sub: 'mallory', exp: Math.floor(Date.now() / 1000) + 3600, video: { roomJoin: true, roomRecord: true, room: 'standup' } })
  await page.evaluate((url) => new Promise((joined) => ((window.mallory = new WebSocket(url)).onmessage = () => joined())), `${eu.url}/rtc?protocol=16&access_token=${token}`)
  await fetch(`${eu.http}/v1/recordings`, { method: 'POST', headers: { Authorization: `Bearer ${token}` } })
  await page.evaluate(() => (location.hash = 'projects=default'))
  await press('Show participants of standup')
  await press('Remove mallory')
  await press('Yes, remove')
  await row('Participants of standup', /mallory/).waitFor({ state: 'detached' })
  await row('API keys', /devkey.*\d\d:\d\d/).waitFor()
  await row('Webhook deliveries', /Delivered/).waitFor()
  await press('Show recordings')
  await row('Recordings', /standup/).waitFor()
  await check('project')

  await open('Audit log')
  await row('Audit log', /operator:olga-example.*participant\.remove.*mallory ok/).waitFor()
  await row('Audit log', /operator:sam-img-src-x.*account\.invite.*user\/\(erased\)/).waitFor()
  await row('Audit log', /eu-west.*admin.*operator\.invite.*operator\/olga-example/).waitFor()
  await check('audit')

  await open('Olga Example')
  await page.getByText('Your only passkey').waitFor()
  await check('account')
  const stored = await page.evaluate(() => Object.values(localStorage).join())
  await press('Sign out')
  await page.getByRole('button', { name: 'Sign in with a passkey' }).waitFor()
  await check('sign-in')
  const headers = { Authorization: `Bearer ${/"token":"([^"]+)"/.exec(stored)[1]}` }
  for (const node of [us, eu]) assert.match(await (await fetch(`${node.http}/v1/console/me`, { headers })).text(), /signed_out/)
  assert.deepEqual(errors, [])
})

it('the identity provider signs in only whom an administrator has named', async (t) => {
  const provider = await identityProvider(undefined, 3600)
  const env = { MERIDIAN_CONSOLE_OIDC_ISSUER: provider.url, MERIDIAN_CONSOLE_OIDC_CLIENT_ID: 'console', MERIDIAN_HTTP_ADMIN_TOKEN: devSecret }
  const node = await startClosedNode('console-oidc', undefined, env)
  const url = `http://localhost:${new URL(node.http).port}/console`
  t.after(() => node.stop())
  const browser = await openBrowser()
  t.after(() => browser.close())
  const errors = []
  const dora = await openDevice(browser, errors)
  await operators(node, devSecret, 'list')
  await dora.page.goto(`${url}#account`)
  await dora.press('Sign in at 127.0.0.1')
  await dora.page.getByRole('alert').getByText('"dora" has no role').waitFor()
  await operators(node, devSecret, 'invite', 'Dora', '--oidc', '--id', 'dora', '--role', 'support')
  await dora.press('Sign in at 127.0.0.1')
  await dora.row('Your devices', /This device/).waitFor()
  await dora.hasTabs('Sessions', 'Dora')

  await dora.page.waitForTimeout(1000) // so that the next token has another date
  const sent = dora.page.waitForRequest(/v1\/console\/me/)
  await dora.page.clock.setFixedTime(Date.now() + 270_000)
  await dora.page.reload()
  await dora.row('Your devices', /This device/).waitFor()
  assert.equal(provider.grants.at(-1), 'refresh_token')
  const { first, tokens } = await dora.page.evaluate(() => JSON.parse(sessionStorage.getItem('console.renewal')))
  assert.notEqual(tokens.token, first)
  assert.equal((await sent).headers().authorization, `Bearer ${tokens.token}`)

  await operators(node, devSecret, 'remove', 'dora')
  await dora.page.reload()
  await dora.page.getByText('You are not signed in.').waitFor()
  assert.deepEqual(errors, [])
})
