// The views of projects: the operator's list, and the page of one.
import { useCallback, type FormEvent } from 'react'
import { fetchJSON } from '../answer'
import { Incomplete, Pending, useGated } from '../gate'
import { missingText } from '../people/answers'
import { go, hashOf, type Route } from '../route'
import { Table } from '../tables'
import type { Polled } from '../usePoll'
import { allId, pathOf, titleOf, type Created, type Detail, type Project } from './answers'
import { useKnown } from './known'
import { loadCells, loadLabels, useJoins } from './load'
import { Card, State } from './parts'
import { ProjectPage } from './ProjectPage'
import { useReveal } from './Secrets'
import { Usage } from './Usage'
import { patienceMs, useChange } from './useChange'
import '../../styles/projects.css'

export default function Projects({ route, list }: { route: Route; list: Polled<unknown> }) {
  const { projects, own } = useKnown()
  const id = own ?? route.projects
  if (id) return <ProjectPage key={id} id={id} route={route} />
  return (
    <>
      <Card title="Projects">
        <Pending answer={{ ...list, current: projects.length > 0 }} waiting="Loading the projects…" />
        {projects.length > 0 && <ProjectTable projects={projects} />}
      </Card>
      {projects.length > 0 && <><Create /><Usage id={allId} route={route} /></>}
    </>
  )
}

// Each project's use is a request to every node, so a long list is loaded in batches, and only once.
const atOnce = 4
const isShort = (use: Map<string, unknown>) => use.size <= 20

function ProjectTable({ projects }: { projects: Project[] }) {
  const ids = projects.map((p) => p.id).join()
  const use = useGated(useCallback(async (token: string, signal: AbortSignal) => {
    const found = new Map<string, Detail>()
    for (const left = ids.split(','); left.length > 0;) {
      await Promise.all(left.splice(0, atOnce).map(async (id) => found.set(id, await fetchJSON<Detail>(pathOf(id), token, signal, fetch, patienceMs))))
    }
    return found
  }, [ids]), isShort)
  const joinsOf = useJoins(allId)
  const missing = new Map([...(use.value?.values() ?? [])].flatMap((d) => d.missing ?? []).map((m) => [m.node, m]))
  return (
    <>
      {missing.size > 0 && <Incomplete hint={missingText([...missing.values()])} />}
      <Table
        label="Projects" empty="" head={['Project', 'ID', 'State', ...loadLabels]}
        rows={projects.map((p) => ({
          key: p.id,
          cells: [
            <a key="p" className="console-link" href={hashOf({ projects: p.id })}><bdi>{titleOf(p)}</bdi></a>,
            p.id, <State key="s" project={p} />, ...loadCells({ project: p, now: use.value?.get(p.id)?.now }, joinsOf(p.id)),
          ],
        }))}
      />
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
