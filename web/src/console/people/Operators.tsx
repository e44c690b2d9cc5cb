// The named operators: their roles and invitations.
import { useState, type FormEvent } from 'react'
import { fetchJSON } from '../answer'
import { asText } from '../format'
import { Pending, useGated } from '../gate'
import { fetchWays, roleLabels, roleText, type Role, type RoleName } from '../operator'
import { defaultId, titleOf } from '../projects/answers'
import { useKnown } from '../projects/known'
import { Card, Confirm } from '../projects/parts'
import { useReveal } from '../projects/Secrets'
import { useChange } from '../projects/useChange'
import { Table } from '../tables'
import type { Link, Operator } from './answers'
import { Field, Name, SignIns, textOf } from './parts'

const path = 'v1/operators'
const pathOf = (o: Operator) => `${path}/${encodeURIComponent(o.user)}`

async function load(token: string, signal: AbortSignal) {
  const [{ operators }, ways] = await Promise.all([fetchJSON<{ operators: Operator[] }>(path, token, signal, fetch), fetchWays(signal)])
  return { operators, ways }
}

const roleOf = (form: HTMLFormElement) => ({ role: textOf(form, 'role'), project: textOf(form, 'project') })

export function Operators() {
  const answer = useGated(load, Boolean)
  const { operators, ways } = answer.value ?? {}
  const reveal = useReveal()
  const [editing, setEditing] = useState<Operator>()
  const changing = useChange('Nothing was changed.')
  const remove = (o: Operator) => changing.run(async (send) => {
    await send(pathOf(o), { method: 'DELETE' })
    answer.reload()
  })
  const inviteAgain = (o: Operator) => changing.run(async (send) => {
    reveal({ title: `Invitation for ${asText(o.name)}`, link: (await send<{ invitation: Link }>(path, { method: 'POST', body: { user: o.user, replace: true } })).invitation })
    answer.reload()
  })
  const save = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const body = { ...roleOf(e.currentTarget), was: { role: editing!.role, project: editing!.project } }
    changing.run(async (send) => {
      try {
        await send(pathOf(editing!), { method: 'PUT', body })
      } finally { // After a conflict the list shows the role that somebody else has given.
        setEditing(undefined)
        answer.reload()
      }
    })
  }
  return (
    <>
      <Card title="Operators">
        <Pending answer={answer} waiting="Loading the operators…" />
        {operators && (
          <Table
            label="Operators" empty="The mesh has no named operators." head={['Operator', 'Role', 'Signs in with', 'Actions']}
            rows={operators.map((o) => ({
              key: o.user,
              cells: [
                <Name key="n" of={o} />, `${roleText(o)}${o.project_deleted ? ' (deleted)' : ''}`,
                <WayIn key="s" of={o} />,
                <span key="a" className="row-actions">
                  <button type="button" className="button small" aria-label={`Change role of ${o.name}`} onClick={() => setEditing(o)}>Change role</button>
                  {!o.oidc && <Confirm label="Invite again" name={`Invite again: ${o.name}`} warning="Once the link is used, the earlier passkeys stop working." onConfirm={() => inviteAgain(o)} />}
                  <Confirm label="Remove" name={`Remove ${o.name}`} warning="The person is signed out everywhere, and their open invitations of operators end. API keys that they have made stay valid." onConfirm={() => remove(o)} />
                </span>,
              ],
            }))}
          />
        )}
        {editing && (
          <form key={editing.user} className="edge-form" aria-label={`Role of ${editing.name}`} onSubmit={save}>
            <RoleFields label={`New role of ${asText(editing.name)}`} first={editing} focused />
            <button type="submit" className="button primary" aria-disabled={changing.busy}>Save and sign out their devices</button>
            <button type="button" className="button" onClick={() => setEditing(undefined)}>Cancel</button>
          </form>
        )}
        {changing.problem}
      </Card>
      {ways && <Invite hasProvider={Boolean(ways.oidc)} onInvited={answer.reload} />}
    </>
  )
}

function WayIn({ of }: { of: Operator }) {
  if (of.held) return 'held since a restore: set the role again to confirm'
  return of.oidc ? 'the identity provider' : <SignIns of={of} />
}

function Invite({ hasProvider, onInvited }: { hasProvider: boolean; onInvited(): void }) {
  const reveal = useReveal()
  const [oidc, setOidc] = useState(false)
  const [round, setRound] = useState(0)
  const { run, busy, problem } = useChange('Nobody was invited.')
  const invite = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const body = { name: textOf(e.currentTarget, 'name'), user: textOf(e.currentTarget, 'user'), oidc, ...roleOf(e.currentTarget) }
    run(async (send) => {
      const { invitation } = await send<{ invitation?: Link }>(path, { method: 'POST', body })
      if (invitation) reveal({ title: `Invitation for ${asText(invitation.name)}`, link: invitation })
      setRound(round + 1)
      onInvited()
    })
  }
  return (
    <Card title="Invite an operator">
      <p className="console-hint">An administrator does all that the console does. A project administrator manages one project and its users. Support only reads sessions.</p>
      <form className="edge-form" onSubmit={invite}>
        <Field key={`name ${round}`} label="Name" name="name" required />
        <RoleFields label="Role" first={{ role: 'support' }} />
        {hasProvider && (
          <label className="login-field">
            <span>Signs in with</span>
            <select value={String(oidc)} onChange={(e) => setOidc(e.target.value === 'true')}>
              <option value="false">A passkey</option>
              <option value="true">The identity provider</option>
            </select>
          </label>
        )}
        <Field key={`user ${round}`} label={oidc ? 'ID at the provider' : 'ID (optional)'} name="user" required={oidc} />
        <button type="submit" className="button primary" aria-disabled={busy}>Invite</button>
      </form>
      {problem}
    </Card>
  )
}

function RoleFields({ label, first, focused }: { label: string; first: Role; focused?: boolean }) {
  const { choices } = useKnown()
  const [role, setRole] = useState(first.role)
  const [focus] = useState(() => (field: HTMLSelectElement | null) => void (focused && field?.focus()))
  return (
    <>
      <label className="login-field">
        <span>{label}</span>
        <select ref={focus} name="role" value={role} onChange={(e) => setRole(e.target.value as RoleName)}>
          {Object.entries(roleLabels).map(([name, text]) => <option key={name} value={name}>{text}</option>)}
        </select>
      </label>
      {role !== 'administrator' && (
        <label className="login-field">
          <span>Project</span>
          <select key={role} name="project" defaultValue={first.project ?? (role === 'support' ? '' : defaultId)}>
            {role === 'support' && <option value="">All projects</option>}
            {choices.map((p) => <option key={p.id} value={p.id}>{titleOf(p)}{p.name && ` (${p.id})`}</option>)}
          </select>
        </label>
      )}
    </>
  )
}
