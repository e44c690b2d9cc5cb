// What calendarFile writes, as Mozilla's ical.js reads it.
import ICAL from 'ical.js'
import { expect, it } from 'vitest'
import { type Appointment, calendarFile } from './calendar'

const planning: Appointment = { id: 'L1', title: 'Planning', url: 'https://calls.example.com/#join=abc', start: new Date('2030-03-31T00:30:00Z'), minutes: 90 }

/** Checks the form of the file's lines, and returns its only event. */
function read(appointment: Appointment) {
  const file = new TextDecoder().decode(new TextEncoder().encode(calendarFile(appointment)))
  const lines = file.split('\r\n')
  expect(lines.pop()).toBe('')
  expect(lines.filter((line) => Buffer.byteLength(line) > 75 || /(?!\t)[\p{Cc}\u2028\u2029]/u.test(line))).toEqual([])
  const [event, ...others] = ICAL.Component.fromString(file).getAllSubcomponents()
  expect([others, event!.getAllSubcomponents()]).toEqual([[], []])
  expect(event!.getAllProperties().map((p) => p.name).sort()).toEqual(['description', 'dtend', 'dtstamp', 'dtstart', 'location', 'sequence', 'summary', 'uid', 'url'])
  return new ICAL.Event(event)
}

it('has the times in UTC, and the link', () => {
  const event = read(planning)
  expect([event.startDate.toString(), event.endDate.toString()]).toEqual(['2030-03-31T00:30:00Z', '2030-03-31T02:00:00Z'])
  expect([event.location, event.description, event.component.getFirstPropertyValue('url')]).toEqual(Array(3).fill(planning.url))
})

it('has one UID for each link and start', () => {
  const changes = [{}, { minutes: 15 }, { id: 'L2' }, { start: new Date(0) }]
  expect(changes.map((change) => read({ ...planning, ...change }).uid === read(planning).uid)).toEqual([true, true, false, false])
})

it('keeps a title with line breaks as text', () => {
  expect(read({ ...planning, title: 'a\r\nEND:VEVENT\rBEGIN:VEVENT\nATTENDEE:mailto:x@example.com' }).summary).toBe('a\nEND:VEVENT\nBEGIN:VEVENT\nATTENDEE:mailto:x@example.com')
})

it('keeps 500 seeded titles', () => {
  const kept = ['a', 'n', ' ', '\t', ',', ';', ':', '"', '\\', '\\n', 'é', '会', '🎈', 'م', 'END:VEVENT'].map((s) => [s, s])
  const pieces = [...kept, ['\r\n', '\n'], ['\n', '\n'], ['\rx', '\nx'], ['\u2028', '\n'], ['\u0085', '\n'], ['\0', ' '], ['\x1b', ' '], ['\x7f', ' '], ['\ud83c', '\ufffd']]
  let seed = 76
  const below = (n: number) => (seed = (seed * 48271) % 0x7fffffff) % n
  for (let i = 0; i < 500; i++) {
    const drawn = Array.from({ length: below(128) }, () => pieces[below(pieces.length)]!)
    const [title, expected] = [0, 1].map((side) => `<${drawn.map((p) => p[side]).join('')}>`)
    expect(read({ ...planning, title: title! }).summary, JSON.stringify(title)).toBe(expected)
  }
})
