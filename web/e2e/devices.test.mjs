// People with two devices, and a network that comes and goes.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { press } from './controls.mjs'
import { askToJoin, openLink } from './meeting.mjs'
import { until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { Device } from './users.mjs'

const moved = 'The call has moved to another device.'
const hears = (person, other) => person.seesAndHears(other, { video: false })

describe('several devices', () => {
  const scene = useMesh('devices-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  scene('a meeting follows its host to a phone and to a second tab, and goes on without her', async ({ us, eu, browser }) => {
    const [laptop, phone] = await Promise.all([Device.start(browser, us, { name: 'Alice' }), Device.start(browser, eu, { name: 'Alice' })])
    await laptop.press('Meetings')
    await laptop.press('New meeting link')
    await laptop.press('Make the link')
    await laptop.page.getByLabel('Who comes in without waiting').selectOption('anybody')
    await laptop.press('Add co-hosts')
    await laptop.page.getByRole('checkbox', { name: /Bob/ }).check()
    await laptop.press('Make co-hosts')
    await laptop.page.getByRole('button', { name: 'Remove the co-host Bob' }).waitFor()
    await laptop.isAccessible()
    const link = await laptop.control('link-url').inputValue()
    await laptop.press('Start the meeting')
    const gil = await openLink(browser, link, 'Gil')
    await gil.page.getByText('You come in without waiting for a host.').waitFor()
    await gil.press('Turn the camera off')
    await askToJoin(gil)
    await gil.seesAndHears(laptop)

    const fit = () => gil.tile(laptop).locator('video').evaluate((video) => getComputedStyle(video).objectFit)
    await until('a phone in portrait shows all of a wide camera', async () => (await fit()) === 'contain')
    await gil.press('Fill the tile with Alice')
    assert.equal(await fit(), 'cover')

    await press(gil.page, 'chat')
    await gil.control('chat-input').fill('Hello')
    await gil.press('Send')
    await gil.page.getByRole('log').getByText('Hello').waitFor()
    await gil.page.reload()
    await gil.connected()
    await press(gil.page, 'chat')
    await gil.page.getByRole('log').getByText('Hello').waitFor()

    await phone.control('joinable').getByText('on another device').waitFor()
    await phone.isAccessible()
    await laptop.notices(moved, () => phone.press('Move here'))
    await phone.press('Unmute')
    await hears(gil, phone)

    const tab = new Device(await phone.page.context().newPage(), 'Alice')
    await tab.page.goto(phone.page.url())
    await phone.notices(moved, () => tab.press('Move here'))
    await hears(tab, gil)

    await press(tab.page, 'leave')
    await tab.press('Just leave')
    await until('Gil is alone', async () => (await gil.stats()).remotes.length === 0)
    await laptop.control('joinable').waitFor({ state: 'detached' })
    await laptop.page.evaluate((hash) => void (location.hash = hash), new URL(link).hash)
    await laptop.press('Join without video')
    await hears(laptop, gil)
  })

  scene('who was offline for too long joins the group call again', async ({ us, eu, browser }) => {
    const [alice, bob, chandra] = await Promise.all([['Alice', us], ['Bob', eu], ['Chandra', us]].map(([name, node]) => Device.start(browser, node, { name })))
    await alice.press('Dial')
    for (const name of [/Bob/, /Chandra/]) await alice.page.getByRole('checkbox', { name }).check()
    await alice.press('Call')
    for (const callee of [bob, chandra]) await callee.rings(alice).then(() => callee.press('Answer without video'))
    // Chromium can crash if a page is left while a track is on its way to the encryption worker: see endWorker.
    await Promise.all([hears(alice, bob), hears(bob, alice), hears(bob, chandra)])

    const app = bob.page.url()
    await bob.page.goto('about:blank')
    await press(alice.page, 'participants')
    await alice.control('people-panel').getByText('Bob').waitFor({ state: 'detached' })
    await until('the mesh has given up on Bob', () => alice.page.title().then((title) => !title.includes('Bob')))
    await bob.page.goto(app)
    await bob.control('joinable').getByText('goes on without you').waitFor()
    await bob.press('Rejoin')
    await bob.press('Unmute')
    await hears(alice, bob)
  })
})
