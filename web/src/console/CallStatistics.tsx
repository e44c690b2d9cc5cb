// Outcomes and quality of the last day's calls.
import { useEffect, useState } from 'react'
import type { components } from '@meridian/client/schema'
import { clock } from '../phone/describe'
import { asText, count, ms, percent } from './format'
import { latestToken } from './renewal'
import { Table } from './tables'

type Statistics = components['schemas']['Statistics']

const everyMs = 30_000

const list = (counts: Record<string, number>) => Object.entries(counts).sort((a, b) => b[1] - a[1]).map(([name, n]) => `${n} ${name.replaceAll('_', ' ')}`).join(', ')

export function CallStatistics({ token, project }: { token: string; project?: string }) {
  const [answer, setAnswer] = useState<Statistics | { error: string }>()
  useEffect(() => {
    const unmounted = new AbortController()
    const update = () => {
      if (document.hidden) return
      const path = `v1/statistics${project ? `?${new URLSearchParams({ project })}` : ''}`
      latestToken(token)
        .then((t) => fetch(path, { headers: t ? { Authorization: `Bearer ${t}` } : {}, signal: unmounted.signal }))
        .then(async (res) => setAnswer((await res.json()) as Statistics))
        .catch(() => undefined) // the console says that the node does not answer
    }
    update()
    const timer = setInterval(update, everyMs)
    return () => {
      unmounted.abort()
      clearInterval(timer)
    }
  }, [token, project])

  return (
    <section className="console-card" aria-labelledby="calls-title" data-testid="calls">
      <h2 id="calls-title">Calls in the last 24 hours{project && ` in ${asText(project)}`}</h2>
      {!answer ? null : 'error' in answer ? <p className="console-hint">Unavailable: {answer.error}.</p> : answer.calls === 0 ? <p className="console-hint">No calls.</p> : (
        <>
          <p>
            {count(answer.calls, 'call')}, {percent(answer.answer_rate)} answered, {clock(answer.mean_seconds)} long on average: {list(answer.outcomes)}.
            {list(answer.failures) && ` Failed by cause: ${list(answer.failures)}.`}
          </p>
          <Table
            label="Quality by region and network" empty="No quality was measured." head={['Region', 'Network', 'Participants', 'MOS', 'Outages', 'Loss', 'Jitter', 'RTT', 'Freezes']}
            rows={answer.quality.map((q) => ({
              key: `${q.region} ${q.network}`,
              cells: [q.region, q.network, q.participants, q.mos.toFixed(1), `${((q.outage_ms ?? 0) / 1000).toFixed(1)} s`, percent(q.loss), ms(q.jitter_ms), ms(q.delay_ms), q.freezes.toFixed(1)],
            }))}
          />
          <p className="console-hint">
            The database is {answer.database.node ? `SQLite, led by ${answer.database.node}` : 'PostgreSQL'}.
          </p>
        </>
      )}
    </section>
  )
}
