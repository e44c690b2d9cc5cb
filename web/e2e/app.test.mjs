// The app on a phone: finding people, Back, a reload in a call, the details of a call, and links to meetings.
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { press } from './controls.mjs'
import { startMesh } from './mesh.mjs'
import { openBrowser, until } from './people.mjs'
import { Device } from './users.mjs'

describe('the app on a phone', () => {
  let mesh, browser, failed
  before(async () => {
    ;[mesh, browser] = await Promise.all([startMesh('app-mesh', ['--regions', 'us-east', '--delay', '']), openBrowser()])
  })
  afterEach(() => browser.clear(failed))
  after(() => Promise.all([browser?.close(), mesh?.stop()]))

  const scene = (name, run) => it(name, async () => {
    failed = name
    await run()
    failed = undefined
  })
  const start = (name) => Device.start(browser, mesh.regions[0], { name })
  const back = (device) => device.page.evaluate(() => history.back())
  const sends = (device, camera, microphone) => until(`${device.name} has camera ${camera} and microphone ${microphone}`, () => device.page.evaluate((wanted) => {
    const { state, localParticipant: me } = window.__meridian?.room ?? {}
    return state === 'connected' && String([me.isCameraEnabled, me.isMicrophoneEnabled]) === wanted
  }, String([camera, microphone])))

  scene('finds a stranger by name, makes and withdraws a link, and goes Back', async () => {
    const bob = await start('Bob')
    await bob.press('Edit')
    await bob.press('Remove Chandra')
    await bob.contact({ name: 'Chandra' }).waitFor({ state: 'detached' })
    await bob.press('Done')
    await bob.page.getByRole('searchbox').fill('CHÁN')
    await bob.press('Add Chandra to your people')
    await bob.contact({ name: 'Alice' }).waitFor()
    await bob.contact({ name: 'Chandra' }).waitFor()

    await bob.press('Meetings')
    await bob.press('New meeting link')
    await bob.page.getByLabel('Title').fill('Garden')
    await bob.press('Make the link')
    const url = await bob.control('link-url').inputValue()
    await bob.isAccessible()
    await back(bob)
    await bob.control('link').waitFor({ state: 'detached' })
    await bob.control('links').getByText('Garden').waitFor()
    await back(bob)
    await bob.control('people').waitFor()

    await bob.press('Meetings')
    await bob.control('links').getByText('Garden').click()
    await bob.press('Withdraw the link')
    await bob.press('Yes, withdraw it')
    await bob.control('links').getByText('Garden').waitFor({ state: 'detached' })
    await bob.page.goto('about:blank')
    await bob.page.goto(url.replace('#', '?app=bob#'))
    await bob.control('join-sheet').getByText('This link does not work').waitFor()
  })

  scene('returns to a call after a reload, and keeps details with the recording', async () => {
    const [alice, bob] = await Promise.all([start('Alice'), start('Bob')])
    const megabytes = async (where) => Number.parseFloat(await where.getByText(/^[\d.]+ MB$/).textContent())
    let used
    // A node waits ten seconds for a page. On a machine that is too busy for that, the call ends rightly, and the test calls again.
    for (let returned = false; !returned; ) {
      await alice.press('Call Bob')
      await bob.press('Answer without video')
      await sends(bob, false, true)
      await press(bob.page, 'mic')
      await press(bob.page, 'camera')
      await sends(bob, true, false)
      await bob.seesAndHears(alice, { video: false }) // Chromium can crash if a page is left before its tracks play: see endWorker.
      await press(bob.page, 'info')
      used = await until('the call has taken data', async () => (await megabytes(bob.control('data-used'))) >= 0.5 && megabytes(bob.control('data-used')))
      await back(bob)
      const began = performance.now()
      await bob.page.reload()
      await bob.page.locator('[data-testid=call][data-phase=connected], [data-testid=home][data-connected=true]:visible').waitFor()
      returned = await bob.control('call').isVisible()
      assert.ok(returned || performance.now() - began >= 10_000, 'the page has lost the call')
    }
    await sends(bob, true, false)
    await press(bob.page, 'info')
    assert.ok(await megabytes(bob.control('data-used')) >= used, 'the reload has lost the data so far')
    await back(bob)
    await press(bob.page, 'mic')
    await press(bob.page, 'camera')
    await sends(bob, false, true)

    const tab = await bob.context.newPage()
    await tab.goto(bob.page.url())
    await tab.locator('[data-testid=home][data-connected=true]').waitFor() // Another tab does not take the call.
    await tab.close()

    await press(alice.page, 'record')
    await alice.press('Start recording')
    const seconds = /Recording · 0:(0[1-9]|[1-9])|Recording · [1-9]/
    await alice.control('recordings').getByText(seconds).waitFor()
    await alice.press('Stop recording')
    await alice.control('recording-sign').waitFor({ state: 'detached' })
    await back(alice)
    await alice.control('recording-panel').waitFor({ state: 'detached' })

    await bob.page.goto('about:blank') // A page that is left for good ends the call.
    await alice.isHome()
    await alice.page.reload()
    await alice.isHome()
    await alice.press(/^Recent/)
    await alice.control('recent').getByRole('button', { name: /^Bob/ }).first().click()
    const details = alice.control('call-details')
    await details.getByText(/In the call for \d+:\d\d/).waitFor()
    await details.getByText('Voice call').waitFor()
    assert.ok(await megabytes(details) > 0)
    const video = await fetch(await details.getByRole('link', { name: /^Download the recording/ }).getAttribute('href'))
    assert.equal(video.headers.get('Content-Type'), 'video/mp4')
    await video.body.cancel()
    await alice.isAccessible()
    await back(alice)
    await details.waitFor({ state: 'detached' })
  })

  scene('shows a second call that rings, and answers it', async () => {
    const chandra = await start('Chandra')
    const ring = async (user) => {
      const post = async (path, body, token) => (await fetch(mesh.regions[0].http + path, { method: 'POST', body: JSON.stringify(body), headers: token && { Authorization: `Bearer ${token}` } })).json()
      const { token } = await post('/v1/app/demo', { user })
      const { id } = await post('/v1/calls', { to: ['chandra'] }, token)
      return async () => (await (await fetch(`${mesh.regions[0].http}/v1/calls/${id}`, { headers: { Authorization: `Bearer ${token}` } })).json()).state
    }
    await ring('alice')
    await chandra.rings({ name: 'Alice' })
    const stateOfSecond = await ring('bob')
    await chandra.control('second-call').getByText('Bob is calling').waitFor()
    await chandra.control('second-call').getByRole('button', { name: 'Answer' }).click()
    await sends(chandra, false, true)
    assert.equal(await stateOfSecond(), 'active')
  })
})
