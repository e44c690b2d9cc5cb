// The app in three regions: it rings, with the app open and closed.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, afterEach, before, describe, it } from 'node:test'
import { fullChromiumPath } from './chromium.mjs'
import { press } from './controls.mjs'
import { binary, startMesh } from './mesh.mjs'
import { allMeet, openBrowser, until } from './people.mjs'
import { identityProvider, pushService } from './services.mjs'
import { Device } from './users.mjs'

/** Runs in the page. */
function countOpened() {
  const open = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices)
  if (open) navigator.mediaDevices.getUserMedia = (wanted) => open(wanted).finally(() => (window.opened = (window.opened ?? 0) + 1))
}

describe('the app', () => {
  let mesh, browser, push, provider, us, eu, ap
  let failed
  before(async () => {
    ;[push, provider] = await Promise.all([pushService(), identityProvider()])
    ;[mesh, browser] = await Promise.all([
      startMesh('ring-mesh', ['--push-host', push.url, '--oidc', provider.url]),
      openBrowser(['--use-fake-device-for-media-stream=fps=10,device-count=2'], fullChromiumPath),
    ])
    ;[us, eu, ap] = mesh.regions
  })
  afterEach(() => browser.clear(failed))
  after(() => Promise.all([browser?.close(), mesh?.stop()]))

  const scene = (name, run) => it(name, async () => {
    failed = name
    await run()
    failed = undefined
  })
  const start = (node, name, more) => Device.start(browser, node, { name, ...more })

  scene('rings on two devices, goes directly, adds a third person, and keeps history', async () => {
    const token = execFileSync(binary, ['token', '--user', 'chandra'], { encoding: 'utf8' }).trim()
    await fetch(`${ap.http}/v1/users/me`, { headers: { Authorization: `Bearer ${token}` } }) // she exists before anybody signs in, as after the manual's example
    const [alice, bob, laptop, chandra] = await Promise.all([start(us, 'Alice'), start(eu, 'Bob', { before: [countOpened] }), start(eu, 'Bob'), start(ap, 'Chandra')])
    await alice.contact(chandra).getByText('Online').waitFor()
    await alice.isAccessible()

    await alice.press('Video call Bob')
    await Promise.all([bob.rings(alice), laptop.rings(alice)])
    await bob.isAccessible()
    await until('the callee has connected while it rings', () => bob.page.evaluate(() => window.__meridian?.room.remoteParticipants.values().next().value?.trackPublications.size === 2))
    assert.deepEqual((await alice.stats()).remotes, [], 'the caller does not see a device that rings')
    await until('its stand-ins are muted', () => bob.page.evaluate(() => [...window.__meridian.room.localParticipant.trackPublications.values()].filter((p) => p.isMuted).length === 2))
    assert.deepEqual((await bob.stats()).remotes.map((r) => r.audio?.totalAudioEnergy || r.video?.bytesReceived || 0), [0], 'a device that rings gets no media')
    assert.equal(await bob.page.evaluate(() => window.opened ?? 0), 0, 'neither camera nor microphone is opened while it rings')

    for (const key of ['Tab', 'Tab', 'Tab']) await bob.page.keyboard.press(key) // Answer with video
    await laptop.notices('Answered on another device', () => bob.page.keyboard.press('Enter'))
    await laptop.close()
    await Promise.all([alice, bob].map((p) => p.path('direct').then(() => p.seesAndHearsDirectly())))
    await until('the nodes send no media', async () => {
      const sent = async () => (await Promise.all([alice, bob].map((p) => p.stats()))).map(({ remotes: [r] }) => [r.audio.totalAudioEnergy, r.video.bytesReceived]).join()
      const before = await sent()
      await Promise.all([alice.seesAndHearsDirectly(), bob.seesAndHearsDirectly()])
      return before === (await sent())
    })
    await until('the node counts direct minutes', async () => /^meridian_project_direct_seconds_total\S* [1-9]/m.test(await (await fetch(us.metrics)).text()))
    await press(alice.page, 'info')
    await alice.control('info-panel').getByText('Direct, encrypted end to end').waitFor()
    await alice.press('Close')
    await chandra.contact(bob).getByText('In a call').waitFor()

    await press(bob.page, 'invite')
    await bob.page.getByRole('checkbox', { name: /Chandra/ }).check()
    await bob.press('Ring')
    await chandra.rings(bob)
    await chandra.press('Answer without video')
    await Promise.all([alice.path('mesh'), bob.path('mesh')])
    await alice.seesAndHears(chandra, { video: false })
    await chandra.press('Start video')
    await allMeet([alice, bob, chandra])
    assert.deepEqual(await Promise.all([alice, bob, chandra].map(async (p) => (await p.stats()).region)), ['us-east', 'eu-west', 'ap-south'])
    assert.deepEqual(await alice.page.evaluate(() => [...document.querySelectorAll('audio')].map((a) => a.muted)), [false, false])

    await until('the last to join has measured her quality', () => chandra.page.evaluate(() => window.__meridian.quality())) // her node does so every 5 s
    await alice.press('Hang up')
    await bob.press('Hang up')
    await chandra.isHome()
    await alice.newestCall(/Bob and Chandra Outgoing · \d:\d\d/)
    await bob.newestCall(/Chandra and Alice Incoming/)
    await chandra.newestCall(/Bob and Alice Incoming/)
    await until('statistics have the quality of all three', async () => {
      const { outcomes, quality } = await (await fetch(`${ap.http}/v1/statistics`)).json()
      return outcomes.completed === 1 && quality.length === 3 && quality.every((q) => q.mos >= 1)
    })
    await alice.page.goto(`${us.http}/console`)
    await alice.control('calls').getByText('1 call, 100 % answered').waitFor()
  })

  scene('wakes a closed app by push', async () => {
    // A browser without a connection to its maker's push service cannot subscribe; all else is real.
    const subscribed = [(subscription) => (PushManager.prototype.subscribe = async () => ({ toJSON: () => subscription })), push.subscription]
    const [alice, bob] = await Promise.all([start(us, 'Alice'), start(eu, 'Bob', { before: subscribed })])
    await bob.press('Turn on')
    await bob.press('Settings')
    await bob.page.getByRole('switch', { name: /Ring when the app is closed/, checked: true }).waitFor()
    await bob.page.getByRole('switch', { name: /Direct calls/ }).click()
    await bob.page.getByRole('switch', { name: /Direct calls/, checked: false }).waitFor()
    await bob.isAccessible()

    const app = bob.page.url()
    const devTools = await bob.context.newCDPSession(bob.page)
    assert.deepEqual((await devTools.send('Page.getInstallabilityErrors')).installabilityErrors.filter((e) => e.errorId !== 'in-incognito'), [])
    const registered = new Promise((resolve) => devTools.on('ServiceWorker.workerRegistrationUpdated', (e) => e.registrations[0] && resolve(e.registrations[0].registrationId)))
    await devTools.send('ServiceWorker.enable')
    const registrationId = await registered
    await bob.page.goto(`${eu.http}/healthz`) // the app is closed
    await alice.contact(bob).getByText(/Last seen/).waitFor()

    const worker = bob.context.serviceWorkers()[0]
    // Chromium forgets a notification if it is asked for the list while it still shows it, so the test waits for showNotification.
    await worker.evaluate(() => {
      const show = self.registration.showNotification.bind(self.registration)
      self.registration.showNotification = (title, options) => show(title, options).then(() => (self.shown = `${title}: ${options.body}`))
    })
    const notified = async (text) => {
      const data = await until('a push arrives', () => push.messages.shift())
      await worker.evaluate(() => delete self.shown)
      await devTools.send('ServiceWorker.deliverPushMessage', { origin: eu.http, registrationId, data })
      await until(`the notification says "${text}"`, async () => (await worker.evaluate(() => self.shown)) === text)
    }
    const choose = (action) => worker.evaluate(async (action) => {
      const notification = (await self.registration.getNotifications()).find((n) => n.data.type === 'ring')
      self.dispatchEvent(Object.assign(new self.NotificationEvent('notificationclick', { notification, action }), { waitUntil: (p) => p.catch(() => undefined) }))
    }, action)

    await alice.press('Call Bob')
    await notified('Alice: Incoming call')
    await alice.press('Hang up')
    await notified('Alice: Missed call')

    const noted = (part) => worker.evaluate(async (part) => (await (await caches.open('meridian')).keys()).find((r) => r.url.includes(part))?.url, part)
    await worker.evaluate(async (url) => (await caches.open('meridian')).put(url, new Response('expired')), await noted('/token/'))
    await alice.press('Call Bob')
    await notified('Alice: Incoming call')
    await choose('decline')
    await until('the worker has left declining to the app', () => noted('/decline/'))
    await alice.notices('Declined', () => bob.page.goto(app))
    await bob.page.goto(`${eu.http}/healthz`)
    await alice.contact(bob).getByText(/Last seen/).waitFor()

    await alice.press('Call Bob')
    push.messages.splice(0, (await until('the ring is pushed', () => push.messages.findIndex((m) => JSON.parse(m).type === 'ring') + 1)) - 1)
    await notified('Alice: Incoming call')
    await alice.notices('Declined', () => choose('decline'))
    await notified('Alice: Call ended')
    assert.ok(await worker.evaluate(async () => (await self.registration.getNotifications()).some((n) => n.body === 'Call ended')), 'every push leaves a notification')

    await alice.press('Video call Bob')
    await notified('Alice: Incoming video call')
    await choose('answer')
    await until('the worker has noted the answer', () => noted('/answer/'))
    await bob.page.goto(app) // as the worker would, after a real click
    await allMeet([alice, bob])

    await bob.press('Switch camera')
    const camera = () => bob.page.evaluate(() => {
      const track = window.__meridian.room.localParticipant.getTrackPublication('camera').track.mediaStreamTrack
      return `${track.label} ${track.getSettings().height}`
    })
    await until('the other camera is used', async () => (await camera()) === 'fake_device_1 360')
    await bob.press('Switch camera') // the second fake camera films depth, which cannot be scaled
    await until('the first camera is used', async () => (await camera()) === 'fake_device_0 360')
    await press(bob.page, 'settings')
    await bob.page.getByLabel('Microphone').selectOption({ index: 1 })
    await bob.page.getByLabel('Speaker').selectOption({ index: 1 })
    await bob.page.getByRole('switch', { name: /Low bandwidth/ }).click()
    await until('the picture is small', async () => (await camera()).endsWith(' 180') && (await alice.from(bob)).video.frameHeight === 180)
    await until('the node knows the data saver', () => bob.page.evaluate(() => window.__meridian.room.localParticipant.attributes['meridian.max_kbit'] === '500'))
    await bob.press('Picture in picture')
    await until('the picture floats', () => bob.page.evaluate(() => Boolean(document.pictureInPictureElement)))
    await allMeet([alice, bob])
    await bob.isAccessible()
    assert.equal(await alice.control('call').getAttribute('data-path'), 'mesh', 'Bob does not allow direct calls')

    await alice.press('Hang up')
    await bob.isHome()
    await bob.page.getByRole('button', { name: 'Recent, 1 missed' }).waitFor()
    await bob.newestCall(/Alice Incoming/)
  })

  scene('signs in by OpenID Connect, and erases the user', async () => {
    const dora = await start(us)
    await dora.page.getByText('Made up').first().waitFor()
    await dora.isAccessible()
    await dora.press('Continue with 127.0.0.1')
    await dora.online()
    await dora.page.reload()
    await dora.page.getByText('Dora').waitFor()
    assert.deepEqual(provider.grants, ['authorization_code', 'refresh_token'])
    await dora.press('Dial')
    await dora.page.getByRole('searchbox').fill('nobody')
    await dora.notices('"nobody" is not known', () => dora.page.keyboard.press('Enter'))
    await dora.press('Settings')
    dora.page.on('dialog', (d) => d.accept())
    await dora.press('Erase my data')
    await dora.page.getByRole('alert').getByText(/Receipt ER_/).waitFor()
  })

  scene('is answered although its node is killed while it rings, and returns to the mesh when the direct path fails', async () => {
    const [alice, chandra] = await Promise.all([start(us, 'Alice'), start(ap, 'Chandra')])
    await alice.press('Video call Chandra')
    await chandra.rings(alice)
    await alice.connected()
    process.kill(us.pid, 'SIGKILL')
    await chandra.press('Answer with video')
    await Promise.all([alice, chandra].map((p) => p.path('direct').then(() => p.seesAndHearsDirectly())))
    await chandra.page.evaluate(() => window.__meridian.direct().close())
    await Promise.all([alice.path('mesh'), chandra.path('mesh')])
    await allMeet([alice, chandra])
    await chandra.press('Hang up')
    await alice.isHome()
  })
})
