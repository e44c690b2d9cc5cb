// The charts of a session: which figures each has, and their points.
import type { Direction, Sample } from './answers'
import { overlap, type Stretch } from './time'

export interface Line {
  label: string
  /** Returns null if the sample does not know the figure. */
  of(s: Sample): number | null
}

export interface Chart {
  title: string
  unit: string
  /** The axis reaches at least this far, so that harmless noise looks flat. */
  top: number
  bottom?: number
  digits?: number
  /** The names of the values 0, 1, 2 and so on. */
  levels?: string[]
  /** What it means that no sample has a figure. */
  empty?: string
  /** Returns a remark on the samples that the legend shows. */
  note?(samples: Sample[]): string
  lines: Line[]
}

const bothWays = (of: (d: Direction) => number | null): Line[] => [{ label: 'Upload', of: (s) => of(s.up) }, { label: 'Download', of: (s) => of(s.down) }]
const ofVideo = (of: (d: Direction) => number) => (d: Direction) => (d.layer > 0 || d.wanted > 0 ? of(d) : null)
const percentOfSpan = (ms: number, s: Sample) => Math.min(100, (100 * ms) / Math.max(s.span_ms, 1))
const noVideo = 'No video was sent or requested.'
const noPath = 'No media came from another node.'

export const charts: Chart[] = [
  { title: 'Quality', unit: 'MOS', bottom: 1, top: 4.5, digits: 1, lines: [{ label: 'Score', of: (s) => s.mos || null }] },
  { title: 'Loss', unit: '%', top: 5, digits: 1, lines: bothWays((d) => d.loss * 100) },
  { title: 'RTT', unit: 'ms', top: 100, lines: [{ label: 'To the node', of: (s) => s.rtt_ms || null }] },
  { title: 'Jitter', unit: 'ms', top: 30, lines: bothWays((d) => (d.kbps > 0 ? d.jitter_ms : null)) },
  { title: 'Bitrate', unit: 'kbit/s', top: 100, lines: bothWays((d) => d.kbps) },
  {
    title: 'Video layer', unit: '', top: 3, levels: ['none', 'low', 'medium', 'high'], empty: noVideo,
    lines: [...bothWays(ofVideo((d) => d.layer)), { label: 'Requested', of: (s) => ofVideo((d) => d.wanted)(s.down) }],
  },
  { title: 'Frame rate', unit: 'fps', top: 30, empty: noVideo, lines: bothWays(ofVideo((d) => d.fps)) },
  {
    title: 'Freezes', unit: '% of the time', top: 20, empty: noVideo,
    lines: (['up', 'down'] as const).map((way) => ({ label: way === 'up' ? 'Upload' : 'Download', of: (s) => ofVideo((d) => percentOfSpan(d.frozen_ms, s))(s[way]) })),
  },
  { title: 'Inter-region path', unit: 'ms', top: 100, note: pathsText, empty: noPath, lines: [{ label: 'RTT', of: (s) => s.path?.rtt_ms || null }] },
  {
    title: 'Inter-region loss', unit: '%', top: 5, digits: 1, empty: noPath,
    lines: [
      { label: 'Before FEC and NACK', of: (s) => (s.path ? s.path.loss * 100 : null) },
      { label: 'Residual', of: (s) => (s.path ? s.path.unrepaired * 100 : null) },
      { label: 'Time stalled', of: (s) => (s.path ? percentOfSpan(s.path.frozen_ms, s) : null) },
    ],
  },
  { title: 'Node load', unit: '%', top: 100, lines: [{ label: 'CPU', of: (s) => s.node.cpu * 100 }, { label: 'Time stalled', of: (s) => percentOfSpan(s.node.stall_ms, s) }] },
]

/** A sample with the time that it covers. */
export interface Span extends Stretch {
  sample: Sample
}

/** Stored times are rounded, so samples that are closer than this follow each other without a gap. */
const slackMs = 500

/** Returns the spans of samples in the order of time. They do not overlap, although the clocks of two nodes may differ. */
export function spansOf(samples: Sample[]): Span[] {
  const spans: Span[] = []
  for (const sample of samples) {
    const to = Date.parse(sample.at)
    const last = spans.at(-1)?.to ?? -Infinity
    const from = to - sample.span_ms - last < slackMs ? last : to - sample.span_ms
    if (to - from > 1) spans.push({ from, to, sample })
  }
  return spans
}

export const spanAt = (spans: Span[], at: number) => spans.find((s) => s.from <= at && at <= s.to)

/** Returns a chart's columns for uPlot: the times, and the values of each line. A sample is level over its span, and null breaks the lines at a gap. */
export function columnsOf(chart: Chart, spans: Span[]): [number[], ...(number | null)[][]] {
  const points = spans.flatMap(({ from, to, sample }, i): { at: number; sample?: Sample }[] => [
    ...(i > 0 && spans[i - 1]!.to < from ? [{ at: from }] : []), { at: from + 1, sample }, { at: to, sample },
  ])
  return [points.map((p) => p.at), ...chart.lines.map((line) => points.map((p) => (p.sample ? line.of(p.sample) : null)))]
}

export function valueText(chart: Chart, value: number | null): string {
  return value === null ? '–' : (chart.levels?.[value] ?? value.toLocaleString('en', { maximumFractionDigits: chart.digits ?? 0 }))
}

/** Returns the lowest and the highest value of a line within a view. */
export function rangeText(chart: Chart, line: Line, spans: Span[], view: Stretch): string {
  const values = spans.flatMap((s) => (overlap(s, view) ? (line.of(s.sample) ?? []) : []))
  if (values.length === 0) return '–'
  const [low, high] = [Math.min, Math.max].map((pick) => valueText(chart, values.reduce((a, b) => pick(a, b))))
  return low === high ? low! : `${low} to ${high}`
}

/** Names the ways by which media came in some samples. */
function pathsText(samples: Sample[]): string {
  return [...new Set(samples.flatMap(({ path }) => (path ? [`from ${path.from}${path.via ? ` via ${path.via}` : ''}`] : [])))].join(', ')
}
