// A meeting link as a calendar file, in a time zone that is not UTC.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe } from 'node:test'
import ICAL from 'ical.js'
import { useMesh } from './scene.mjs'
import { Device } from './users.mjs'

describe('a meeting link', () => {
  const scene = useMesh('calendar-mesh')

  scene('is added to a calendar, for a time at which it works', async ({ us, browser }) => {
    const alice = await Device.start(browser, us, { name: 'Alice' })
    const { page } = alice
    await (await alice.context.newCDPSession(page)).send('Emulation.setTimezoneOverride', { timezoneId: 'Asia/Kolkata' })
    await alice.press('Meetings')
    await alice.press('New meeting link')
    await page.getByLabel('Title').fill('Plans; seeds, 🌱')
    await alice.press('Make the link')
    const url = await alice.control('link-url').inputValue()
    await alice.press('Add to calendar')
    await alice.isAccessible()

    const start = page.getByLabel('Starts at')
    const inDays = (n) => new Date(Date.now() + n * 86_400_000).toISOString().slice(0, 10)
    await start.fill(`${inDays(40)}T15:00`)
    assert.ok(await start.evaluate((input) => input.validity.rangeOverflow), 'the link has expired by then')
    const day = inDays(3)
    await start.fill(`${day}T15:00`)
    await page.getByLabel('Length of the meeting').selectOption('45')
    const [file] = await Promise.all([page.waitForEvent('download'), alice.press('Save the calendar file')])
    const event = new ICAL.Event(ICAL.Component.fromString(readFileSync(await file.path(), 'utf8')).getFirstSubcomponent('vevent'))
    assert.deepEqual(
      [file.suggestedFilename(), event.summary, event.location, String(event.startDate), String(event.endDate)],
      ['meeting.ics', 'Plans; seeds, 🌱', url, `${day}T09:30:00Z`, `${day}T10:15:00Z`],
    )
  })
})
