// The usage of a project, or of all, in one month.
import { useCallback, useLayoutEffect, useMemo, useRef, useState } from 'react'
import uPlot from 'uplot'
import { download } from '../../ui/download'
import { fetchJSON, type FileAnswer } from '../answer'
import { Incomplete, Pending, useGated } from '../gate'
import { missingText } from '../people/answers'
import { draw, looksIn } from '../plot'
import { go, type Route } from '../route'
import { Table } from '../tables'
import { allId, pathOf, titleOf, type UsageRow, type Used } from './answers'
import { byDay, daysOf, directShare, figures, grouped, monthAfter, monthOf, monthText, sum } from './months'
import { Card } from './parts'
import { patienceMs, useChange } from './useChange'

function usagePath(id: string, month: string): string {
  const days = daysOf(month)
  return `${pathOf(id, 'usage')}?from=${days[0]}&to=${days.at(-1)}`
}

const mayGrow = (used: Used) => !used.complete

export function Usage({ id, route }: { id: string; route: Route }) {
  const [opened] = useState(Date.now)
  const month = monthOf(route.month, opened)
  const answer = useGated(useCallback(async (token: string, signal: AbortSignal) => {
    return { month, ...(await fetchJSON<Used>(usagePath(id, month), token, signal, fetch, patienceMs)) }
  }, [id, month]), mayGrow)
  const rows = answer.value?.month === month ? answer.value.usage : undefined
  const missing = answer.value?.missing
  const { run, busy, problem } = useChange('The export failed.')
  const save = () => run(async (send) => {
    const { content, headers } = await send<FileAnswer>(`${usagePath(id, month)}&format=csv`, { asFile: true })
    download(content, `usage-${id === allId ? '' : `${id}-`}${month}${headers.get('Meridian-Usage-Complete') === 'false' ? '-incomplete' : ''}.csv`)
  })
  const step = (months: number) => go({ ...route, month: monthAfter(month, months) })
  return (
    <Card
      title={`Usage${id === allId ? ' of all projects' : ''} in ${monthText(month)}`}
      beside={(
        <div className="console-actions">
          <button type="button" className="button small" onClick={() => step(-1)}>Earlier</button>
          <button type="button" className="button small" disabled={month >= monthOf(undefined, opened)} onClick={() => step(1)}>Later</button>
          <button type="button" className="button small" aria-disabled={busy} onClick={save}>Download CSV</button>
        </div>
      )}
    >
      <Pending answer={{ ...answer, current: Boolean(rows) }} waiting="Loading the usage…" titles={{ 409: 'Usage is not stored.', 503: 'The database is unavailable.' }} />
      {problem}
      {rows && !answer.value?.complete && (
        <Incomplete hint={`Not every node has flushed its counters, so the figures may still grow. ${missing ? missingText(missing) : ''}`} />
      )}
      {rows && (rows.length === 0 ? <p className="console-hint">No usage in this month.</p> : <Sums rows={rows} month={month} ofAll={id === allId} />)}
    </Card>
  )
}

function Sums({ rows, month, ofAll }: { rows: UsageRow[]; month: string; ofAll: boolean }) {
  const [figure, setFigure] = useState(figures[0]!)
  const [chosen, setChosen] = useState('')
  const [showsDays, setShowsDays] = useState(false)
  const regions = useMemo(() => grouped(rows, (r) => r.region), [rows])
  const inRegion = regions.find(([name]) => name === chosen)?.[1]
  const values = useMemo(() => byDay(inRegion ?? rows, month, figure.key), [inRegion, rows, month, figure])
  const table = (head: string, groups: [string, UsageRow[]][], nameOf: (key: string, first: UsageRow) => string = (key) => key) => (
    <Table
      label={`Usage by ${head.toLowerCase()}`} empty="" head={[head, ...figures.map((f) => f.label)]}
      rows={groups.map(([key, group]) => ({ key, cells: [<bdi key="n">{nameOf(key, group[0]!)}</bdi>, ...figures.map((f) => f.text(sum(group, f.key)))] }))}
    />
  )
  return (
    <div className="usage">
      <dl className="facts large">
        {figures.map((f) => <div key={f.key}><dt>{f.label}</dt><dd>{f.text(sum(rows, f.key))}</dd></div>)}
        <div><dt>Share of direct minutes</dt><dd>{directShare(rows)}</dd></div>
      </dl>
      <div className="console-actions">
        <label className="console-choice">
          <span>Each day</span>
          <select value={figure.key} onChange={(e) => setFigure(figures[e.target.selectedIndex]!)}>{figures.map((f) => <option key={f.key} value={f.key}>{f.label}</option>)}</select>
        </label>
        <label className="console-choice">
          <span>Region</span>
          <select value={inRegion ? chosen : ''} onChange={(e) => setChosen(e.target.value)}>
            <option value="">All</option>
            {regions.map(([name]) => <option key={name}>{name}</option>)}
          </select>
        </label>
      </div>
      <Bars values={values} text={figure.text} />
      {ofAll && table('Project', grouped(rows, (r) => r.project), (id, { name }) => (name ? `${titleOf({ id, name })} (${id})` : id))}
      {table('Region', regions)}
      <button type="button" className="button small console-more" aria-expanded={showsDays} onClick={() => setShowsDays(!showsDays)}>{showsDays ? 'Hide the days' : 'Show each day'}</button>
      {showsDays && table('Day and region', grouped(inRegion ?? rows, (r) => `${r.day} ${r.region}`))}
      <p className="console-hint">Days are in UTC. The figures here are rounded: use the CSV for billing.</p>
    </div>
  )
}

/** A bar for each day. Screen readers have the table of days instead. */
function Bars({ values, text }: { values: number[]; text(n: number): string }) {
  const frame = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    const { colour, axis } = looksIn(frame.current!)
    return draw(frame.current!, {
      padding: [10, 4, 0, 0],
      scales: { x: { time: false, range: [0.5, values.length + 0.5] }, y: { range: (_, __, max) => [0, Math.max(max * 1.05, 1)] } },
      axes: [
        { ...axis, size: 24, space: 24, grid: { show: false }, incrs: [1, 2, 5, 10] },
        { ...axis, size: 64, values: (_, splits) => splits.map(text) },
      ],
      series: [{}, { fill: colour('--line-0'), width: 0, points: { show: false }, paths: uPlot.paths.bars!({ size: [0.7] }) }],
    }, [values.map((_, i) => i + 1), values])
  }, [values, text])
  return <div ref={frame} className="usage-bars" aria-hidden="true" />
}
