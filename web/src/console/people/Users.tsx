// The users of a project: invitations, accounts and erasure.
import { useCallback, useState, type FormEvent } from 'react'
import { fetchJSON } from '../answer'
import { asText } from '../format'
import { ProjectChoice } from '../Frame'
import { Pending, useGated } from '../gate'
import { defaultId } from '../projects/answers'
import { useKnown } from '../projects/known'
import { Card, Confirm } from '../projects/parts'
import { useReveal } from '../projects/Secrets'
import { useChange } from '../projects/useChange'
import { Table } from '../tables'
import type { Account, Link } from './answers'
import { Erasure } from './Erasure'
import { Field, Name, SignIns, textOf } from './parts'

export function Users({ project: chosen }: { project?: string }) {
  const project = useKnown().own ?? chosen ?? defaultId
  const query = `?project=${encodeURIComponent(project)}`
  const [pages, setPages] = useState([''])
  const after = pages.at(-1)!
  const answer = useGated(useCallback((token: string, signal: AbortSignal) => (
    fetchJSON<{ accounts: Account[]; next?: string }>(`v1/accounts${query}&after=${after}`, token, signal, fetch)
  ), [query, after]), Boolean)
  const reveal = useReveal()
  const inviting = useChange('Nobody was invited.')
  const changing = useChange('Nothing was changed.')
  const invite = (by: typeof inviting, body: object, form?: HTMLFormElement) => by.run(async (send) => {
    const link = await send<Link>(`v1/invitations${query}`, { method: 'POST', body })
    form?.reset()
    reveal({ title: `Invitation for ${asText(link.name)}`, link })
    answer.reload()
  })
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    invite(inviting, { name: textOf(e.currentTarget, 'name'), user: textOf(e.currentTarget, 'user') }, e.currentTarget)
  }
  const remove = (a: Account) => changing.run(async (send) => {
    await send(`v1/accounts/${encodeURIComponent(a.user)}${query}`, { method: 'DELETE' })
    answer.reload()
  })
  const { accounts, next } = answer.value ?? {}
  return (
    <>
      <ProjectChoice project={chosen} then={{ users: '' }} />
      <Card title="Invite a user">
        <form className="edge-form" onSubmit={submit}>
          <Field label="Name" name="name" required />
          <Field label="ID (optional)" name="user" />
          <button type="submit" className="button primary" aria-disabled={inviting.busy}>Invite</button>
        </form>
        {inviting.problem}
      </Card>
      <Card title="Accounts">
        <Pending answer={answer} waiting="Loading the accounts…" />
        {accounts && (
          <Table
            label="Accounts" empty="Nobody is invited. Users of a backend or of an identity provider have no account here." head={['User', 'Signs in with', 'Actions']}
            rows={accounts.toSorted((a, b) => a.name.localeCompare(b.name)).map((a) => ({
              key: a.user,
              cells: [
                <Name key="n" of={a} />, <SignIns key="s" of={a} />,
                <span key="a" className="row-actions">
                  <Confirm label="Invite again" name={`Invite again: ${a.name}`} warning="Once the link is used, the earlier passkeys stop working." onConfirm={() => invite(changing, { user: a.user, replace: true })} />
                  <Confirm label="Remove" name={`Remove ${a.name}`} warning="The person is signed out everywhere. Their calls and contacts stay." onConfirm={() => remove(a)} />
                </span>,
              ],
            }))}
          />
        )}
        {(after || next) && (
          <div className="console-actions">
            {after && <button type="button" className="button small" onClick={() => setPages(pages.slice(0, -1))}>Previous page</button>}
            {next && answer.current && <button type="button" className="button small" onClick={() => setPages([...pages, next])}>Next page</button>}
          </div>
        )}
        {changing.problem}
      </Card>
      <Erasure query={query} accounts={accounts ?? []} onErased={answer.reload} />
    </>
  )
}
