import type { Link } from '@meridian/client'
import { type FormEvent, useState } from 'react'
import { language, t } from '../i18n'
import { dateAndTime } from '../phone/describe'
import { download } from '../ui/download'
import { InfoIcon } from '../ui/icons'
import { Choice } from '../ui/options'
import { calendarFile } from './calendar'

const lengths = [15, 30, 45, 60, 90, 120, 180, 240]
const inMinutes = new Intl.NumberFormat(language, { style: 'unit', unit: 'minute', unitDisplay: 'long' })

/** A time as a datetime-local field has it. */
const local = (time: Date) => new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16)

function nextHalfHour(): Date {
  const time = new Date()
  time.setMinutes(time.getMinutes() < 30 ? 30 : 60, 0, 0)
  return time
}

/** Asks when a meeting is, and saves it as a calendar file. It starts while its link works. */
export function CalendarForm({ link, title, url, onDone }: { link: Link; title: string; url: string; onDone(): void }) {
  const [start, setStart] = useState(() => local(nextHalfHour()))
  const [minutes, setMinutes] = useState('60')
  const submit = (e: FormEvent) => {
    e.preventDefault()
    const file = calendarFile({ id: link.id, title, url, start: new Date(start), minutes: Number(minutes) })
    download(new Blob([file], { type: 'text/calendar;charset=utf-8' }), 'meeting.ics')
    onDone()
  }
  return (
    <form className="sheet-stack" onSubmit={submit}>
      <label className="field">
        <span>{t('Starts at')}</span>
        <input type="datetime-local" required autoFocus min={local(new Date(link.created_at))} max={local(new Date(link.expires_at))} value={start} onChange={(e) => setStart(e.target.value)} />
      </label>
      <p className="note"><InfoIcon size={18} />{t('Works until {time}', { time: dateAndTime(link.expires_at) })}</p>
      <div className="options"><Choice label={t('Length of the meeting')} value={minutes} options={lengths.map((n) => [String(n), inMinutes.format(n)])} onChange={setMinutes} /></div>
      <div className="picker-actions">
        <button type="button" className="button" onClick={onDone}>{t('Cancel')}</button>
        <button type="submit" className="button primary">{t('Save the calendar file')}</button>
      </div>
    </form>
  )
}
