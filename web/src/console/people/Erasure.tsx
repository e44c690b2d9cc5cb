// Erases a user, and shows the receipt.
import { useState } from 'react'
import { FetchError } from '../answer'
import { asText } from '../format'
import { Incomplete } from '../gate'
import { Card, Confirm } from '../projects/parts'
import { useChange } from '../projects/useChange'
import { namedBy, type Account, type Receipt } from './answers'

/** accounts are those that the page lists. */
export function Erasure({ query, accounts, onErased }: { query: string; accounts: Account[]; onErased(): void }) {
  const [typed, setTyped] = useState('')
  const [receipt, setReceipt] = useState<Receipt>()
  const { run, problem } = useChange('The user was not erased.')
  const id = typed.trim()
  const owner = accounts.find((a) => a.user === id)
  const erase = () => run(async (send) => {
    setReceipt(undefined)
    try {
      setReceipt(await send<Receipt>(`v1/users/${encodeURIComponent(id)}${query}`, { method: 'DELETE' }))
    } catch (err) {
      if (!(err instanceof FetchError && err.status === 404)) throw err
      throw new Error(`No such user: nobody in this project has the ID ${asText(id)}. The list shows each ID beside its name`, { cause: err })
    }
    onErased()
  })
  const unreached = receipt?.nodes_not_reached ?? []
  return (
    <Card title="Erase a user">
      <p className="console-hint">This erases the user’s account, profile, call history and sessions at all nodes. It works for any user of the project, with or without an account.</p>
      <div className="edge-form">
        <label className="login-field">
          <span>ID of the user to erase</span>
          <input value={typed} onChange={(e) => setTyped(e.target.value)} autoComplete="off" autoCapitalize="none" spellCheck={false} />
        </label>
        {!['', '.', '..'].includes(id) && (
          <Confirm key={id} label="Erase" warning={`The data of ${owner ? `${asText(owner.name)} (${asText(id)})` : asText(id)} cannot be brought back.`} onConfirm={erase} />
        )}
      </div>
      {namedBy(id, accounts).map((a) => (
        <div key={a.user} className="console-actions">
          <p role="status"><bdi>{asText(a.name)}</bdi> is a name, not an ID.</p>
          <button type="button" className="button small" onClick={() => setTyped(a.user)}>Use the ID <bdi>{asText(a.user)}</bdi></button>
        </div>
      ))}
      {problem}
      <div role="status">
        {unreached.length > 0 && <Incomplete hint={`Not reached: ${unreached.join(', ')}. A node finishes the erasure by itself when it returns.`} />}
        {receipt && <><p className="console-hint">The mesh has answered with this receipt. It lists what could not be erased, if anything.</p><pre className="receipt">{JSON.stringify(receipt, null, 2)}</pre></>}
      </div>
    </Card>
  )
}
