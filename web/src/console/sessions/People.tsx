// Everybody of a meeting, with a lane each.
import { useState } from 'react'
import { count } from '../format'
import { go, hashOf, type Route } from '../route'
import { Bands, place, Track } from './Axis'
import { foremost, marksOf, sessionAt, weightOf, type Lane } from './lanes'
import { overlap, stretchOf, stretchText, type Stretch } from './time'
import { mosText, nameOf, regionsOf } from './words'

const firstLanes = 10

export function People({ lanes, view, route }: { lanes: Lane[]; view: Stretch; route: Route }) {
  const [all, setAll] = useState(false)
  const [filter, setFilter] = useState('')
  const matching = lanes.filter((l) => `${l.worst.name ?? ''} ${l.identity}`.toLowerCase().includes(filter.trim().toLowerCase()))
  const shown = all ? matching : foremost(matching, firstLanes, (l) => weightOf(l, view, route.session))
  return (
    <>
      <ul className="lanes" aria-label="Participants">{shown.map((lane) => <LaneRow key={lane.identity} lane={lane} view={view} route={route} />)}</ul>
      {lanes.length > firstLanes && (
        <div className="lanes-more">
          <input type="search" aria-label="Find a participant" placeholder="Find a participant" value={filter} onChange={(e) => setFilter(e.target.value)} />
          {matching.length > firstLanes && <button type="button" className="button small" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show all ${matching.length}`}</button>}
          <span role="status">{shown.length} of {lanes.length} are shown{shown.length < matching.length && ': the most affected'}.</span>
        </div>
      )}
      <ul className="map-legend axis-legend" aria-hidden="true">
        <li><span><i className="lane-stay" /></span>In the room</li>
        <li><span><i className="band" data-kind="cause" /></span>Cause of a bad stretch</li>
        <li><span><i className="band" data-kind="suffered" /></span>Affected by it</li>
        <li><span><i className="band" data-kind="outage" /></span>Outage</li>
        <li><i className="mark" data-trouble="false" />Event</li>
        <li><i className="mark" data-trouble="true" />Problem</li>
        <li className="axis-help">Drag to zoom.{!route.session && ' Choose a participant for charts.'}</li>
      </ul>
    </>
  )
}

function LaneRow({ lane, view, route }: { lane: Lane; view: Stretch; route: Route }) {
  const open = lane.sessions.find((s) => s.session === route.session)
  const s = open ?? lane.worst
  const stays = lane.sessions.map((s) => stretchOf(s.began, s.until))
  const bands = (kind: string) => lane.bands.filter((b) => b.kind === kind).length
  const summary = `In the room from ${stays.map(stretchText).join(', and from ')}. Caused ${count(bands('cause'), 'bad stretch', 'bad stretches')}, was affected by ${bands('suffered')}, had ${count(bands('outage'), 'outage')}.`
  return (
    <li className="axis-row lane" data-open={Boolean(open)}>
      <a href={hashOf({ ...route, session: s.session })} aria-current={Boolean(open)} title={nameOf(s)}>
        <bdi>{nameOf(s)}</bdi>
        <small>{regionsOf(s)} · MOS {mosText(s.mos)}{lane.sessions.length > 1 && ` · ${lane.sessions.length} joins`}</small>
      </a>
      <Track onPick={(at) => go({ ...route, session: sessionAt(lane, at).session })}>
        <div role="img" aria-label={summary}>
          {stays.filter((stay) => overlap(stay, view)).map((stay, i) => <i key={i} className="lane-stay" style={place(view, stay.from, stay.to)} />)}
          <Bands bands={lane.bands} view={view} />
          {marksOf(lane.events, view).map((m, i) => <i key={i} className="mark" data-trouble={m.trouble} style={place(view, m.at)} title={m.text} />)}
        </div>
      </Track>
    </li>
  )
}
