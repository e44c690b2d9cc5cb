// Suspends, resumes and deletes a project.
import { useState, type FormEvent } from 'react'
import { pathOf, type Project } from './answers'
import { Card, Confirm } from './parts'
import { useChange } from './useChange'

export function Lifecycle({ project: { id, state }, onChanged }: { project: Project; onChanged(project: Project): void }) {
  const [typed, setTyped] = useState('')
  const changing = useChange('The state was not changed.')
  const deleting = useChange('The project was not deleted.')
  const become = (state: Project['state']) => changing.run(async (send) => onChanged((await send<{ project: Project }>(pathOf(id), { method: 'PATCH', body: { state } })).project))
  const remove = (e: FormEvent) => {
    e.preventDefault()
    deleting.run(async (send) => {
      onChanged((await send<{ project: Project }>(pathOf(id), { method: 'DELETE' })).project)
      document.getElementById('project-title')?.focus()
    })
  }
  return (
    <Card title="Suspend or delete">
      <p className="console-hint" role="status">{state === 'suspended' ? 'The project is suspended.' : 'A suspended project keeps its data, and can be resumed.'}</p>
      <div className="console-actions">
        {state === 'suspended'
          ? <button type="button" className="button small" onClick={() => become('active')}>Resume</button>
          : <Confirm label="Suspend" warning="The project’s participants are disconnected, and its requests are refused." onConfirm={() => become('suspended')} />}
      </div>
      {changing.problem}
      <form className="edge-form" onSubmit={remove}>
        <label className="login-field">
          <span>To delete the project, type its ID: {id}</span>
          <input value={typed} onChange={(e) => setTyped(e.target.value)} aria-describedby="delete-hint" autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        <button type="submit" className="button danger" disabled={typed !== id} aria-disabled={deleting.busy || undefined}>Delete permanently</button>
      </form>
      <p id="delete-hint" className="console-hint">This deletes its keys, users, calls, recordings and sessions, and cannot be undone. Its usage stays.</p>
      {deleting.problem}
    </Card>
  )
}
