// The time axis that lanes and charts share, with its cursor and zoom. Each of them lies in a Track, so that all answer to a pointer alike.
import { createContext, useContext, useRef, useState, type PointerEvent, type ReactNode } from 'react'
import type { Band } from './lanes'
import { distance, middleOf, minuteText, overlap, second, shareOf, ticks, timeText, viewAround, type Stretch } from './time'

interface Scrub {
  view: Stretch
  near?: number
  cursor?: number
  /** The moment at which a drag began. */
  anchor?: number
  point(cursor?: number, anchor?: number): void
  zoom(middle: number, length: number): void
}

const Scrubbing = createContext<Scrub | undefined>(undefined)

/** Returns the moment under the cursor, if there is one. */
export const useCursor = () => useContext(Scrubbing)!.cursor

const css = (share: number) => `${share * 100}%`

/** Returns the style that puts an element at a moment, or over a stretch. */
export function place(view: Stretch, from: number, to?: number) {
  return { left: css(shareOf(from, view)), width: to === undefined ? undefined : css(shareOf(to, view) - shareOf(from, view)) }
}

/** near is the time that the operator asks about. */
export function Axis({ whole, view, near, onView, children }: { whole: Stretch; view: Stretch; near?: number; onView(view: Stretch): void; children: ReactNode }) {
  const [pointed, setPointed] = useState<{ cursor?: number; anchor?: number }>({})
  const inView = (at?: number) => (at !== undefined && distance(view, at) === 0 ? at : undefined)
  const cursor = inView(pointed.cursor)
  const length = view.to - view.from
  const middle = middleOf(view)
  const point: Scrub['point'] = (cursor, anchor) => setPointed({ cursor, anchor })
  const zoom: Scrub['zoom'] = (middle, length) => onView(viewAround(middle, length, whole))
  const [atStart, atEnd] = [view.from <= whole.from, view.to >= whole.to]
  // A button that is disabled would lose the focus, so these only say that they are.
  const tool = (label: string, sign: string, idle: boolean, act: () => void) => (
    <button type="button" className="button small" aria-label={label} title={label} aria-disabled={idle} onClick={() => idle || act()}>{sign}</button>
  )
  return (
    <Scrubbing value={{ view, near: inView(near), cursor, anchor: pointed.anchor, point, zoom }}>
      <section className="console-card axis" aria-label="Time axis">
        <div className="axis-head axis-row">
          <div className="axis-tools" role="group" aria-label="Zoom">
            {tool('Earlier', '‹', atStart, () => zoom(middle - length / 2, length))}
            {tool('Zoom in', '+', length <= 10 * second, () => zoom(cursor ?? inView(near) ?? middle, length / 2))}
            {tool('Zoom out', '−', atStart && atEnd, () => zoom(middle, length * 2))}
            {tool('Later', '›', atEnd, () => zoom(middle + length / 2, length))}
            {tool('All: the whole meeting', 'All', atStart && atEnd, () => onView(whole))}
          </div>
          <Track>
            <input
              className="axis-slider" type="range" aria-label="Cursor" min={0} max={Math.floor(length / second)} aria-valuetext={timeText(cursor ?? view.from)}
              value={Math.round(((cursor ?? view.from) - view.from) / second)} onChange={(e) => point(view.from + e.target.valueAsNumber * second)}
            />
            <div className="axis-ruler" aria-hidden="true">
              {ticks(view).map(({ at, label }) => <span key={at} style={place(view, at)}>{Math.abs(shareOf(at, view) - 0.5) < 0.47 && label}</span>)}
              {inView(near) !== undefined && <Flag kind="near" share={shareOf(near!, view)}>asked: {minuteText(near!)}</Flag>}
              {cursor !== undefined && <Flag kind="cursor" share={shareOf(cursor, view)}>{timeText(cursor)}</Flag>}
            </div>
          </Track>
        </div>
        {children}
      </section>
    </Scrubbing>
  )
}

/** A label that slides along its own width, so that it stays within the axis. */
function Flag({ kind, share, children }: { kind: string; share: number; children: ReactNode }) {
  return <b data-kind={kind} style={{ left: css(share), translate: css(-share) }}>{children}</b>
}

const shortestDragPx = 8

/** The part of a row that spans the view. A pointer moves the cursor, a drag zooms, and a click calls onPick. A finger only moves the cursor. */
export function Track({ onPick, children }: { onPick?(at: number): void; children?: ReactNode }) {
  const { view, near, cursor, anchor, point, zoom } = useContext(Scrubbing)!
  const downX = useRef<number>(undefined)
  const momentOf = (e: PointerEvent) => {
    const box = e.currentTarget.getBoundingClientRect()
    return Math.round(view.from + Math.min(Math.max((e.clientX - box.left) / box.width, 0), 1) * (view.to - view.from))
  }
  const down = (e: PointerEvent) => {
    if (e.button !== 0) return
    downX.current = e.clientX
    e.currentTarget.setPointerCapture(e.pointerId)
    point(momentOf(e), e.pointerType === 'touch' ? undefined : momentOf(e))
  }
  const up = (e: PointerEvent) => {
    if (downX.current === undefined) return
    const at = momentOf(e)
    if (Math.abs(e.clientX - downX.current) < shortestDragPx) onPick?.(at)
    else if (anchor !== undefined) zoom((anchor + at) / 2, Math.abs(at - anchor))
    downX.current = undefined
    point(at)
  }
  return (
    <div
      className="track" data-picks={Boolean(onPick)} onPointerDown={down} onPointerUp={up} onPointerMove={(e) => point(momentOf(e), anchor)}
      onPointerCancel={() => point()} onPointerLeave={(e) => e.pointerType === 'touch' || point()}
    >
      {children}
      {near !== undefined && <i className="track-near" style={place(view, near)} />}
      {cursor !== undefined && anchor !== undefined && <i className="track-drag" style={place(view, Math.min(anchor, cursor), Math.max(anchor, cursor))} />}
      {cursor !== undefined && <i className="track-cursor" style={place(view, cursor)} />}
    </div>
  )
}

export function Bands({ bands, view }: { bands: Band[]; view: Stretch }) {
  return bands.filter((b) => overlap(b, view)).map((b, i) => <i key={i} className="band" data-kind={b.kind} style={place(view, b.from, b.to)} title={b.text} />)
}
