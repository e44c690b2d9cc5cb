// Contacts and blocks in the app, with several devices and a slow network.
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { startMesh } from './mesh.mjs'
import { openBrowser } from './people.mjs'
import { Device } from './users.mjs'

describe('the lists of a user', () => {
  let mesh, browser, failed
  before(async () => {
    const oneNode = ['--regions', 'us-east', '--delay', '']
    ;[mesh, browser] = await Promise.all([startMesh('lists-mesh', oneNode), openBrowser()])
  })
  afterEach(() => browser.clear(failed))
  after(() => Promise.all([browser?.close(), mesh?.stop()]))

  const scene = (name, run) => it(name, async () => {
    failed = name
    await run()
    failed = undefined
  })
  const start = (name) => Device.start(browser, mesh.regions[0], { name })
  const ask = async (token, method, path, body) => {
    const headers = token ? { Authorization: `Bearer ${token}` } : {}
    return (await fetch(mesh.regions[0].http + path, { method, headers, body: JSON.stringify(body) })).json()
  }
  const tokenOf = async (user) => (await ask('', 'POST', '/v1/app/demo', { user })).token
  const blocked = (device) => device.page.getByRole('list', { name: 'Blocked people' }).getByRole('listitem')

  scene('keep a block when another device changes a contact', async () => {
    const [alice, chandra] = await Promise.all(['alice', 'chandra'].map(tokenOf))
    const [phone, laptop] = await Promise.all([start('Alice'), start('Alice')])
    await laptop.press('Edit')
    await laptop.press('Remove Bob')
    await laptop.contact({ name: 'Bob' }).waitFor({ state: 'detached' })
    await phone.press('Edit')
    await phone.press('Block Chandra')
    await phone.contact({ name: 'Chandra' }).waitFor({ state: 'detached' })
    await laptop.page.getByRole('searchbox').fill('bob')
    await laptop.press('Add Bob to your people')
    await laptop.page.getByRole('button', { name: 'Add Bob to your people' }).waitFor({ state: 'detached' })

    const { contacts, blocked: blocks } = await ask(alice, 'GET', '/v1/users/me')
    assert.deepEqual({ contacts, blocks }, { contacts: ['bob'], blocks: ['chandra'] })
    assert.equal((await ask(chandra, 'POST', '/v1/calls', { to: ['alice'] })).code, 'no_user')
    await phone.contact({ name: 'Bob' }).waitFor()
    await laptop.press('Settings')
    await blocked(laptop).filter({ hasText: 'chandra' }).waitFor()
  })

  scene('keep a change that is made before the last one is answered', async () => {
    const token = await tokenOf('bob')
    await ask(token, 'PUT', '/v1/users/me', { contacts: ['alice', 'chandra', 'dora'] })
    const bob = await start('Bob')
    const slow = Promise.withResolvers()
    await bob.page.context().route('**/v1/users/me', async (route) => {
      if (route.request().method() === 'PUT') await slow.promise
      await route.continue()
    })
    await bob.press('Edit')
    await bob.press(/^Remove alice/i)
    await bob.press('Remove Chandra')
    const answers = []
    const both = bob.page.waitForResponse((r) => r.request().method() === 'PUT' && answers.push(r) === 2)
    slow.resolve()
    await both
    assert.deepEqual((await ask(token, 'GET', '/v1/users/me')).contacts, ['dora'])
  })

  scene('block the person whose name is typed, and nobody for an unknown name', async () => {
    const [bob, token] = await Promise.all(['bob', 'chandra'].map(tokenOf))
    await ask(bob, 'PUT', '/v1/users/me', { name: 'Robert Ng', contacts: ['chandra'] })
    const chandra = await start('Chandra')
    await chandra.press('Settings')
    const block = async (text) => {
      await chandra.page.getByLabel('Block a person').fill(text)
      await chandra.page.keyboard.press('Enter')
    }
    await block('robert ng')
    await blocked(chandra).waitFor()
    assert.deepEqual((await ask(token, 'GET', '/v1/users/me')).blocked, ['bob'])
    await block('Nora Nobody')
    await chandra.page.getByText('Nobody with this name was found.').waitFor()
    await chandra.isAccessible()
    assert.deepEqual((await ask(token, 'GET', '/v1/users/me')).blocked, ['bob'])
  })
})
