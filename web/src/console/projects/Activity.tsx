// What happens in a project: who is in a room, its recordings, and the deliveries of its webhooks.
import { useCallback, useState } from 'react'
import { fetchJSON } from '../answer'
import { asText, count, timeText, visible } from '../format'
import { Incomplete, Pending, useGated } from '../gate'
import { missingText, type Missing } from '../people/answers'
import { Table } from '../tables'
import type { Polled } from '../usePoll'
import { pathOf, type Activity, type Recording } from './answers'
import { Card, Confirm } from './parts'
import { useChange } from './useChange'

const firstRows = 10

export function Participants({ id, room }: { id: string; room: string }) {
  const path = `${pathOf(id, 'participants')}?room=${encodeURIComponent(room)}`
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => (
    fetchJSON<{ participants: { identity: string; name?: string; region: string }[] }>(path, token, signal, fetch)
  ), [path]), Boolean)
  const { run, problem } = useChange('The participant was not removed.')
  const remove = (identity: string) => run(async (send) => {
    await send(`${path}&identity=${encodeURIComponent(identity)}`, { method: 'DELETE' })
    answer.reload()
  })
  const title = `Participants of ${asText(room)}`
  const people = answer.problem?.status === 404 ? [] : answer.value?.participants
  return (
    <Card title={title}>
      {!people && <Pending answer={answer} waiting="Querying the mesh…" />}
      {people && (
        <Table
          label={title} empty="Nobody is in this room." head={['Identity', 'Name', 'Region', 'Action']}
          rows={people.map((p) => ({
            key: p.identity,
            cells: [
              <bdi key="i">{asText(p.identity)}</bdi>, <bdi key="n">{p.name ? asText(p.name) : '–'}</bdi>, p.region,
              <Confirm key="r" label="Remove" name={`Remove ${p.identity}`} warning="They are disconnected, and need a new token to join again." onConfirm={() => remove(p.identity)} />,
            ],
          }))}
        />
      )}
      {problem}
    </Card>
  )
}

/** The list is loaded on request, because it has links to the files, and the audit log notes who gets those. */
export function Recordings({ id }: { id: string }) {
  const [shown, setShown] = useState(false)
  return (
    <Card title="Recordings" beside={<button type="button" className="button small" aria-expanded={shown} onClick={() => setShown(!shown)}>{shown ? 'Hide recordings' : 'Show recordings'}</button>}>
      {shown && <RecordingList id={id} />}
    </Card>
  )
}

function RecordingList({ id }: { id: string }) {
  const [pages, setPages] = useState([''])
  const after = pages.at(-1)!
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => (
    fetchJSON<{ recordings: Recording[]; next?: string; missing?: Missing[] }>(`${pathOf(id, 'recordings')}?after=${encodeURIComponent(after)}`, token, signal, fetch)
  ), [id, after]), Boolean)
  const { recordings, next, missing } = answer.value ?? {}
  return (
    <>
      <Pending answer={answer} waiting="Loading the recordings…" />
      {missing && <Incomplete hint={missingText(missing)} />}
      {recordings && (
        <Table
          label="Recordings" empty="The project has no recordings." head={['Room', 'Started', 'Length', 'State', 'Files']}
          rows={recordings.map((r) => ({
            key: r.id,
            cells: [
              <><bdi>{asText(r.room)}</bdi> <small className="console-id">{r.id}</small></>, timeText(r.started_at),
              `${Math.floor(r.duration_ms / 60_000)} min ${Math.floor(r.duration_ms / 1000) % 60} s`, [r.state, visible(r.error ?? '')].filter(Boolean).join(': '),
              <span key="f" className="row-actions">
                {(r.files ?? (r.url ? [{ path: 'Video', url: r.url }] : [])).map((f) => <a key={f.path} className="console-link" href={f.url}><bdi>{asText(f.path.split('/').at(-1) || f.path)}</bdi></a>)}
              </span>,
            ],
          }))}
        />
      )}
      {(after || next) && (
        <div className="console-actions">
          {after && <button type="button" className="button small" onClick={() => setPages(pages.slice(0, -1))}>Previous page</button>}
          {next && answer.current && <button type="button" className="button small" onClick={() => setPages([...pages, next])}>Next page</button>}
        </div>
      )}
    </>
  )
}

export function Deliveries({ answer }: { answer: Polled<Activity> }) {
  const [all, setAll] = useState(false)
  const { deliveries, waiting = 0, missing } = answer.value ?? {}
  return (
    <Card title="Webhook deliveries">
      <Pending answer={answer} waiting="Asking the nodes…" />
      {missing && <Incomplete hint={missingText(missing)} />}
      {waiting > 0 && <p className="console-hint">{count(waiting, 'event waits', 'events wait')} for delivery.</p>}
      {deliveries && (
        <Table
          label="Webhook deliveries" empty="No webhook was sent since the nodes have started." head={['Event', 'Last attempt', 'Receiver', 'Attempts', 'Result']}
          rows={deliveries.slice(0, all ? undefined : firstRows).map((d, i) => ({
            key: `${d.id} ${i}`,
            cells: [<>{d.event} <small className="console-id">{d.id}</small></>, timeText(d.time, 'medium'), visible(d.receiver), d.attempts, d.problem ? `Failed: ${visible(d.problem)}` : 'Delivered'],
          }))}
        />
      )}
      {deliveries && deliveries.length > firstRows && (
        <button type="button" className="button small console-more" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show fewer' : `Show the latest ${deliveries.length}`}</button>
      )}
    </Card>
  )
}
