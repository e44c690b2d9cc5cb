// One project: what it uses now, its rooms, keys, limits, settings and usage. Its administrator gets it without what only the operator may do.
import { useCallback, useEffect, useRef, useState } from 'react'
import { AlertIcon } from '../../ui/icons'
import { fetchJSON } from '../answer'
import { asText, timeText } from '../format'
import { Incomplete, Pending, useGated } from '../gate'
import { missingText, type Missing } from '../people/answers'
import { hashOf, type Route } from '../route'
import { Table } from '../tables'
import { Deliveries, Participants, Recordings } from './Activity'
import { defaultId, isGone, pathOf, titleOf, type Activity, type Detail, type Project, type Room } from './answers'
import { limitGroups, settingGroups } from './fields'
import { FieldsForm, FieldsList } from './FieldsForm'
import { AdminToken, Keys } from './Keys'
import { useKnown } from './known'
import { Lifecycle } from './Lifecycle'
import { loadCells, loadLabels, useJoins } from './load'
import { Card, dayText, State } from './parts'
import { Usage } from './Usage'
import { patienceMs } from './useChange'

const always = () => true

export function ProjectPage({ id, route }: { id: string; route: Route }) {
  const { own, reload: reloadList } = useKnown()
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => fetchJSON<Detail>(pathOf(id), token, signal, fetch, patienceMs), [id]), always)
  const activity = useGated(useCallback((token: string, signal: AbortSignal) => fetchJSON<Activity>(pathOf(id, 'activity'), token, signal, fetch), [id]), always)
  const [saved, setSaved] = useState<Project>()
  const changed = (project?: Project) => {
    if (project) setSaved(project)
    answer.reload()
    reloadList()
  }
  const title = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    scrollTo(0, 0)
    title.current?.focus({ preventScroll: true })
  }, [])

  // An answer that was under way during a change is older than the result of that change.
  const polled = answer.value?.project
  const project = saved && polled && saved.version > polled.version ? saved : polled
  const missing = answer.value?.missing
  const exists = project && !isGone(project)
  const readOnly = Boolean(own) && project?.state === 'suspended'
  const settings = settingGroups.filter((g) => id !== defaultId || !g.configured)
  const inRoutes = own || id === defaultId ? undefined : id
  return (
    <>
      <section className="console-card project-card" aria-labelledby="project-title">
        <div className="console-title project-title">
          <h2 id="project-title" ref={title} tabIndex={-1}><bdi>{titleOf(project ?? { id })}</bdi></h2>
          {project && <State project={project} />}
          {exists && <a className="button small" href={hashOf({ project: inRoutes, sessions: '', alone: '1' })}>View sessions</a>}
        </div>
        <Pending answer={{ ...answer, current: Boolean(project) }} waiting="Loading the project…" />
        {project && <p className="console-hint">ID: {project.id}{project.created && ` · created on ${dayText(project.created)}`}</p>}
        {project?.state === 'suspended' && <p className="console-hint">Nobody can join, and requests with its keys are refused. Its data stays.</p>}
        {project && !exists && <p className="console-hint">{project.state === 'deleting' && 'The nodes are deleting its data. '}Only its usage stays.</p>}
        {exists && <Now project={project} now={answer.value?.now} />}
        {missing && <Incomplete hint={exists ? missingText(missing) : `These nodes delete their part when they return: ${missing.map((m) => m.node).join(', ')}`} />}
      </section>
      {project?.state === 'active' && <Rooms id={id} inRoutes={inRoutes} />}
      {(project || answer.problem?.status === 404) && <Usage id={id} route={route} />}
      {exists && (
        <>
          <Keys project={project} readOnly={readOnly} activity={activity.value} onChanged={changed} />
          <Recordings id={id} />
          <Deliveries answer={activity} />
          {!own && <Card title="Limits"><FieldsForm what="limits" groups={limitGroups} project={project} onSaved={changed} /></Card>}
          <Card title="Settings">
            {project.warnings?.map((warning) => <div key={warning} className="problem mild" role="note"><AlertIcon /><div>{warning}</div></div>)}
            {id === defaultId && <p className="console-hint">This project has its retention, webhooks, identity provider and push services in the configuration files.</p>}
            {own ? <FieldsList groups={settings} project={project} /> : <FieldsForm what="settings" groups={settings} project={project} onSaved={changed} />}
          </Card>
          {!readOnly && <AdminToken project={project} onChanged={changed} />}
          {!own && id !== defaultId && <Lifecycle project={project} onChanged={changed} />}
        </>
      )}
    </>
  )
}

function Now(detail: Detail) {
  const { id } = detail.project
  const cells = loadCells(detail, useJoins(id)(id))
  return <dl className="facts large">{loadLabels.map((label, i) => <div key={label}><dt>{label}</dt><dd>{cells[i]}</dd></div>)}</dl>
}

const firstRooms = 20

/** inRoutes is the project as the routes of the other views name it. */
function Rooms({ id, inRoutes }: { id: string; inRoutes?: string }) {
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => fetchJSON<{ rooms: Room[]; missing?: Missing[] }>(pathOf(id, 'rooms'), token, signal, fetch, patienceMs), [id]), always)
  const [all, setAll] = useState(false)
  const [open, setOpen] = useState<string>()
  const rooms = answer.value?.rooms.toSorted((a, b) => b.participants - a.participants)
  return (
    <>
      <Card title="Open rooms">
        <Pending answer={{ ...answer, current: Boolean(rooms) }} waiting="Querying the mesh…" />
        {answer.value?.missing && <Incomplete hint={missingText(answer.value.missing)} />}
        {rooms && (
          <Table
            label="Open rooms" empty="No room is open." head={['Room', 'Participants', 'Publishers', 'Pinned to', 'Opened', 'Action']}
            rows={rooms.slice(0, all ? undefined : firstRooms).map((r) => ({
              key: r.name,
              cells: [
                <><a className="console-link" href={hashOf({ project: inRoutes, meeting: r.name })}><bdi>{asText(r.name)}</bdi></a>{r.recording && <em className="tag warn">recording</em>}</>,
                r.participants, r.publishers, r.regions.join(', ') || '–', timeText(r.created),
                <button key="p" type="button" className="button small" aria-label={`Show participants of ${r.name}`} aria-expanded={open === r.name} onClick={() => setOpen(open === r.name ? undefined : r.name)}>Show participants</button>,
              ],
            }))}
          />
        )}
        {rooms && rooms.length > firstRooms && (
          <button type="button" className="button small console-more" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show all ${rooms.length}`}</button>
        )}
      </Card>
      {open !== undefined && <Participants key={open} id={id} room={open} />}
    </>
  )
}
