// What a project uses against its limits, and how its joins fared in the last 24 hours.
import { useCallback } from 'react'
import { useGated } from '../gate'
import { asker, type Figures, type Overview } from '../sessions/answers'
import { failureFigures } from '../sessions/words'
import { allId, defaultId, type Detail } from './answers'

const gauges = [['participants', 'Participants'], ['rooms', 'Open rooms'], ['recordings', 'Running recordings'], ['mbit', 'Mbit/s']] as const
const joinFigures = failureFigures.slice(0, 2)

const figure = (n: number) => n.toLocaleString('en', { maximumFractionDigits: 1 })

export const loadLabels = [...gauges.map(([, label]) => label), 'Requests per second', ...joinFigures.map(([label]) => `${label}, 24 h`)]

/** Returns a cell for each of loadLabels. What is unknown is a dash. */
export function loadCells({ project: { limits }, now }: Detail, joins?: Figures) {
  return [
    ...gauges.map(([key]) => {
      const [used, limit] = [now?.[key], limits[key]]
      return (
        <span key={key} className="project-now">
          {used === undefined ? '–' : figure(used)} <small>{limit ? `of ${limit.toLocaleString('en')}` : 'no limit'}</small>
          {limit && used !== undefined ? <meter min={0} max={limit} high={0.9 * limit} optimum={0} value={used} aria-hidden="true" /> : null}
        </span>
      )
    }),
    <small key="requests">{limits.requests ? `up to ${figure(limits.requests)}` : 'no limit'}</small>,
    ...joinFigures.map(([, text]) => (joins ? text(joins) : '–')),
  ]
}

/** Loads the overview of one project or of allId, and returns a look-up of a project's figures. Without stored sessions they are unknown, not 0. */
export function useJoins(scope: string): (id: string) => Figures | undefined {
  const { value } = useGated(useCallback((token: string, signal: AbortSignal) => asker(token, signal, fetch, scope)<Overview>('/overview', {}), [scope]))
  const rows = value && (value.projects ?? [{ ...value.total, name: scope === allId ? defaultId : scope }])
  return (id) => rows?.find((r) => r.name === id && r.now.sessions > 0)?.now
}
