import { useEffect, useRef, useState } from 'react'
import { sentence } from '../edges'
import { AlertIcon, Logo } from '../ui/icons'

/** Asks for the admin token. refused is the reason why the last one was rejected; empty without an earlier attempt. */
export function Login({ refused, onToken }: { refused: string; onToken(token: string): void }) {
  const [token, setToken] = useState('')
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => field.current?.focus(), [refused])
  return (
    <main className="ended">
      <form
        className="ended-card login"
        onSubmit={(e) => {
          e.preventDefault()
          if (token.trim()) onToken(token.trim())
        }}
      >
        <Logo size={44} />
        <h1>Mesh console</h1>
        <p>The console shows every call in the mesh, so it needs this node’s admin token: <code>http.admin_token</code> in its configuration. A project administrator’s token gives access to that project only.</p>
        {refused && (
          <div className="problem" role="alert" id="refused">
            <AlertIcon />
            <div><strong>This token was rejected.</strong> {sentence(refused)}</div>
          </div>
        )}
        <label className="login-field">
          <span>Admin token</span>
          <input ref={field} type="password" autoComplete="off" value={token} onChange={(e) => setToken(e.target.value)} aria-invalid={Boolean(refused)} aria-describedby={refused ? 'refused' : undefined} />
        </label>
        <button type="submit" className="button primary" disabled={!token.trim()}>Open</button>
        <p className="console-hint">It is kept in this tab until you close it.</p>
      </form>
    </main>
  )
}
