// Participants of a call. Each is a browser context with a fake camera and microphone. Tests control them through the page and observe
// them through window.__meridian.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { chromium } from 'playwright-core'
import { chromiumPath, launchChromium } from './chromium.mjs'
import { patience, results } from './mesh.mjs'

/** A freeze longer than this, in seconds, fails a test. */
export const maxFreeze = 0.5

/**
 * If a page's own timers are this late, in milliseconds, it had no processor time to show frames. Then only a freeze over starvedFreeze
 * seconds fails a test. With MERIDIAN_STRICT=1 maxFreeze always applies.
 */
const starvedStall = 250
const starvedFreeze = 3

/** Seconds between two measurements beyond which a run is not valid. */
const maxUnobserved = 4
const overloaded = 'the machine is overloaded, this run is not valid'

export const sleep = (ms) => new Promise((r) => setTimeout(r, ms))

/**
 * Calls probe until its result is truthy, and returns the result. It pauses for the interval, or for as long as the probe took if that is
 * longer, so that probes leave a busy page time for its work.
 */
export async function until(what, probe, { timeout = patience, interval = 150 } = {}) {
  const deadline = Date.now() + timeout
  let last
  for (;;) {
    const began = Date.now()
    try {
      const got = await probe()
      if (got) return got
      last = undefined
    } catch (err) {
      last = err
    }
    if (Date.now() > deadline) throw new Error(`${what}: not within ${timeout} ms${last ? ` (${last.message})` : ''}`)
    await sleep(Math.max(interval, Date.now() - began))
  }
}

/** executablePath may be a script that starts the browser in another network namespace. */
export async function openBrowser(more = [], executablePath = chromiumPath) {
  const browser = await launchChromium(chromium, { executablePath, timeout: patience, cameraFps: 10, args: more })
  const people = new Set()
  return {
    browser,
    people,
    /**
     * Opens the page of a node and joins. options: room, name, region, pc, more (extra query parameters), key (encrypts the call end to end),
     * and those of openPage.
     */
    async join(node, options) {
      const person = await Person.open(browser, node, options)
      people.add(person)
      return person
    },
    /** Closes all pages. After a failure it saves screenshots and logs in test-results. */
    async clear(failedTest) {
      if (failedTest) for (const p of people) await p.keep(failedTest)
      for (const p of people) await p.close()
      people.clear()
    },
    close: () => browser.close(),
  }
}

/** Opens an empty page in a context of its own. before is [function, argument]; it runs in each document ahead of all other scripts. */
export async function openPage(browser, { viewport, locale, colorScheme = 'light', permissions = ['clipboard-read', 'clipboard-write'], before }) {
  const context = await browser.newContext({ viewport, locale, colorScheme, permissions: ['camera', 'microphone', ...permissions] })
  context.setDefaultTimeout(patience)
  if (before) await context.addInitScript(...before)
  return context.newPage()
}

export class Person {
  /** The codec is VP8 unless more says otherwise, because the page's own choice depends on the machine. */
  static async open(browser, node, { room, name, region = node.name, pc, more = {}, key, ...options }) {
    const page = await openPage(browser, { viewport: { width: 640, height: 480 }, ...options })
    const person = new Person(page, name, region)
    const query = new URLSearchParams({ autojoin: '1', video: '360', codec: 'vp8', room, name, region, ...(pc ? { pc } : {}), ...more })
    await page.goto(`${node.http}/?${query}${key ? `#${new URLSearchParams({ key })}` : ''}`)
    try {
      await person.connected()
    } catch (err) {
      await person.keep('did not join')
      throw err
    }
    await person.watchStalls()
    return person
  }

  constructor(page, name, region) {
    Object.assign(this, { context: page.context(), page, name, region, log: [] })
    page.on('console', (m) => this.log.push(`${new Date().toISOString()} ${m.type()} ${m.text()}`))
    page.on('pageerror', (e) => this.log.push(`${new Date().toISOString()} pageerror ${e.stack ?? e}`))
  }

  stats() {
    return this.page.evaluate(() => window.__meridian?.stats())
  }

  /** Measures how late the page's timers are, because a machine without a free core delays the browser itself. */
  watchStalls() {
    return this.page.evaluate(() => {
      let last = performance.now()
      window.stall = 0
      setInterval(() => {
        const now = performance.now()
        window.stall = Math.max(window.stall, now - last - 50)
        last = now
      }, 50)
    })
  }

  /** The longest delay of a timer since the last call, in milliseconds. */
  stall() {
    return this.page.evaluate(() => {
      const worst = window.stall ?? 0
      window.stall = 0
      return worst
    })
  }

  connected() {
    return until(`${this.name} is connected`, async () => {
      const { problem, phase } = await this.page.evaluate(() => ({
        problem: document.querySelector('.ended-card h1')?.textContent, phase: document.querySelector('[data-testid=call]')?.dataset.phase,
      }))
      if (problem) throw new Error(`the page says: ${problem}`)
      return phase === 'connected'
    })
  }

  /** Statistics of what this person receives from another, or undefined. */
  async from(other) {
    const stats = await this.stats()
    return stats?.remotes.find((r) => r.name === other.name)
  }

  /** Waits until this person sees and hears the other, which means that decoded frames and audio energy grow. */
  async seesAndHears(other, { video = true, audio = true, frames = 5 } = {}) {
    let base
    return until(`${this.name} ${video ? 'sees' : ''}${video && audio ? ' and ' : ''}${audio ? 'hears' : ''} ${other.name}`, async () => {
      const now = await this.from(other)
      if ((video && !now?.video) || (audio && !now?.audio)) return false
      // the counters restart when a source is published again
      if (!base || (video && now.video.framesDecoded < base.video.framesDecoded) || (audio && now.audio.totalAudioEnergy < base.audio.totalAudioEnergy)) {
        base = now
        return false
      }
      const decoded = video ? now.video.framesDecoded - base.video.framesDecoded : 0
      const energy = audio ? now.audio.totalAudioEnergy - base.audio.totalAudioEnergy : 0
      return (!video || decoded >= frames) && (!audio || energy > 1e-5) ? now : false
    }, { interval: 400 }) // statistics are costly
  }

  tile(other) {
    return this.page.locator(`.tile[aria-label="${other.name}"]`)
  }

  control(id) {
    return this.page.getByTestId(id)
  }

  /** Presses the button of that name. */
  press(name) {
    return this.page.getByRole('button', { name, exact: true }).click()
  }

  async keep(test) {
    const base = `${results}${slug(test)}-${slug(this.name)}`
    mkdirSync(results, { recursive: true })
    await this.page.screenshot({ path: `${base}.png`, timeout: 5000 }).catch(() => undefined)
    const stats = await Promise.race([this.stats().catch((e) => String(e)), sleep(3000)])
    writeFileSync(`${base}.log`, this.log.join('\n') + `\n\n${JSON.stringify(stats, null, 2)}\n`)
  }

  async leave() {
    await this.control('leave').click()
    await this.page.getByTestId('rejoin').waitFor()
  }

  async close() {
    await this.context.close().catch(() => undefined)
  }
}

/** Waits until all people see and hear each other. */
export function allMeet(people, options) {
  return Promise.all(people.flatMap((a) => people.filter((b) => b !== a).map((b) => a.seesAndHears(b, options))))
}

/**
 * Watches all media between people for some seconds. It fails on a freeze over limit seconds, measured by the decoder's counter, by frames on
 * screen and by the number of frames, on three seconds without sound, and if it could not measure. Returns a row for each direction.
 */
export async function watch(people, seconds, { limit = maxFreeze } = {}) {
  const others = (p) => people.filter((o) => o !== p)
  const rows = new Map()
  const problems = []
  const end = Date.now() + seconds * 1000
  for (let second = 0; Date.now() < end || second === 0; second++) {
    await Promise.all(
      people.map(async (p) => {
        const [stats, stall] = await Promise.all([p.stats(), p.stall()])
        for (const o of others(p)) {
          const key = `${p.name} ← ${o.name}`
          const now = stats?.remotes.find((r) => r.name === o.name)
          const row = rows.get(key)
          if (!now?.video || !now?.audio) {
            problems.push(`${key}: gone after ${second} s`)
            continue
          }
          if (!row) {
            rows.set(key, { first: now, last: now, at: stats.at, longest: 0, gap: 0, quiet: 0, stall: 0, frozeAt: [], at0: stats.at })
            continue
          }
          const freezes = now.video.freezeCount - row.last.video.freezeCount
          const frozen = now.video.totalFreezesDuration - row.last.video.totalFreezesDuration
          // A single freeze in the interval is measured exactly. Of several only the sum is known: the longest is between their mean and
          // the longest gap on screen, and not longer than the sum.
          if (freezes > 0) row.longest = Math.max(row.longest, frozen / freezes, freezes > 1 ? Math.min(frozen, now.video.maxGapMs / 1000) : 0)
          if (freezes > 0) row.frozeAt.push(second)
          row.stall = Math.max(row.stall, stall)
          row.gap = Math.max(row.gap, now.video.maxGapMs)
          // The freeze counter misses outages of some seconds, and stalls of the browser itself. The number of frames does not: without a
          // gap over maxFreeze there are at least this many in an interval.
          const seconds = (stats.at - row.at) / 1000
          const frames = now.video.framesDecoded - row.last.video.framesDecoded
          const allowed = freezeAllowed(row.stall, limit)
          if (frames < Math.floor(seconds / allowed) - 1 || (frames < 1 && seconds > allowed)) problems.push(`${key}: ${frames} frames in ${round(seconds, 1)} s at second ${second}`)
          if (seconds > maxUnobserved) problems.push(`${key}: not observed for ${round(seconds, 1)} s at second ${second}: ${overloaded}`)
          row.quiet = now.audio.totalAudioEnergy > row.last.audio.totalAudioEnergy ? 0 : row.quiet + 1
          if (row.quiet === 3) problems.push(`${key}: no sound for 3 s`)
          Object.assign(row, { last: now, at: stats.at })
        }
      }),
    )
    await sleep(1000)
  }
  const report = [...rows].map(([key, r]) => ({
    who: key,
    'frames/s': round((r.last.video.framesDecoded - r.first.video.framesDecoded) / ((r.at - r.at0) / 1000), 1),
    width: r.last.video.frameWidth,
    freezes: r.last.video.freezeCount - r.first.video.freezeCount,
    'longest freeze ms': Math.round(r.longest * 1000),
    'longest gap on screen ms': Math.round(r.gap),
    'froze at s': r.frozeAt.join(' '),
    'page stalled ms': Math.round(r.stall),
    energy: round(r.last.audio.totalAudioEnergy - r.first.audio.totalAudioEnergy, 4),
    lost: r.last.video.packetsLost - r.first.video.packetsLost,
    nack: r.last.video.nackCount - r.first.video.nackCount,
    pli: r.last.video.pliCount - r.first.video.pliCount,
  }))
  for (const r of report) {
    const longest = Math.max(r['longest freeze ms'], r['longest gap on screen ms'])
    if (longest > limit * 1000 && longest <= freezeAllowed(r['page stalled ms'], limit) * 1000) console.log(`${r.who}: froze for ${longest} ms on an overloaded machine, ignored`)
    if (longest > freezeAllowed(r['page stalled ms'], limit) * 1000) problems.push(`${r.who}: froze for ${longest} ms (the page itself stalled for up to ${r['page stalled ms']} ms)`)
  }
  console.table(report)
  assert.deepEqual(problems, [], 'media did not flow without interruption')
  return report
}

/** The longest allowed freeze in seconds, given the delay of the page's own timers in milliseconds. */
function freezeAllowed(stall, limit) {
  return stall > starvedStall && !process.env.MERIDIAN_STRICT ? Math.max(starvedFreeze, limit) : limit
}

export function round(x, digits) {
  return Number(x.toFixed(digits))
}

function slug(text) {
  return text.toLowerCase().replace(/[^a-z0-9]+/g, '-').replace(/^-|-$/g, '').slice(0, 60)
}
