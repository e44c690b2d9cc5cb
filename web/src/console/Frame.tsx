import type { ReactNode } from 'react'
import { Logo } from '../ui/icons'
import { asText } from './format'
import { useAccess } from './gate'
import { defaultId, titleOf } from './projects/answers'
import { useKnown, viewsOf } from './projects/known'
import { go, hashOf, type Route, type View } from './route'

/** The header around a view. live says whether the node answers, in a view that follows it. */
export function Frame({ view, route: { project }, live, children }: { view: View; route: Route; live?: boolean; children?: ReactNode }) {
  const access = useAccess()
  const known = useKnown()
  const { own, me } = known
  const all: Record<View, [string, Route]> = {
    mesh: ['Mesh', { project }],
    sessions: ['Sessions', { project, sessions: '' }],
    projects: own ? ['Project', {}] : ['Projects', { projects: '' }],
    users: ['Users', { project, users: '' }],
    operators: ['Operators', { operators: '' }],
    audit: ['Audit log', { audit: '' }],
    account: [asText(me?.name ?? ''), { account: '' }],
  }
  const tabs = viewsOf(known).map((name) => [name, ...all[name]] as const)
  return (
    <div className="console">
      <header className="console-head" data-crowded={tabs.length > 3 || Boolean(me)}>
        <Logo size={30} />
        <h1>{own ? 'Project console' : 'Mesh console'}</h1>
        <nav className="console-tabs" aria-label="Views">
          {tabs.map(([name, label, route]) => <a key={name} href={hashOf(route)} aria-current={view === name ? 'page' : undefined}><bdi>{label}</bdi></a>)}
        </nav>
        {live !== undefined && <p className="console-live" data-live={live}><span>{live ? 'Live' : 'Offline'}</span></p>}
        {access.token && <button type="button" className="button small" onClick={access.lock}>{me ? 'Sign out' : 'Lock'}</button>}
      </header>
      <main className="console-main">
        {view === 'sessions' && <ProjectChoice project={project} then={{ sessions: '', alone: '1' }} />}
        {children}
      </main>
    </div>
  )
}

/** Lets the operator choose among the projects, if there are several. then is the view that shows the chosen one. */
export function ProjectChoice({ project = defaultId, then }: { project?: string; then: Route }) {
  const { choices: projects, own } = useKnown()
  const unlisted = !projects.some((p) => p.id === project)
  if (own || (projects.length < 2 && project === defaultId)) return null
  return (
    <label className="console-choice">
      <span>Project</span>
      <select value={project} onChange={({ target: { value } }) => go({ ...then, project: value === defaultId ? undefined : value })}>
        {projects.map((p) => <option key={p.id} value={p.id}>{titleOf(p)}{p.name && ` (${p.id})`}</option>)}
        {unlisted && <option value={project}>{titleOf({ id: project })}</option>}
      </select>
    </label>
  )
}
