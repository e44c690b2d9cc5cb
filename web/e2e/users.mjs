// Devices of users in the app. Each is a browser context with a fake camera and microphone.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { openPage, Person, until } from './people.mjs'

const axe = readFileSync(fileURLToPath(import.meta.resolve('axe-core/axe.min.js')), 'utf8')

/** Runs in a page before all other scripts, and makes it a browser that cannot encrypt frames. */
export function withoutEncryption() {
  delete window.RTCRtpScriptTransform
  delete RTCRtpSender.prototype.createEncodedStreams
}

export class Device extends Person {
  /** Opens the app at a node. options: name (signs in as that demo user), query, and those of openPage. */
  static async start(browser, node, { name, query = {}, ...options }) {
    const page = await openPage(browser.browser, { viewport: { width: 390, height: 640 }, permissions: ['notifications'], ...options })
    const device = new Device(page, name ?? 'somebody')
    browser.people.add(device)
    await device.page.goto(`${node.http}/?${new URLSearchParams({ app: '', video: '360', codec: 'vp8', ...query })}`)
    if (name) await device.press(new RegExp(`^${name}`)).then(() => device.online())
    return device
  }

  online() {
    return this.page.locator('[data-testid=home][data-connected=true]').waitFor({ state: 'attached' })
  }

  /** The other's row in the list of people. */
  contact(other) {
    return this.control('people').getByRole('listitem').filter({ hasText: other.name })
  }

  rings(from) {
    return this.page.getByRole('alertdialog', { name: from.name }).waitFor()
  }

  /** Runs cause, and waits for a notice with the text. A notice is shown for some seconds only, so the page itself watches for it. */
  async notices(text, cause) {
    await this.page.evaluate((text) => {
      window.noticed = false
      const observer = new MutationObserver(() => {
        window.noticed = Boolean(document.querySelector('[data-testid=notice]')?.textContent.includes(text))
        if (window.noticed) observer.disconnect()
      })
      observer.observe(document.body, { subtree: true, childList: true, characterData: true })
    }, text)
    await cause()
    await until(`${this.name} is told "${text}"`, () => this.page.evaluate(() => window.noticed))
  }

  isHome() {
    return this.control('home').waitFor()
  }

  path(wanted) {
    return this.page.locator(`[data-testid=call][data-path=${wanted}]`).waitFor()
  }

  /** Waits until frames and sound arrive on the direct path. */
  async seesAndHearsDirectly() {
    const read = () => this.page.evaluate(async () => {
      const stats = [...((await window.__meridian.direct()?.getStats())?.values() ?? [])].filter((s) => s.type === 'inbound-rtp')
      return { frames: document.querySelector('video.direct')?.getVideoPlaybackQuality().totalVideoFrames ?? 0, energy: stats.find((s) => s.kind === 'audio')?.totalAudioEnergy ?? 0 }
    })
    const from = await read()
    await until(`${this.name} sees and hears directly`, async () => {
      const now = await read()
      return now.frames >= from.frames + 5 && now.energy > from.energy + 1e-5
    })
  }

  /** Waits until the newest of the recent calls matches. */
  async newestCall(pattern) {
    await this.press(/^Recent/)
    const row = this.control('recent').getByRole('listitem').first()
    await until(`${this.name}'s newest call matches ${pattern}`, async () => assert.match((await row.innerText()).replace(/\s+/g, ' '), pattern) ?? true)
    await this.press('People')
  }

  isAccessible() {
    return isAccessible(this.page)
  }
}

/** Fails on a violation of WCAG 2.1 AA that axe-core can find on the present screen. */
export async function isAccessible(page) {
  await page.evaluate(axe)
  const { violations } = await page.evaluate(() => window.axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'] }))
  assert.deepEqual(violations.map((v) => `${v.id}: ${v.nodes.map((n) => `${n.target} ${n.any[0]?.message ?? ''}`).join(', ')}`), [])
}
