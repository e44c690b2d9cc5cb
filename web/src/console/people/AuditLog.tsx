// The latest lines of all nodes' audit logs.
import { useCallback, useState } from 'react'
import { fetchJSON } from '../answer'
import { timeText, visible } from '../format'
import { Incomplete, Pending, useGated } from '../gate'
import { Card } from '../projects/parts'
import { go } from '../route'
import { Table } from '../tables'
import { missingText, type Missing } from './answers'
import { textOf } from './parts'

type Line = Record<'time' | 'node' | 'project' | 'actor' | 'identity' | 'address' | 'action' | 'object' | 'change' | 'outcome', string>

export function AuditLog({ search }: { search: string }) {
  const [pages, setPages] = useState([''])
  const before = pages.at(-1)!
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => (
    fetchJSON<{ lines: Line[]; next?: string; missing?: Missing[] }>(`v1/audit?${new URLSearchParams({ search, before, limit: '50' })}`, token, signal, fetch)
  ), [search, before]), Boolean)
  const { lines, next, missing } = answer.value ?? {}
  const detail = (...texts: string[]) => <small className="console-id"><bdi>{visible(texts.filter(Boolean).join(' · '))}</bdi></small>
  return (
    <Card title="Audit log">
      <p className="console-hint">The latest lines of each node, newest first. Older ones are in the nodes’ files.</p>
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
      <Pending answer={answer} waiting="Asking the nodes…" />
      {missing && <Incomplete hint={missingText(missing)} />}
      {lines && (
        <Table
          label="Audit log" empty={search ? 'No line matches.' : 'Nothing has been logged yet.'} head={['Time', 'Who', 'Action', 'Object', 'Outcome']}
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
