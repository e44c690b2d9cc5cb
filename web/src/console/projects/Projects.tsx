// The views of projects: the operator's list, and the page of one.
import type { FormEvent } from 'react'
import { Pending } from '../gate'
import { go, hashOf, type Route } from '../route'
import { Table } from '../tables'
import type { Polled } from '../usePoll'
import { allId, titleOf, type Created } from './answers'
import { entryOf, limitGroups } from './fields'
import { useKnown } from './known'
import { Card, State } from './parts'
import { ProjectPage } from './ProjectPage'
import { useReveal } from './Secrets'
import { Usage } from './Usage'
import { useChange } from './useChange'
import '../../styles/projects.css'

export default function Projects({ route, list }: { route: Route; list: Polled<unknown> }) {
  const { projects, own } = useKnown()
  const id = own ?? route.projects
  if (id) return <ProjectPage key={id} id={id} route={route} />
  const limits = limitGroups.flatMap((g) => g.fields)
  return (
    <>
      <Card title="Projects">
        <Pending answer={{ ...list, current: projects.length > 0 }} waiting="Reading the projects…" />
        <p className="console-hint">The figures are limits. Open a project to see what it uses.</p>
        <Table
          label="Projects" empty="" head={['Project', 'ID', 'State', ...limits.map((f) => f.label)]}
          rows={projects.map((p) => ({
            key: p.id,
            cells: [
              <a key="p" className="console-link" href={hashOf({ projects: p.id })}><bdi>{titleOf(p)}</bdi></a>,
              p.id, <State key="s" project={p} />, ...limits.map((f) => String(entryOf(p, f)) || 'No limit'),
            ],
          }))}
        />
      </Card>
      {projects.length > 0 && <><Create /><Usage id={allId} route={route} /></>}
    </>
  )
}

function Create() {
  const { reload } = useKnown()
  const reveal = useReveal()
  const { run, busy, problem } = useChange('The project was not created.')
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = new FormData(e.currentTarget)
    const field = (name: string) => String(form.get(name)).trim()
    run(async (send) => {
      const { project, key, admin_token } = await send<Created>('v1/projects', { method: 'POST', body: { id: field('project'), name: field('title') } })
      reveal({ title: `The project ${project.id} is ready`, key, token: admin_token })
      reload()
      go({ projects: project.id })
    })
  }
  return (
    <Card title="New project">
      <form className="edge-form" onSubmit={submit}>
        <label className="login-field">
          <span>ID</span>
          <input name="project" required placeholder="shop" aria-describedby="id-hint" autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        <label className="login-field">
          <span>Name (optional)</span>
          <input name="title" autoComplete="off" />
        </label>
        <button type="submit" className="button primary" aria-disabled={busy}>Create</button>
      </form>
      <p id="id-hint" className="console-hint">An ID has up to 40 lower-case letters, digits and hyphens. It cannot be changed, and is never used again.</p>
      {problem}
    </Card>
  )
}
