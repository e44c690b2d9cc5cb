// The mesh's audit log.
import { useCallback, useState } from 'react'
import { fetchJSON } from '../answer'
import { timeText, visible } from '../format'
import { Pending, useGated } from '../gate'
import { Card } from '../projects/parts'
import { go } from '../route'
import { Table } from '../tables'
import { textOf } from './parts'

type Line = Record<'time' | 'node' | 'project' | 'actor' | 'identity' | 'address' | 'action' | 'object' | 'change' | 'outcome', string>

export function AuditLog({ search }: { search: string }) {
  const [pages, setPages] = useState([''])
  const before = pages.at(-1)!
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => (
    fetchJSON<{ lines: Line[]; next?: string }>(
      `v1/audit?${new URLSearchParams({ search, before, limit: '50' })}`, token, signal, fetch,
    )
  ), [search, before]), Boolean)
  const { lines, next } = answer.value ?? {}
  const detail = (...texts: string[]) => <small className="console-id"><bdi>{visible(texts.filter(Boolean).join(' · '))}</bdi></small>
  return (
    <Card title="Audit log">
      <p className="console-hint">The lines of all nodes, newest first.</p>
      <form
        className="edge-form audit-search" role="search"
        onSubmit={(e) => {
          e.preventDefault()
          go({ audit: textOf(e.currentTarget, 'search') })
          answer.reload()
        }}
      >
        <label className="login-field">
          <span>Person, action, object or address</span>
          <input name="search" type="search" defaultValue={search} autoComplete="off" spellCheck={false} />
        </label>
        <button type="submit" className="button">Search</button>
      </form>
      <Pending answer={answer} waiting="Reading the log…" />
      {lines && (
        <Table
          label="Audit log" empty={search ? `No line matches${next ? ' so far' : ''}.` : 'Nothing has been logged yet.'}
          head={['Time', 'Who', 'Action', 'Object', 'Outcome']}
          rows={lines.map((l, i) => ({
            key: `${l.time} ${l.node} ${i}`,
            cells: [
              <>{timeText(l.time, 'medium')} {detail(l.node)}</>,
              <><bdi>{visible(l.actor) || 'unknown'}</bdi> {detail(l.identity, l.address)}</>,
              <>{l.action} {detail(l.change)}</>,
              <><bdi>{visible(l.object)}</bdi> {detail(l.project && l.project !== 'default' ? `project ${l.project}` : '')}</>,
              l.outcome === 'ok' ? 'ok' : <em key="o" className="tag state warn">{l.outcome}</em>,
            ],
          }))}
        />
      )}
      {(before || next) && (
        <div className="console-actions">
          {before && <button type="button" className="button small" onClick={() => setPages(pages.slice(0, -1))}>Newer</button>}
          {next && answer.current && <button type="button" className="button small" onClick={() => setPages([...pages, next])}>Older</button>}
        </div>
      )}
    </Card>
  )
}
