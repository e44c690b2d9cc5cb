// Members of a project in the app. Each is a browser context with Chromium's virtual authenticator.
import { execFileSync } from 'node:child_process'
import { binary } from './mesh.mjs'
import { openPage, until } from './people.mjs'
import { Device } from './users.mjs'

export const adminToken = 'devsecret-devsecret-devsecret-32ch'

/** Returns the link of an invitation. */
export const invite = (node, name, ...flags) =>
  JSON.parse(execFileSync(binary, ['users', 'invite', name, '--url', node.http, '--json', ...flags], { encoding: 'utf8', env: { ...process.env, MERIDIAN_ADMIN_TOKEN: adminToken } })).url

export class Member extends Device {
  /** Opens a link in a browser of its own, which has an authenticator and agrees to every question. */
  static async at(browser, link, name, options) {
    const page = await openPage(browser.browser, { viewport: { width: 390, height: 640 }, ...options })
    const member = new Member(page, name)
    browser.people.add(member)
    page.on('dialog', (dialog) => void dialog.accept())
    const cdp = await page.context().newCDPSession(page)
    await cdp.send('WebAuthn.enable')
    const { authenticatorId } = await cdp.send('WebAuthn.addVirtualAuthenticator', {
      options: { protocol: 'ctap2', transport: 'internal', hasResidentKey: true, hasUserVerification: true, isUserVerified: true },
    })
    member.authenticator = (method, params) => cdp.send(`WebAuthn.${method}`, { authenticatorId, ...params })
    const url = new URL(link)
    url.search = new URLSearchParams({ ...Object.fromEntries(url.searchParams), video: '360', codec: 'vp8' })
    await page.goto(url.href)
    return member
  }

  static async accepts(browser, link, name) {
    const member = await Member.at(browser, link, name)
    await member.press('Create a passkey')
    await member.online()
    return member
  }

  reads(text) {
    return this.page.getByText(text).first().waitFor()
  }

  /** Goes to another link of the app without leaving the page, as pasting it does. */
  paste(link) {
    return this.page.evaluate((hash) => void (location.hash = hash), new URL(link).hash)
  }

  rows(list) {
    return this.control(list).getByRole('listitem')
  }

  has(count, list) {
    return until(`${this.name} has ${count} ${list}`, async () => (await this.rows(list).count()) === count)
  }

  async linkForDevice() {
    await this.press('Settings')
    await this.press('Add a device')
    return this.control('device-link').getByRole('textbox').inputValue()
  }
}
