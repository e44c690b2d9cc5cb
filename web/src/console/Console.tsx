import { lazy, Suspense, useCallback, useEffect, useMemo, useState } from 'react'
import { AlertIcon } from '../ui/icons'
import { FetchError, fetchJSON, fetchMesh } from './answer'
import { CallStatistics } from './CallStatistics'
import { Attribution, ClientPlaces } from './ClientPlaces'
import { EdgeForm } from './EdgeForm'
import { asText, count, ms } from './format'
import { Frame, ProjectChoice } from './Frame'
import { Gate, Pending, useAccess, useGated } from './gate'
import { Invitation, Login } from './Login'
import { meshOf, type Mesh } from './model'
import { isNamed, type Me } from './operator'
import { clientPicture } from './origins'
import { roomPicture } from './paths'
import { isOfProject, type List } from './projects/answers'
import { KnownProjects, viewsOf, type Known } from './projects/known'
import { Reveal, Secrets, type Made } from './projects/Secrets'
import { RoomDetail } from './RoomDetail'
import { go, useRoute, viewOf, type Route } from './route'
import { LinkTable, NodeTable, RoomTable } from './tables'
import { useLogin } from './useLogin'
import { usePoll, type Load } from './usePoll'

// The map is two thirds of the console's code, so the tables appear before it.
const WorldMap = lazy(() => import('./WorldMap'))
const Sessions = lazy(() => import('./sessions/Sessions'))
const Projects = lazy(() => import('./projects/Projects'))
const People = lazy(() => import('./people/People'))

const meshEveryMs = 2000

export function Console() {
  const { login, access, enter } = useLogin()
  const { invite } = useRoute()
  const [made, setMade] = useState<Made>()
  if (!login) return null
  if (invite !== undefined) return <Invitation key={invite} onToken={enter} />
  return (
    <Gate value={access}>
      <Reveal value={setMade}>
        {login.refusal === undefined
          ? <Views key={login.attempt} />
          : <Login refused={login.refusal} typed={Boolean(login.token) && !isNamed(login.token)} onToken={enter} />}
        {made && <Secrets made={made} onClose={() => setMade(undefined)} />}
      </Reveal>
    </Gate>
  )
}

function Views() {
  const route = useRoute()
  const { token } = useAccess()
  // A node may show its status to anybody, and still ask for a token here. Only the mesh and the sessions can do without the list.
  const optional = !token && ['mesh', 'sessions'].includes(viewOf(route, true))
  const list = useGated(useCallback(async (token: string, signal: AbortSignal): Promise<{ me?: Me; list?: List } | undefined> => {
    try {
      const me = isNamed(token) ? await fetchJSON<Me>('v1/console/me', token, signal, fetch) : undefined
      return { me, list: me?.role === 'support' ? undefined : await fetchJSON<List>('v1/projects', token, signal, fetch) }
    } catch (err) {
      if (!optional || !(err instanceof FetchError && err.kind === 'token')) throw err
    }
  }, [optional]), Boolean)
  const { value, reload } = list
  const known = useMemo<Known>(() => {
    const { me, list } = value ?? {}
    const projects = list?.projects ?? []
    return { projects, choices: me?.projects ?? projects, own: me?.project ?? (list?.operator === false ? projects[0]?.id : undefined), me, administers: list?.operator, reload }
  }, [value, reload])
  if ((isOfProject(token) || isNamed(token)) && !value) return <main className="splash"><Pending answer={list} waiting="Loading the console…" /></main>

  const allowed = viewsOf(known)
  const asked = viewOf(route, !known.own)
  const view = allowed.includes(asked) || (!value && !known.own) ? asked : allowed[0]!
  const shown = known.own ? { ...route, project: undefined } : route
  return (
    <KnownProjects value={known}>
      {view === 'mesh' ? <MeshView route={route} /> : (
        <Frame view={view} route={shown}>
          <Suspense>{view === 'sessions' ? <Sessions route={shown} /> : view === 'projects' ? <Projects route={shown} list={list} /> : <People view={view} route={shown} />}</Suspense>
        </Frame>
      )}
    </KnownProjects>
  )
}

function MeshView({ route }: { route: Route }) {
  const { room = '', project } = route
  const access = useAccess()
  const { value: mesh, current, problem } = usePoll(useCallback<Load<Mesh>>(async (signal, previous) => {
    const answer = await fetchMesh(access.token, { room, project }, signal)
    if (!signal.aborted) access.keep()
    return { value: meshOf(answer, previous), againMs: meshEveryMs }
  }, [access, room, project]))
  useEffect(() => {
    if (problem?.kind === 'token') access.refused(problem.message)
  }, [access, problem])

  if (problem?.kind === 'token') return null
  return (
    <Frame view="mesh" route={route} live={mesh && !problem}>
      {problem && (
        <div className="problem" role="alert">
          <AlertIcon />
          <div><strong>The node is not responding.</strong> {mesh ? 'The page shows its last response.' : ''} The page retries automatically. ({problem.message})</div>
        </div>
      )}
      {mesh ? <Overview mesh={mesh} token={access.token} project={project} room={room} ready={current} onRoom={(name) => go({ project, room: name || undefined })} /> : !problem && <p className="console-wait" role="status">Querying the mesh…</p>}
      {mesh && <CallStatistics key={project} token={access.token} project={project} />}
    </Frame>
  )
}

function Overview({ mesh, token, project, room, ready, onRoom }: { mesh: Mesh; token: string; project?: string; room: string; ready: boolean; onRoom(name: string): void }) {
  const picture = room && ready ? roomPicture(mesh) : undefined
  const clients = clientPicture(mesh.nodes)
  const people = mesh.nodes.reduce((sum, n) => sum + n.people, 0)
  const trouble = [...mesh.nodes.filter((n) => n.health !== 'up').map((n) => `${n.id} ${n.why}`), ...mesh.links.filter((l) => l.health !== 'up').map((l) => `${l.a} – ${l.b}: ${l.why}`)]
  const regions = new Set(mesh.nodes.map((n) => n.region).filter(Boolean))
  const nodesDown = mesh.nodes.filter((n) => n.health === 'down')
  const down = [...nodesDown.map((n) => n.id), ...mesh.links.filter((l) => l.health === 'down').map((l) => `${l.a} – ${l.b}`)]
  return (
    <>
      {nodesDown.filter((n) => n.state === 'missing').map((n) => (
        <div key={n.id} className="problem" role="note">
          <AlertIcon />
          <div><strong>{n.id} is down.</strong> It has been {n.why}. Start it, or revoke it if it is gone for good.</div>
        </div>
      ))}
      {mesh.nodes.flatMap((n) => (n.view?.warnings ?? []).map((warning) => (
        <div key={`${n.id} ${warning}`} className="problem" role="note">
          <AlertIcon />
          <div><strong>{n.id} needs attention.</strong> {warning}</div>
        </div>
      )))}
      <section className="console-card console-map" aria-labelledby="map-title">
        <div className="console-title">
          <h2 id="map-title">{count(mesh.nodes.length, 'node')}{nodesDown.length > 0 && ` (${nodesDown.length} down)`}, {count(regions.size, 'region')}, {count(people, 'participant')}</h2>
          <p className="console-sum" data-trouble={trouble.length > 0}>
            {trouble.length === 0 ? 'All nodes and links are up' : `${trouble.slice(0, 2).join(' · ')}${trouble.length > 2 ? ` and ${trouble.length - 2} more` : ''}`}
          </p>
        </div>
        {/* for screen readers: only what is down */}
        <p className="visually-hidden" role="status">{down.length > 0 && `Down: ${down.join(', ')}`}</p>
        <Suspense fallback={<div className="map-frame" />}><WorldMap mesh={mesh} places={clients.places} paths={picture?.paths} /></Suspense>
        <p className="console-hint">
          {picture ? `Shown bold: the paths of “${asText(room)}”. ` : ''}Reported by {mesh.asked}; {mesh.leader ? `${mesh.leader} is the Raft leader` : 'Raft has no leader: calls continue, new rooms are provisional'}.
          {mesh.tolerance && ` Failure tolerance: ${mesh.tolerance}.`}
          {mesh.singlePoints.map((text) => ` Single point of failure: ${text}.`)}{' '}
          The tables below have the same data as the map.
        </p>
        {clients.attributions.map((text) => <Attribution key={text} text={text} />)}
      </section>
      <section className="console-card console-rooms" aria-labelledby="rooms-title">
        <div className="console-title">
          <h2 id="rooms-title">Rooms</h2>
          <ProjectChoice project={project} then={{}} />
        </div>
        <RoomTable mesh={mesh} project={project} chosen={room} onRoom={onRoom} />
      </section>
      {room && <RoomDetail key={room} name={room} project={project} mesh={mesh} picture={picture} onClose={() => onRoom('')} />}
      <ClientPlaces picture={clients} />
      <EdgeForm key={project} token={token} project={project} />
      <section className="console-card" aria-labelledby="nodes-title">
        <h2 id="nodes-title">Nodes</h2>
        <NodeTable nodes={mesh.nodes} leader={mesh.leader} />
      </section>
      <section className="console-card" aria-labelledby="links-title">
        <h2 id="links-title">Links</h2>
        <LinkTable links={mesh.links} />
        <p className="console-hint">Two values are for the two directions. Residual loss is what remains after FEC and NACK. {mesh.links.length > 0 && `The highest RTT is ${ms(Math.max(...mesh.links.map((l) => l.directions[0].rttMs)))}.`}</p>
      </section>
    </>
  )
}
