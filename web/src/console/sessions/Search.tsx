// The search for sessions, and its results.
import { useCallback, useEffect, useRef, useState, type FormEvent } from 'react'
import { HealthShape } from '../Badge'
import { asText, count, percent } from '../format'
import { defaultId } from '../projects/answers'
import { useKnown } from '../projects/known'
import { go, hashOf, type Route } from '../route'
import { Table } from '../tables'
import type { Ask, Summary } from './answers'
import { aroundMs, firstRows, periodOf, routeTo, search, type Found } from './search'
import { dayOf, dayText, iso, lengthText, minuteText, momentAt, momentOf, timePattern, timeText, zoneText } from './time'
import { Pending, useAnswer } from './useAnswer'
import { clientText, endText, failureNotes, goesOn, missingText, mosText, nameOf, regionsOf } from './words'

export function SearchForm({ route }: { route: Route }) {
  const form = useRef<HTMLFormElement>(null)
  const { sessions = '', day = '' } = route
  const near = momentOf(route.near)
  const field = (name: string) => form.current!.elements.namedItem(name) as HTMLInputElement
  useEffect(() => {
    field('text').value = sessions
    field('time').value = near === undefined ? '' : minuteText(near)
    field('day').value = near === undefined ? day : dayOf(near)
  }, [sessions, near, day])

  const submit = (e: FormEvent) => {
    e.preventDefault()
    const at = momentAt(field('day').value, field('time').value, Date.now())
    go({ project: route.project, bad: route.bad, sessions: field('text').value.trim(), ...(at === undefined ? { day: field('day').value || undefined } : { near: iso(at) }) })
  }
  return (
    <section className="console-card" aria-labelledby="search-title">
      <h2 id="search-title">Call quality diagnosis</h2>
      <form ref={form} className="edge-form search-form" role="search" onSubmit={submit}>
        <label className="login-field">
          <span>Person, room, call or session</span>
          <input name="text" type="search" placeholder="alice" autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        <label className="login-field narrow">
          <span>Around (optional)</span>
          <input name="time" placeholder="14:02" pattern={timePattern} title="A time of the 24-hour clock, such as 14:02" inputMode="decimal" autoComplete="off" />
        </label>
        <label className="login-field narrow">
          <span>Day (optional)</span>
          <input name="day" type="date" max="9999-12-31" />
        </label>
        <button type="submit" className="button primary">Search</button>
      </form>
    </section>
  )
}

/** A session that goes on changes, and a search that found nothing may find one that is not stored yet. */
const changes = ({ sessions, more }: Found) => (sessions.length === 0 && !more) || sessions.some((s) => goesOn(s, Date.now()))

export function Results({ route }: { route: Route }) {
  const { sessions: text, near, day, bad } = route
  const { choices: projects } = useKnown()
  const answer = useAnswer(useCallback(async (ask: Ask) => ({ ...(await search(ask, { sessions: text, near, day, bad })), now: Date.now() }), [text, near, day, bad]), changes)
  const [all, setAll] = useState(false)
  const found = answer.current ? answer.value : undefined
  const project = found?.project ?? route.project
  const where = projects.length > 1 ? ` in the project ${asText(project ?? defaultId)}` : ''
  const period = periodOf(route)
  const noun = bad && !found?.project ? 'bad session' : 'session'
  const at = momentOf(near)
  const when = at !== undefined ? ` within ${lengthText(aroundMs)} of ${minuteText(at)} on ${dayText(at)}` : period ? ` on ${dayText(period.from)}` : ''
  return (
    <section className="console-card found" aria-labelledby="found-title">
      <div className="console-title">
        <h2 id="found-title">{text || period ? 'Sessions' : 'Latest sessions'}{text && <> of “<bdi>{asText(text)}</bdi>”</>}{when}</h2>
        <nav className="console-tabs" aria-label="Filter">
          <a href={hashOf({ ...route, bad: undefined })} aria-current={!bad}>All</a>
          <a href={hashOf({ ...route, bad: '1' })} aria-current={Boolean(bad)}>Bad only</a>
        </nav>
      </div>
      <Pending answer={answer} waiting="Searching…" />
      <p className="console-hint" role="status">
        {found && (found.sessions.length > 0
          ? `${count(found.sessions.length, noun)}${where}, the ${at === undefined ? 'latest' : 'nearest'} first. Times are in ${zoneText(found.now)}.`
          : `No ${noun} was found${where}.${period && !found.notStored ? ' Try it without a time.' : ''}`)}
        {found?.more && ' Earlier sessions were not searched: give a time to see them.'}
        {found && (found.sessions.length === 0 || found.notStored) && ` ${missingText(found.notStored)}`}
      </p>
      {found && found.sessions.length > 0 && (
        <Table
          label="Sessions" empty="" head={['Person', 'Room', 'Joined', 'Duration', 'Quality', 'End', 'Region', 'Client']}
          rows={found.sessions.slice(0, all ? undefined : firstRows).map((s) => ({
            key: s.session,
            cells: [
              <a key="p" className="console-link" href={hashOf({ project, ...routeTo(s, near) })}><bdi>{nameOf(s)}</bdi></a>,
              <bdi key="r">{asText(s.room)}</bdi>,
              `${dayOf(Date.parse(s.began)) === dayOf(period?.from ?? found.now) ? '' : `${dayText(Date.parse(s.began))}, `}${timeText(Date.parse(s.began))}`,
              lengthText(Date.parse(s.until) - Date.parse(s.began)),
              <Quality key="q" session={s} />,
              <>{endText(s, found.now)}{failureNotes(s).map((note) => <em key={note} className="tag warn">{note}</em>)}</>,
              regionsOf(s), clientText(s) || '–',
            ],
          }))}
        />
      )}
      {found && found.sessions.length > firstRows && (
        <button type="button" className="button small console-more" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show all ${found.sessions.length}`}</button>
      )}
    </section>
  )
}

export function Quality({ session: { mos, bad, bad_share } }: { session: Summary }) {
  if (mos === 0) return 'Not measured'
  return (
    <span className="health">
      <svg width="14" height="14" viewBox="-7 -7 14 14" aria-hidden="true"><HealthShape health={bad ? 'doubtful' : 'up'} /></svg>
      <span>MOS {mosText(mos)}{bad_share > 0 && <small> {percent(bad_share)} bad</small>}</span>
    </span>
  )
}
