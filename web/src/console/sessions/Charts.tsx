// The charts of a session. uPlot draws their lines and scales; the cursor, the zoom and the bad stretches are those of the time axis.
import { useLayoutEffect, useMemo, useRef } from 'react'
import { draw, looksIn } from '../plot'
import { Bands, Track, useCursor } from './Axis'
import type { Band } from './lanes'
import { charts, columnsOf, rangeText, spanAt, valueText, type Chart, type Span } from './series'
import { overlap, ticks, timeText, type Stretch } from './time'

/** Lines differ in their dashes too, so that they do not depend on colour alone. */
const dashes = [[], [5, 3], [1.5, 3]]

interface Shown {
  spans: Span[]
  view: Stretch
}

export default function Charts({ spans, bands, view }: Shown & { bands: Band[] }) {
  return (
    <div className="charts">
      {charts.map((chart) => {
        const measured = spans.some((s) => chart.lines.some((line) => line.of(s.sample) !== null))
        return (
          <div key={chart.title} className="axis-row chart" role="group" aria-label={chart.title}>
            <div>
              <h4>{chart.title} {measured && <small>{chart.unit}</small>}</h4>
              {measured && <Legend chart={chart} spans={spans} view={view} />}
            </div>
            {measured ? <Track><Bands bands={bands} view={view} /><Plot chart={chart} spans={spans} view={view} /></Track> : <p>{chart.empty ?? 'Not measured.'}</p>}
          </div>
        )
      })}
      <Spoken spans={spans} />
    </div>
  )
}

/** The values under the cursor, or without one the range of those in view. */
function Legend({ chart, spans, view }: Shown & { chart: Chart }) {
  const cursor = useCursor()
  const whole = useMemo(() => ({
    values: chart.lines.map((line) => rangeText(chart, line, spans, view)),
    note: chart.note?.(spans.filter((s) => overlap(s, view)).map((s) => s.sample)),
  }), [chart, spans, view])
  const sample = cursor === undefined ? undefined : spanAt(spans, cursor)?.sample
  const note = (sample && chart.note?.([sample])) || whole.note
  return (
    <>
      <dl>
        {chart.lines.map((line, i) => (
          <div key={line.label}>
            <dt><svg width="18" height="4" aria-hidden="true"><path d="M0 2h18" strokeDasharray={dashes[i]!.join(' ')} data-line={i} /></svg>{line.label}</dt>
            <dd>{cursor === undefined ? whole.values[i] : valueText(chart, sample ? line.of(sample) : null)}</dd>
          </div>
        ))}
      </dl>
      {note && <p>{note}</p>}
    </>
  )
}

/** Tells a screen reader the main figures under the cursor. The legends have all of them. */
function Spoken({ spans }: { spans: Span[] }) {
  const cursor = useCursor()
  const span = cursor === undefined ? undefined : spanAt(spans, cursor)
  const figures = span && charts.slice(0, 3).map((c) => `${c.title}: ${c.lines.map((line) => `${line.label} ${valueText(c, line.of(span.sample))}`).join(', ')} ${c.unit}`)
  return <p className="visually-hidden" role="status">{span ? `Until ${timeText(span.to)}. ${figures!.join('. ')}` : cursor !== undefined && 'No sample'}</p>
}

const scalePx = 52 // It is --scale in sessions.css.

function Plot({ chart, spans, view }: Shown & { chart: Chart }) {
  const frame = useRef<HTMLDivElement>(null)
  const columns = useMemo(() => columnsOf(chart, spans), [chart, spans])
  useLayoutEffect(() => {
    const { colour, grid, axis } = looksIn(frame.current!)
    const { levels } = chart
    return draw(frame.current!, {
      padding: [10, 0, 10, 0],
      scales: {
        x: { time: false, range: [view.from, view.to] },
        y: { range: (_, __, max) => [chart.bottom ?? 0, (max ?? 0) > chart.top ? max * 1.05 : chart.top] },
      },
      axes: [
        { size: 0, grid, ticks: { show: false }, splits: () => ticks(view).map((t) => t.at), values: (_, splits) => splits.map(() => '') },
        {
          ...axis, size: scalePx, gap: 6, space: 20,
          splits: levels && (() => [...levels.keys()]), values: (_, splits) => splits.map((value) => valueText(chart, value)),
        },
      ],
      series: [{}, ...chart.lines.map((_, i) => ({ stroke: colour(`--line-${i}`), width: 1.5, dash: dashes[i]!.map((n) => n * devicePixelRatio), points: { show: false } }))],
    }, columns)
  }, [chart, columns, view])
  return <div ref={frame} className="plot" aria-hidden="true" />
}
