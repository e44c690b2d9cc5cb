import { useEffect, useRef } from 'react'
import { CloseIcon } from '../ui/icons'
import { HealthBadge } from './Badge'
import { asText, bits, count, ms, percent, sourceLabel } from './format'
import type { Mesh } from './model'
import type { Path, Person, RoomPicture } from './paths'
import { hashOf } from './route'
import { Table } from './tables'

/** A room's media paths and participants. picture is undefined until the nodes have reported them. */
export function RoomDetail({ name, project, mesh, picture, onClose }: { name: string; project?: string; mesh: Mesh; picture?: RoomPicture; onClose(): void }) {
  const title = useRef<HTMLHeadingElement>(null)
  useEffect(() => title.current?.focus({ preventScroll: true }), [])
  const room = mesh.rooms.find((r) => r.name === name && r.project === project)
  const silent = mesh.nodes.filter((n) => !n.view).length
  return (
    <section className="console-card room-detail" aria-labelledby="room-title" data-testid="room">
      <div className="console-title">
        <h2 id="room-title" ref={title} tabIndex={-1}>{asText(name)}</h2>
        <a className="button small" href={hashOf({ project, meeting: name })}>Timeline</a>
        <button type="button" className="icon-button" onClick={onClose} aria-label={`Close ${asText(name)}`}><CloseIcon /></button>
      </div>
      {!room ? <p className="console-hint">No node knows this room: the call has ended.</p> : !picture ? <p className="console-hint" role="status">Loading its paths…</p> : (
        <>
          <p className="console-hint">
            {room.owner ? `Owned by ${room.owner} since epoch ${room.epoch}` : 'Provisional: no owner yet'}. {count(room.participants, 'participant')} on {count(room.nodes.length, 'node')}.
            {silent > 0 && ` ${count(silent, 'node does', 'nodes do')} not respond, so this view is incomplete.`}
          </p>
          <h3>Paths</h3>
          {picture.paths.length === 0 ? <p className="console-hint">No media flows between nodes: all participants are on one node, or nobody subscribes.</p> : (
            <ul className="paths">{picture.paths.map((p) => <PathPicture key={p.id} path={p} mesh={mesh} />)}</ul>
          )}
          {picture.relays.length > 0 && <p className="console-hint">{picture.relays.join(', ')} only {picture.relays.length === 1 ? 'forwards' : 'forward'} media.</p>}
          <h3>Participants</h3>
          <People picture={picture} />
        </>
      )}
    </section>
  )
}

/** A path as a line with a stop for each node. */
function PathPicture({ path, mesh }: { path: Path; mesh: Mesh }) {
  const by = new Map<Person, string[]>()
  for (const { person, source } of path.sources) by.set(person, [...(by.get(person) ?? []), sourceLabel(source.type, source.kind)])
  return (
    <li className="path">
      <ol className="path-line">
        {path.nodes.map((node, i) => {
          const hop = path.hops[i - 1]
          const link = hop && mesh.links.find((l) => l.directions.includes(hop))
          return (
            <li key={node} className="path-stop">
              {hop && link && (
                <span className="path-hop" data-health={link.health}>
                  <span><span className="visually-hidden">then </span>{ms(hop.rttMs / 2)}{hop.queueMs >= 1 && ` + ${Math.round(hop.queueMs)} ms queue`}</span>
                  <small>{percent(hop.loss)} lost, {percent(hop.residual)} after repair</small>
                </span>
              )}
              <span className="path-node">{node}</span>
            </li>
          )
        })}
      </ol>
      <p className="path-sum">
        <strong>{ms(path.delayMs)}</strong> one way, {percent(path.residual)} missing · {[...by].slice(0, 4).map(([p, what]) => `${asText(p.name || p.identity)}: ${what.join(', ')}`).join(' · ')}
        {by.size > 4 && ` · ${by.size - 4} more`}
      </p>
    </li>
  )
}

function People({ picture }: { picture: RoomPicture }) {
  return (
    <>
      <Table
        label="Participants" empty="Nobody is in the room." head={['Participant', 'Node', 'Publishes', 'Downlink', 'Loss', 'Connection']}
        rows={picture.people.map((p) => {
          const r = p.reception
          return {
            key: p.id,
            cells: [
              `${asText(p.name || p.identity)}${p.role ? ` (${p.role})` : ''}`,
              p.node,
              p.sources.length === 0 ? 'nothing' : p.sources.map((s) => `${sourceLabel(s.type, s.kind)}${s.muted ? ' (muted)' : ''}, ${picture.watchers.get(s.id) ?? 0} subscribed`).join('; '),
              !r?.used_bps ? '–' : r.wish_bps && r.wish_bps > r.used_bps * 1.05 ? `${bits(r.used_bps)} of ${bits(r.wish_bps)}` : bits(r.used_bps),
              r ? percent(r.loss) : '–',
              !r ? '–' : r.wish_bps && r.used_bps && r.used_bps < r.wish_bps * 0.95 ? <HealthBadge key="h" health="doubtful" why="bandwidth-limited" /> : r.queue_ms >= 100 ? <HealthBadge key="h" health="doubtful" why={`${Math.round(r.queue_ms)} ms queue`} /> : <HealthBadge key="h" health="up" />,
            ],
          }
        })}
      />
      {picture.leftOut > 0 && <p className="console-hint">{picture.leftOut} more are in the room.</p>}
    </>
  )
}
