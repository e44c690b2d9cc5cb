// The views of sessions: the search with the overview, and a meeting on its time axis.
import type { Route } from '../route'
import { Meeting } from './Meeting'
import { Results, SearchForm } from './Search'
import { Trends } from './Trends'
import { OfProject } from './useAnswer'
import '../../styles/sessions.css'

export default function Sessions({ route }: { route: Route }) {
  const { project, sessions, near, day, meeting, at, from, to } = route
  return (
    <OfProject key={project} value={project}>
      {meeting ? <Meeting key={JSON.stringify([meeting, at, from, to])} route={route} /> : (
        <>
          <SearchForm route={route} />
          {!sessions && !near && !day ? <Trends route={route} /> : <Results key={JSON.stringify([sessions, near, day])} route={route} />}
        </>
      )}
    </OfProject>
  )
}
