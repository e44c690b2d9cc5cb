// Tables of nodes, links and rooms. On a phone each row becomes a card.
import type { ReactNode } from 'react'
import { HealthBadge } from './Badge'
import { asText, bits, count, ms, percent } from './format'
import type { Mesh, MeshLink, MeshNode } from './model'

export function Table({ label, head, rows, empty }: { label: string; head: string[]; rows: { key: string; cells: ReactNode[]; chosen?: boolean }[]; empty: string }) {
  if (rows.length === 0) return <p className="console-hint">{empty}</p>
  return (
    <table className="console-table" aria-label={label}>
      <thead><tr>{head.map((h) => <th key={h} scope="col">{h}</th>)}</tr></thead>
      <tbody>
        {rows.map((r) => (
          <tr key={r.key} data-chosen={r.chosen}>
            {r.cells.map((c, i) => (i === 0 ? <th key={head[i]} scope="row">{c}</th> : <td key={head[i]} data-label={head[i]}><span>{c}</span></td>))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

export function NodeTable({ nodes, leader }: { nodes: MeshNode[]; leader: string }) {
  return (
    <Table
      label="Nodes" empty="No nodes." head={['Node', 'Health', 'CPU', 'Participants', 'Egress', 'Version']}
      rows={nodes.map((n) => ({
        key: n.id,
        cells: [
          <>{n.id}{n.id === leader && <em className="tag">leader</em>}{n.draining && <em className="tag warn">draining</em>}</>,
          <HealthBadge key="h" health={n.health} why={n.why} />,
          n.health === 'down' ? '–' : <><meter min={0} max={1} high={0.8} value={n.cpu} aria-hidden="true" />{Math.round(n.cpu * 100)} %</>,
          n.capacity > 0 ? `${n.people} of ${n.capacity}` : n.people,
          bits(n.egress_bits_per_second),
          n.version,
        ],
      }))}
    />
  )
}

const both = (l: MeshLink, show: (x: number) => string, pick: (w: MeshLink['directions'][0]) => number) => {
  const [there, back] = l.directions.map((w) => show(pick(w))) as [string, string]
  return there === back ? there : `${there} / ${back}`
}

export function LinkTable({ links }: { links: MeshLink[] }) {
  return (
    <Table
      label="Links" empty="No links: nodes connect when a call or Raft needs it." head={['Link', 'Health', 'RTT', 'Loss', 'Residual loss', 'Queue', 'Bitrate', 'Flows']}
      rows={links.map((l) => ({
        key: l.id,
        cells: [
          `${l.a} – ${l.b}`,
          <HealthBadge key="h" health={l.health} why={l.why} />,
          ms(l.directions[0].rttMs),
          both(l, percent, (w) => w.loss),
          both(l, percent, (w) => w.residual),
          both(l, (x) => `${Math.round(x)} ms`, (w) => w.queueMs),
          both(l, bits, (w) => w.bits),
          l.flows,
        ],
      }))}
    />
  )
}

export function RoomTable({ mesh, project, chosen, onRoom }: { mesh: Mesh; project?: string; chosen: string; onRoom(name: string): void }) {
  const rooms = mesh.rooms.filter((r) => r.project === project)
  const others = mesh.rooms.length - rooms.length
  return (
    <>
      <Table
        label="Rooms" empty={others > 0 ? 'Nobody is in a call of this project.' : 'Nobody is in a call.'} head={['Room', 'Participants', 'Nodes', 'Owner', 'Epoch', 'Flows between nodes']}
        rows={rooms.map((r) => ({
          key: r.name,
          chosen: r.name === chosen,
          cells: [
            <button key="b" type="button" className="room-button" aria-pressed={r.name === chosen} onClick={() => onRoom(r.name === chosen ? '' : r.name)}>{asText(r.name)}</button>,
            r.participants, r.nodes.length, r.owner || 'provisional', r.epoch || '–', r.flows,
          ],
        }))}
      />
      {others > 0 && <p className="console-hint">Other projects have {count(others, 'room')}.</p>}
      {mesh.roomsLeftOut > 0 && <p className="console-hint">The largest rooms only: one node has {mesh.roomsLeftOut} more.</p>}
    </>
  )
}
