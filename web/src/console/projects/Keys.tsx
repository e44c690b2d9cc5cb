// A project's API keys, and the token of its administrator.
import { useRef, type FormEvent } from 'react'
import { asText, timeText } from '../format'
import { Incomplete, useAccess } from '../gate'
import { missingText } from '../people/answers'
import { Table } from '../tables'
import { pathOf, type Activity, type Key, type Project } from './answers'
import { useKnown } from './known'
import { Card, Confirm, dayText } from './parts'
import { useReveal } from './Secrets'
import { useChange } from './useChange'

interface Props {
  project: Project
  onChanged(): void
}

export function Keys({ project: { id, keys }, readOnly, activity, onChanged }: Props & { readOnly: boolean; activity?: Activity }) {
  const lastUse = (key: Key) => {
    const at = activity?.keys_used[key.id]
    return at ? timeText(at) : activity && !activity.missing ? 'No use seen' : '–'
  }
  const reveal = useReveal()
  const name = useRef<HTMLInputElement>(null)
  const adding = useChange('No key was added.')
  const withdrawing = useChange('The key was not revoked.')
  const add = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = e.currentTarget
    adding.run(async (send) => {
      const { key } = await send<{ key: Key }>(pathOf(id, 'keys'), { method: 'POST', body: { name: name.current!.value.trim() } })
      form.reset()
      reveal({ title: 'The key is ready', key })
      onChanged()
    })
  }
  const withdraw = (key: Key) => withdrawing.run(async (send) => {
    await send(pathOf(id, 'keys', key.id), { method: 'DELETE' })
    name.current?.focus() // The key's row goes, and with it the button that has the focus.
    onChanged()
  })
  return (
    <Card title="API keys">
      {activity?.missing && <Incomplete hint={`A key may have been used later than this list says. ${missingText(activity.missing)}`} />}
      <Table
        label="API keys" empty="The project has no key." head={['Key', 'Name', 'Created', 'Last used', 'Action']}
        rows={keys.map((k) => ({
          key: k.id,
          cells: [
            k.id, <bdi key="n">{k.name ? asText(k.name) : '–'}</bdi>, dayText(k.created), lastUse(k),
            k.configured ? 'In the configuration files' : readOnly ? '–' : <Confirm key="w" label="Revoke" name={`Revoke ${k.id}`} warning="Tokens that this key has signed stop working." onConfirm={() => withdraw(k)} />,
          ],
        }))}
      />
      {withdrawing.problem}
      {!readOnly && (
        <form className="edge-form" onSubmit={add}>
          <label className="login-field">
            <span>Name of a new key (optional)</span>
            <input ref={name} autoComplete="off" />
          </label>
          <button type="submit" className="button" aria-disabled={adding.busy}>Add a key</button>
        </form>
      )}
      {adding.problem}
    </Card>
  )
}

export function AdminToken({ project, onChanged }: Props) {
  const access = useAccess()
  const known = useKnown()
  const own = known.own && !known.me // This tab has the token that is replaced.
  const reveal = useReveal()
  const { run, problem } = useChange('No token was created.')
  const make = () => run(async (send) => {
    const body = project.admin_token ? undefined : { version: project.version } // Somebody else may have created one meanwhile.
    const { admin_token: token } = await send<{ admin_token: string }>(pathOf(project.id, 'admin-token'), { method: 'POST', body })
    reveal({ title: 'The token is ready', token })
    if (own) access.replace(token)
    else onChanged()
  })
  return (
    <Card title="Administrator’s token">
      <p className="console-hint">It gives console access to this project only: its rooms, sessions, keys and usage.{!project.admin_token && ' The project has none.'}</p>
      <div className="console-actions">
        {project.admin_token
          ? <Confirm label="Rotate the token" warning={`The current token stops working.${own ? ' This tab switches to the new one.' : ''}`} onConfirm={make} />
          : <button type="button" className="button small" onClick={make}>Create a token</button>}
      </div>
      {problem}
    </Card>
  )
}
