// A meeting from its link to its end, as its host and its guests see it.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { openMore, press } from './controls.mjs'
import { askToJoin, makeLink, openLink, startTranscriber, userToken } from './meeting.mjs'
import { sharedURL } from './mesh.mjs'
import { until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { Device, isAccessible } from './users.mjs'

/** Runs cause, and waits until an element has the text. Toasts, reactions and captions vanish by themselves, so the page watches for them. */
async function shows(person, testid, text, cause) {
  await person.page.evaluate(([testid, text]) => {
    const seen = (window.seen = { yet: false })
    const look = () => (seen.yet ||= Boolean(document.querySelector(`[data-testid=${testid}]`)?.textContent.includes(text)))
    new MutationObserver(look).observe(document.body, { subtree: true, childList: true, characterData: true })
  }, [testid, text])
  await cause()
  await until(`${person.name} is shown "${text}"`, () => person.page.evaluate(() => window.seen.yet))
}

describe('a meeting', () => {
  const scene = useMesh('meeting-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  scene('a guest waits, is admitted, takes part, and is muted and removed', async ({ us, browser }) => {
    const link = await makeLink(us, userToken('alice', 'Alice'), 'Weekly planning')
    const told = (guest, title) => guest.control('outside').getByRole('heading', { name: title }).waitFor()
    const waits = (guest, phase) => guest.page.locator(`[data-testid=waiting][data-phase=${phase}]`).waitFor()
    const [alice, gil] = await Promise.all([Device.start(browser, us, { name: 'Alice' }), openLink(browser, link, 'Gil')])
    await gil.page.getByRole('heading', { name: 'Weekly planning' }).waitFor()
    await gil.page.getByText('Hosted by Alice').waitFor()
    await gil.press('Turn the camera off')
    await askToJoin(gil)
    await waits(gil, 'early')
    await gil.page.reload()
    await waits(gil, 'early')

    await alice.page.evaluate((hash) => void (location.hash = hash), new URL(link).hash)
    await alice.press('Join without video')
    await waits(gil, 'waiting')
    await isAccessible(gil.page)
    assert.equal(await gil.page.evaluate(() => window.__meridian), undefined, 'a guest who waits has no connection to the room')
    await alice.control('knock').getByText('Gil wants to join as a guest').waitFor()
    await alice.press('Admit')
    await gil.connected()
    await gil.page.reload()
    await gil.connected()
    await alice.seesAndHears(gil, { video: false })

    await alice.tile(gil).getByText('Guest: Gil').waitFor()
    await press(gil.page, 'hand')
    await alice.tile(gil).getByRole('img', { name: 'Raised hand, number 1' }).waitFor()
    await openMore(gil.page)
    await shows(alice, 'reactions', '🎉 Guest: Gil', () => gil.press('🎉'))

    await openMore(alice.page)
    assert.equal(await alice.control('show-captions').count(), 0)
    const transcribe = await startTranscriber(browser, us, gil)
    await until('captions are offered', () => transcribe('one', ['Good'], false).then(() => alice.control('show-captions').count()))
    await press(alice.page, 'show-captions')
    await until('Gil has published anew, unencrypted', () => alice.page.evaluate(() => {
      const microphones = [...window.__meridian.room.remoteParticipants.values()].flatMap((p) => p.getTrackPublication('microphone') ?? [])
      return microphones.length === 1 && !microphones[0].isEncrypted
    }))
    await alice.seesAndHears(gil, { video: false })
    await shows(alice, 'captions', 'Guest: GilGood morning, all.',
      () => transcribe('one', ['Good morning', ', all.'], true))

    await press(alice.page, 'participants')
    const row = alice.control('people-panel').getByRole('listitem').filter({ hasText: 'Gil' })
    const choose = (name) => alice.press('Options for Gil').then(() => row.getByRole('button', { name, exact: true }).click())
    await row.getByText('Guest').waitFor()
    await alice.isAccessible()
    await choose('Lower hand')
    await gil.page.locator('.hand').waitFor({ state: 'detached' })
    await shows(gil, 'toast', 'A host has muted you', () => choose('Mute'))
    await gil.press('Unmute')
    await row.getByRole('img', { name: 'Microphone on' }).waitFor()
    await choose('Keep muted')
    await gil.press('A host has muted you, and has to let you unmute')
    await row.getByRole('img', { name: 'Muted' }).waitFor()
    await choose('Allow to unmute')
    await gil.press('Unmute')
    await alice.seesAndHears(gil, { video: false })
    await choose('Remove from the call')
    await told(gil, /^You were removed/)

    const lock = alice.page.getByRole('switch', { name: /Lock the call/ })
    const setLock = (on) => lock.click().then(() => until('the lock has changed', async () => (await lock.isChecked()) === on))
    const askAnew = () => gil.page.reload().then(() => askToJoin(gil))
    await setLock(true)
    await askAnew()
    await told(gil, 'The meeting is locked')
    await setLock(false)
    await gil.control('rejoin').click()
    await askToJoin(gil)
    await alice.press('Deny')
    await told(gil, 'You were not let in')
    await askAnew()
    await alice.press('Admit')
    await gil.connected()

    await press(alice.page, 'link')
    assert.equal(await alice.control('meeting-link').inputValue(), link.replace(us.http, sharedURL(us)))
    await alice.press('Withdraw the link')
    await alice.control('link-panel').waitFor({ state: 'detached' })
    await press(alice.page, 'leave')
    await alice.press('End for everyone')
    await Promise.all([told(gil, /The meeting has ended|The call was closed/), alice.isHome()]) // The room may close long before the inbox says why.
    await gil.page.reload()
    await told(gil, 'This link does not work')
  })
})
