// One session of a meeting: what is known of its client, its charts and its events.
import { lazy, Suspense, useCallback, useEffect, useMemo, useRef, useState } from 'react'
import { CloseIcon } from '../../ui/icons'
import { asText } from '../format'
import { Incomplete } from '../gate'
import { hashOf, type Route } from '../route'
import type { Ask, Detail, Report, SessionEvent } from './answers'
import { bandsOf, foremost, stretchOfEvent } from './lanes'
import { Quality } from './Search'
import { spansOf } from './series'
import { overlap, stretchOf, stretchText, timeText, type Stretch } from './time'
import { Pending, useAnswer } from './useAnswer'
import { clientText, endText, eventText, goesOn, isTrouble, nameOf } from './words'

const Charts = lazy(() => import('./Charts'))

type Loaded = Detail & { now: number; live: boolean }

const changes = (d: Loaded) => d.live

export function Person({ id, report, view, route }: { id: string; report: Report & { live: boolean }; view: Stretch; route: Route }) {
  const { from } = report
  const to = report.live ? undefined : report.to
  const answer = useAnswer(useCallback(async (ask: Ask): Promise<Loaded> => {
    const detail = await ask<Detail>(`/${encodeURIComponent(id)}`, { from, to })
    return { ...detail, now: Date.now(), live: !to && goesOn(detail.session, Date.now()) }
  }, [id, from, to]), changes)
  const title = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    // On arrival the meeting's title takes the focus, so that its verdicts are read first.
    if (document.activeElement?.id !== 'meeting-title') title.current?.focus()
  }, [])

  const detail = answer.value
  const known = detail?.session ?? report.sessions.find((s) => s.session === id)
  const joins = report.sessions.filter((s) => s.identity === known?.identity)
  return (
    <section className="person" aria-labelledby="person-title">
      <div className="console-title meeting-title">
        <h3 id="person-title" ref={title} tabIndex={-1}><bdi>{known ? nameOf(known) : asText(id)}</bdi></h3>
        {joins.length > 1 && (
          <nav className="console-tabs" aria-label="Sessions of this participant">
            {joins.map((s) => <a key={s.session} href={hashOf({ ...route, session: s.session })} aria-current={s.session === id}>Joined {timeText(Date.parse(s.began))}</a>)}
          </nav>
        )}
        <a className="icon-button" href={hashOf({ ...route, session: undefined })} aria-label="Close the charts"><CloseIcon /></a>
      </div>
      <Pending answer={{ ...answer, current: Boolean(detail) }} waiting="Loading the samples…" />
      {detail && <Measurements project={route.project} detail={detail} view={view} saidIncomplete={report.incomplete} />}
    </section>
  )
}

function Measurements({ project, detail, view, saidIncomplete }: { project?: string; detail: Loaded; view: Stretch; saidIncomplete: boolean }) {
  const { session: s, verdicts } = detail
  const spans = useMemo(() => spansOf(s.samples), [s])
  const bands = useMemo(() => bandsOf([s], verdicts), [s, verdicts])
  const person = s.user ?? s.identity
  return (
    <>
      <dl className="facts">
        <div><dt>Quality</dt><dd><Quality session={s} /></dd></div>
        <div><dt>In the room</dt><dd>{stretchText(stretchOf(s.began, s.until))}</dd></div>
        <div><dt>End</dt><dd>{endText(s, detail.now)}</dd></div>
        <div><dt>Node</dt><dd>{s.stays.map((stay) => stay.node).join(', then ')}</dd></div>
        <div><dt>Client</dt><dd>{clientText(s) || 'Unknown'}{s.kind !== 'standard' && ` (${asText(s.kind)})`}</dd></div>
        <div><dt>{s.user ? 'User' : 'Identity'}</dt><dd><a className="console-link" href={hashOf({ project, sessions: person })}><bdi>{asText(person)}</bdi></a></dd></div>
        <div><dt>Session</dt><dd>{asText(s.session)}</dd></div>
      </dl>
      {s.damaged && <Incomplete hint="A part of this timeline is corrupt, and could not be read." />}
      {detail.incomplete && !saidIncomplete && <Incomplete hint={detail.hint} />}
      {spans.length === 0 ? <p className="console-hint">This session has no samples{detail.live ? ' yet' : ' in this time'}.</p> : (
        <Suspense fallback={<p className="console-pending" role="status"><span className="spinner" />Loading the charts…</p>}>
          <Charts spans={spans} bands={bands} view={view} />
        </Suspense>
      )}
      <Events events={s.events} view={view} />
    </>
  )
}

const firstEvents = 30

function Events({ events, view }: { events: SessionEvent[]; view: Stretch }) {
  const [all, setAll] = useState(false)
  const inView = events.filter((e) => overlap(stretchOfEvent(e), view))
  const first = foremost(inView, firstEvents, (e) => Number(isTrouble(e)))
  return (
    <>
      <h4 id="events-title">Events</h4>
      <ul className="events" aria-labelledby="events-title">
        {(all ? events : first).map((e, i) => (
          <li key={i}><i className="mark" data-trouble={isTrouble(e)} /><time dateTime={e.at}>{timeText(Date.parse(e.at))}</time> <span>{eventText(e)}</span></li>
        ))}
      </ul>
      {!all && first.length === 0 && <p className="console-hint">None in the time in view.</p>}
      {first.length < events.length && (
        <button type="button" className="button small console-more" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show all ${events.length} events`}</button>
      )}
    </>
  )
}
