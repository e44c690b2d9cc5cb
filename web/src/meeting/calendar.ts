// A meeting as an iCalendar file (RFC 5545).
import ical from 'ical-generator'

export interface Appointment {
  /** The ID of the link. */
  id: string
  title: string
  url: string
  start: Date
  minutes: number
}

/** The library escapes CR and LF. The format has no way to write other control characters, or half a surrogate pair. */
const asText = (text: string) => text.replace(/[\u0085\u2028\u2029]/g, '\n').replace(/(?![\t\r\n])\p{Cc}/gu, ' ').replace(/\p{Cs}/gu, '\ufffd')

/** Times are in UTC. The same link and start give the same UID, so a calendar that imports both files has one event. */
export function calendarFile({ id, title, url, start, minutes }: Appointment): string {
  const calendar = ical({ prodId: '//Meridian//Meetings//EN' })
  const end = new Date(start.getTime() + minutes * 60_000)
  calendar.createEvent({ id: `${id}-${start.getTime()}@meridian`, start, end, summary: asText(title), location: url, description: url, url })
  return `${calendar.toString()}\r\n` // The library leaves the last line open.
}
