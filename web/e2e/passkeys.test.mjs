// Invitations, passkeys, devices and members in the app.
import assert from 'node:assert/strict'
import { rmSync, truncateSync, writeFileSync } from 'node:fs'
import { describe } from 'node:test'
import { adminToken, invite, Member } from './members.mjs'
import { results } from './mesh.mjs'
import { allMeet, until } from './people.mjs'
import { useMesh } from './scene.mjs'

describe('passkeys', () => {
  const scene = useMesh('passkeys-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  scene('two invited people find each other, make an encrypted call, and stay signed in', async ({ us, eu, browser }) => {
    const ada = await Member.at(browser, invite(us, 'Ada Lovelace'), 'Ada Lovelace')
    await ada.reads('Welcome, Ada Lovelace')
    assert.equal(new URL(ada.page.url()).hash, '')
    await ada.isAccessible()
    await ada.page.reload()
    await ada.press('Create a passkey')
    await ada.online()
    const grace = await Member.accepts(browser, invite(eu, 'Grace Hopper'), 'Grace Hopper')

    await ada.page.goto(`${new URL(ada.page.url()).origin}/?video=360&codec=vp8`)
    await ada.rows('members').filter({ hasText: grace.name }).waitFor()
    await ada.isAccessible()
    await ada.press('Video call Grace Hopper')
    await grace.rings(ada)
    await grace.press('Answer with video')
    await Promise.all([ada, grace].map((p) => p.control('lock').and(p.page.locator('[data-status=on]')).waitFor()))
    await allMeet([ada, grace])
    await ada.control('leave').click()
    await grace.isHome()

    await grace.context.clock.setSystemTime(Date.now() + 31 * 24 * 3600_000)
    const renewed = grace.page.waitForResponse((res) => res.url().includes('/v1/sign-in/refresh'))
    await grace.page.reload()
    assert.equal((await renewed).status(), 200)
    await grace.online()
  })

  scene('a second device is added by its link, is told of its removal, and cannot return without its passkey', async ({ us, browser }) => {
    const first = await Member.accepts(browser, invite(us, 'Omar'), 'first')
    const link = await first.linkForDevice()
    await until('the QR code is shown', () => first.page.locator('img.qr').evaluate((img) => img.naturalWidth > 0))
    await first.isAccessible()
    const second = await Member.accepts(browser, link, 'second')
    await first.control('device-link').waitFor({ state: 'detached' })
    await first.has(2, 'devices')
    await first.has(2, 'passkeys')
    await first.isAccessible()

    await first.rows('devices').getByRole('button').click()
    await second.reads('This device was signed out.')
    await second.isAccessible()
    await first.has(1, 'devices')
    await second.press('Sign in with a passkey')
    await second.online()

    await first.rows('passkeys').filter({ hasNotText: 'Used by this device' }).getByRole('button').click()
    await second.reads('This device was signed out.')
    await first.has(1, 'passkeys') // Devices are signed out before the passkey is deleted.
    await second.press('Sign in with a passkey')
    await second.reads('This passkey is not known here.')
    await first.reads('Your only passkey cannot be removed.')
  })

  scene('a device that has the passkey by syncing signs in with it, and signs out at the mesh', async ({ us, browser }) => {
    const first = await Member.accepts(browser, invite(us, 'Mei'), 'first')
    const second = await Member.at(browser, await first.linkForDevice(), 'second')
    const [synced] = (await first.authenticator('getCredentials')).credentials
    const stale = (n) => ({ ...synced, credentialId: btoa(`${n} stale passkey`), userHandle: btoa(`${n} former account`) })
    for (const credential of [stale('\0'), synced, stale('\xff')]) await second.authenticator('addCredential', { credential })
    await second.press('Create a passkey')
    await second.online()
    await first.has(2, 'devices')
    await first.has(1, 'passkeys')

    await second.press('Settings')
    await second.press('Sign out')
    await second.reads('Sign in to Meridian')
    await first.page.reload()
    await first.press('Settings')
    await first.has(1, 'devices')
  })

  scene('an invitation outlasts a visit and a refused prompt, and works once', async ({ us, browser }) => {
    const link = invite(us, 'Noor')
    const old = await Member.at(browser, link, 'old browser', { before: [() => delete window.PublicKeyCredential] })
    await old.reads('This browser has no passkeys.')
    await old.press('Copy link')
    assert.equal(await old.page.evaluate(() => navigator.clipboard.readText()), link)

    const noor = await Member.at(browser, link.replace('localhost', '127.0.0.1'), 'Noor')
    await noor.page.getByRole('link', { name: /^Continue at localhost/ }).click()
    await noor.authenticator('setUserVerified', { isUserVerified: false })
    await noor.press('Create a passkey')
    await noor.reads('The passkey was not confirmed.')
    await noor.authenticator('setUserVerified', { isUserVerified: true })
    await noor.page.route('**/v1/sign-in/register*', (route) => route.fetch().then(() => route.abort())) // The answer is lost.
    await noor.press('Create a passkey')
    await noor.reads('No server answers.')
    await noor.press('Create a passkey')
    await noor.reads('This invitation no longer works')
    await noor.isAccessible()
    await noor.press('Sign in with a passkey')
    await noor.online()
  })

  scene('a link that is pasted into the tab of somebody else signs them out only when it is used', async ({ us, browser }) => {
    const shared = await Member.accepts(browser, invite(us, 'Ines'), 'shared')
    const link = invite(us, 'Jon')
    await shared.paste(link)
    await shared.reads('ines is signed in to this browser')
    await shared.press('Continue as ines')
    await shared.online()

    await shared.paste(link)
    await shared.press('Create a passkey')
    await shared.online()
    await shared.page.locator('.me', { hasText: 'Jon' }).waitFor()
    await until('Ines has no device', async () => {
      const { accounts } = await (await fetch(`${us.http}/v1/accounts?project=default`, { headers: { Authorization: `Bearer ${adminToken}` } })).json()
      return accounts.find((a) => a.user === 'ines').devices.length === 0
    })
  })

  scene('members see a name and a photo until they opt out', async ({ us, browser }) => {
    const kim = await Member.accepts(browser, invite(us, 'Kim'), 'Kim')
    await kim.press('Settings')
    const choose = (name, mimeType, buffer) => () => kim.control('profile').locator('input').setInputFiles({ name, mimeType, buffer })
    const svg = Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><script>alert(1)</script></svg>')
    await kim.notices('This file is not a photo.', choose('me.svg', 'image/svg+xml', svg))
    const huge = `${results}huge.jpg`
    writeFileSync(huge, '')
    truncateSync(huge, 50e6)
    await kim.notices('This file is too large.', () => kim.control('profile').locator('input').setInputFiles(huge)).finally(() => rmSync(huge))
    await kim.notices('This file is not a photo.', choose('me.png', 'image/png', svg))
    await choose('me.png', 'image/png', await kim.page.screenshot())()
    await kim.control('profile').locator('img').waitFor()
    await kim.page.getByRole('textbox', { name: 'Your name' }).fill('Kim Park')
    await kim.press('Save')
    await kim.page.locator('.me', { hasText: 'Kim Park' }).waitFor()

    const lee = await Member.accepts(browser, invite(us, 'Lee'), 'Lee')
    const row = lee.rows('members').filter({ hasText: 'Kim Park' })
    await row.scrollIntoViewIfNeeded()
    await until('Lee sees the photo', () => row.locator('img').evaluate((img) => img.naturalWidth > 0))

    const listed = kim.page.getByRole('switch', { name: /^List me/ })
    await listed.click()
    await until('Kim has opted out', async () => !(await listed.isChecked()))
    await lee.press('Dial')
    await lee.press('People')
    await lee.control('people').waitFor({ state: 'attached' })
    await row.waitFor({ state: 'detached' })
  })

  scene('who has lost everything returns by a new invitation, and contacts are told', async ({ us, browser }) => {
    const lost = await Member.accepts(browser, invite(us, 'Pia'), 'lost phone')
    const friend = await Member.accepts(browser, invite(us, 'Quinn'), 'Quinn')
    await friend.press('Add Pia to your people')
    await friend.contact({ name: 'Pia' }).waitFor()
    assert.equal(await friend.control('keys-changed').count(), 0)

    const pia = await Member.at(browser, invite(us, 'Pia', '--replace'), 'Pia')
    await pia.reads('This signs all your other devices out')
    await pia.isAccessible()
    await pia.press('Create a passkey')
    await pia.online()
    await lost.reads('This device was signed out.')

    await friend.page.reload()
    await friend.reads('Pia has new keys')
    await friend.isAccessible()
    await friend.press('Dismiss')
    await friend.page.reload()
    await friend.contact(pia).waitFor() // by her name, which comes with the time of her keys
    assert.equal(await friend.control('keys-changed').count(), 0)
  })
})
