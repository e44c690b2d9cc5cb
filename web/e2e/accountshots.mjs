// Takes screenshots of invitations, members, devices, the calendar file and the blur switch, on a phone and on a desktop. They are
// web/screenshots/SCREEN-LANGUAGE-SIZE.png. Arguments name the languages; the default is all. It fails if axe-core finds a violation.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { openLink } from './meeting.mjs'
import { invite, Member } from './members.mjs'
import { startMesh } from './mesh.mjs'
import { openBrowser } from './people.mjs'
import { isAccessible } from './users.mjs'

const path = (name) => fileURLToPath(new URL(`../${name}`, import.meta.url))
const sizes = { desktop: { width: 1440, height: 900 }, phone: { width: 390, height: 844 } }
const names = { en: 'Alice', ar: 'ليلى', de: 'Jürgen', es: 'Lucía', fr: 'Éloïse', hi: 'आशा', pt: 'João', zh: '小明' }

async function accept(member) {
  await member.control('invitation').locator('.primary').click()
  await member.online()
}

async function tour(browser, node, locale) {
  const file = path(`src/i18n/${locale}.json`)
  const catalog = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
  const t = (text) => catalog[text] ?? text
  const link = invite(node, names[locale])
  const m = await Member.at(browser, link, locale, { locale, viewport: sizes.phone })
  const shot = async (screen, shown, page = m.page) => {
    for (const [size, viewport] of Object.entries(sizes)) {
      await page.setViewportSize(viewport)
      await shown.scrollIntoViewIfNeeded()
      await page.screenshot({ path: path(`screenshots/${screen}-${locale}-${size}.png`), animations: 'disabled' })
    }
    await isAccessible(page)
  }

  await shot('invitation', m.control('invitation'))
  await accept(m)
  await m.rows('members').filter({ hasText: 'Carol' }).locator('button').first().click()
  await shot('members', m.control('keys-changed'))

  await m.press(t('Meetings'))
  await m.press(t('New meeting link'))
  await m.press(t('Make the link'))
  const meeting = await m.control('link-url').inputValue()
  await m.press(t('Add to calendar'))
  await shot('calendar', m.page.getByLabel(t('Starts at')))
  await m.page.keyboard.press('Escape')
  const guest = await openLink(browser, meeting, 'guest', { locale })
  await shot('blur', guest.page.getByText(t('Blur background')), guest.page)
  await guest.close()

  await m.press(t('Settings'))
  await m.control('profile').locator('input').setInputFiles(path('public/icon-192.png'))
  await shot('profile', m.control('profile').locator('img'))
  await m.control('add-device').click()
  await shot('add-device', m.page.locator('img.qr'))
  const second = await Member.at(browser, await m.control('device-link').getByRole('textbox').inputValue(), 'second')
  await accept(second)
  await second.close()
  await m.has(2, 'devices')
  await shot('devices', m.control('passkeys'))

  await m.paste(invite(node, names[locale], '--replace'))
  await shot('recovery', m.control('invitation'))
  await accept(m)
  await m.press(t('Settings'))
  await m.press(t('Sign out'))
  await shot('passkey', m.control('passkey'))
  await m.paste(link)
  await shot('used-invitation', m.control('invitation'))
  await m.close()
}

mkdirSync(path('screenshots'), { recursive: true })
const mesh = await startMesh('accountshots', ['--regions', 'eu-west', '--delay', ''])
const browser = await openBrowser()
try {
  const [node] = mesh.regions
  for (const person of [['Bob'], ['Carol'], ['Carol', '--replace']]) await (await Member.accepts(browser, invite(node, ...person), person[0])).close()
  for (const locale of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(names)) await tour(browser, node, locale)
} finally {
  await browser.close()
  await mesh.stop()
}
