// A meeting: its verdicts, everybody on one time axis, and the charts of one participant.
import { useCallback, useEffect, useMemo, useRef, useState } from 'react'
import { CheckIcon } from '../../ui/icons'
import { asText, count, visible } from '../format'
import { Incomplete } from '../gate'
import { useKnown } from '../projects/known'
import { go, hashOf, type Route } from '../route'
import type { Ask, Report, Verdict } from './answers'
import { Axis } from './Axis'
import { concerns, foremost, lanesOf, stretchOfVerdict } from './lanes'
import { People } from './People'
import { Person } from './Person'
import { dayText, distance, iso, lengthText, middleOf, minute, minuteText, momentOf, stretchOf, stretchText, viewAround, viewOf, zoneText, zoomOf, type Stretch } from './time'
import { Pending, useAnswer } from './useAnswer'
import { causeText, goesOn, missingText } from './words'

type Loaded = Report & { live: boolean }

const changes = (r: Loaded) => r.live || r.sessions.length === 0

export function Meeting({ route }: { route: Route }) {
  const { project, meeting: room = '', at, from, to } = route
  const { own, me } = useKnown()
  const answer = useAnswer(useCallback(async (ask: Ask): Promise<Loaded> => {
    const report = await ask<Report>('/report', from || to ? { room, from, to } : { room, at })
    return { ...report, live: !to && report.sessions.some((s) => goesOn(s, Date.now())) }
  }, [room, at, from, to]), changes)
  const title = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    scrollTo(0, 0)
    title.current?.focus({ preventScroll: true })
  }, [])

  const report = answer.value?.sessions.length ? answer.value : undefined
  const whole = useMemo(() => report && stretchOf(report.from, report.to), [report])
  const view = useMemo(() => whole && viewOf(route.zoom, whole), [route.zoom, whole])
  const lanes = useMemo(() => (report ? lanesOf(report) : []), [report])
  return (
    <>
      <section className="console-card" aria-labelledby="meeting-title">
        <div className="console-title meeting-title">
          <h2 id="meeting-title" ref={title} tabIndex={-1}><bdi>{asText(room)}</bdi></h2>
          {report?.live && (own || me?.role === 'support' ? <p className="console-live">In progress</p> : <a className="console-live" href={hashOf({ project, room })}>In progress: view paths</a>)}
          <a className="button small" href={hashOf({ project, sessions: room })}>All sessions of this room</a>
        </div>
        {whole && <p className="meeting-sum">{dayText(whole.from)}, {stretchText(whole)} {zoneText(whole.from)} · {lengthText(whole.to - whole.from)} · {count(lanes.length, 'participant')}</p>}
        <Pending answer={answer} waiting="Loading the timelines…" />
        {answer.value && !report && <p className="console-hint" role="status">No session of this room was found. {missingText(answer.value.not_stored)}</p>}
        {report?.incomplete && (
          <Incomplete hint={report.hint}>
            {view && route.zoom && <a className="button small" href={hashOf({ ...route, from: iso(view.from), to: iso(view.to), zoom: undefined })}>Load only the time in view</a>}
          </Incomplete>
        )}
        {report && whole && <Verdicts report={report} whole={whole} route={route} />}
      </section>
      {report && whole && view && (
        <Axis whole={whole} view={view} near={momentOf(route.near)} onView={(v) => go({ ...route, zoom: zoomOf(v, whole) })}>
          <People lanes={lanes} view={view} route={route} />
          {route.session && <Person key={route.session} id={route.session} report={report} view={view} route={route} />}
        </Axis>
      )}
    </>
  )
}

const firstVerdicts = 6
const nearMs = 5 * minute

function Verdicts({ report: { verdicts, sessions, live }, whole, route }: { report: Loaded; whole: Stretch; route: Route }) {
  const [all, setAll] = useState(false)
  const undiagnosed = sessions.some((s) => s.bad_share > 0 && !verdicts.some((v) => concerns(v, s.session))) && (
    <p className="console-hint">
      Some bad time has no diagnosis here. Moments that are too short get none, nor do the first 15 s of a connection or
      a camera, or a steady long RTT.
    </p>
  )
  if (verdicts.length === 0) {
    if (undiagnosed) return undiagnosed
    if (sessions.every((s) => s.mos === 0)) return <p className="verdicts-none">Nothing was measured{live && ' so far'}.</p>
    return <p className="verdicts-none"><CheckIcon />No bad stretch was found{live && ' so far'}.</p>
  }
  const near = momentOf(route.near)
  const far = (v: Verdict) => (near === undefined ? 0 : distance(stretchOfVerdict(v), near))
  // What happened near the time in question counts most, and then what the open session had a part in.
  const weight = (v: Verdict) => (far(v) > nearMs ? -far(v) : (concerns(v, route.session) ? nearMs : 0) - far(v))
  const [nearest] = near === undefined ? [] : foremost(verdicts, 1, weight).filter((v) => far(v) <= nearMs)
  const shown = all ? verdicts : foremost(verdicts, firstVerdicts, weight)
  return (
    <>
      {near !== undefined && !nearest && <p className="verdicts-none">No bad stretch was found within {lengthText(nearMs)} of {minuteText(near)}.</p>}
      <ul className="verdicts" aria-label="Diagnoses">
        {shown.map((v, i) => {
          const stretch = stretchOfVerdict(v)
          const length = stretch.to - stretch.from
          const zoom = zoomOf(viewAround(middleOf(stretch), length + Math.max(length, 2 * minute), whole), whole)
          const session = v.session ?? (concerns(v, route.session) ? route.session : v.affected[0])
          return (
            <li key={i}>
              <a href={hashOf({ ...route, session, zoom })} data-nearest={v === nearest}>
                <span><strong>{stretchText(stretch)}:</strong> <span dir="ltr">{visible(v.text)}</span></span>
                <span>{v === nearest && <em className="tag">near {minuteText(near!)}</em>}<em className="tag warn">{causeText(v.cause)}</em></span>
              </a>
            </li>
          )
        })}
      </ul>
      {undiagnosed}
      {verdicts.length > firstVerdicts && (
        <button type="button" className="button small console-more" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show all ${verdicts.length} diagnoses`}</button>
      )}
    </>
  )
}
