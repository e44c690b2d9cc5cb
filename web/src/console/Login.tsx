import { readInvitation } from '@meridian/client/passkeys'
import type { SignedIn } from '@meridian/client'
import { useCallback, useEffect, useRef, useState } from 'react'
import { sentence } from '../edges'
import { AlertIcon, Logo } from '../ui/icons'
import { asText } from './format'
import { Problem } from './gate'
import { fetchWays, leaveForProvider, passkeys, reasonOf } from './operator'
import { go } from './route'
import { usePoll } from './usePoll'

/** renews says that the token is that of a passkey. */
type OnToken = (token: string, renews?: boolean) => void

/** Runs one step of signing in at a time, and keeps why it has failed. */
function useStep(onToken: OnToken) {
  const [{ busy, failure }, setState] = useState({ busy: false, failure: '' })
  const run = (step: () => Promise<SignedIn | void>) => {
    if (busy) return
    setState({ busy: true, failure: '' })
    void step()
      .then(async (signedIn) => (signedIn ? onToken((await signedIn.token(false)) ?? '', true) : undefined))
      .then(() => '', reasonOf)
      .then((failure) => setState({ busy: false, failure }))
  }
  return { run, busy, failure }
}

const loadWays = async (signal: AbortSignal) => ({ value: await fetchWays(signal) })

/** Asks for a sign-in. refused is the reason why the last one has ended; empty without an earlier attempt. typed says that it was a typed token. */
export function Login({ refused, typed, onToken }: { refused: string; typed: boolean; onToken: OnToken }) {
  const [token, setToken] = useState('')
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => field.current?.focus(), [refused])
  const { url, oidc } = usePoll(loadWays).value ?? {}
  const here = url && new URL(url).origin === location.origin
  const { run, busy, failure } = useStep(onToken)
  const rejected = typed && refused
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
        {(failure || (!typed && refused)) && <Problem title="You are not signed in.">{sentence(failure || refused)}</Problem>}
        {here && <button type="button" className="button primary" aria-disabled={busy} onClick={() => run(() => passkeys().signIn())}>Sign in with a passkey</button>}
        {here && oidc && <button type="button" className="button" aria-disabled={busy} onClick={() => run(leaveForProvider)}>Sign in at {new URL(oidc.issuer).hostname}</button>}
        {url && !here && <p>Named operators sign in at <a className="console-link" href={url + location.hash}>{new URL(url).host}</a>.</p>}
        <p>{url ? 'Or use' : 'The console shows every call in the mesh, so it needs'} this node’s admin token: <code>http.admin_token</code> in its configuration. A project administrator’s token gives access to that project only.</p>
        {rejected && (
          <div className="problem" role="alert" id="refused">
            <AlertIcon />
            <div><strong>This token was rejected.</strong> {sentence(refused)}</div>
          </div>
        )}
        <label className="login-field">
          <span>Admin token</span>
          <input ref={field} type="password" autoComplete="off" value={token} onChange={(e) => setToken(e.target.value)} aria-invalid={Boolean(rejected)} aria-describedby={rejected ? 'refused' : undefined} />
        </label>
        <button type="submit" className={here ? 'button' : 'button primary'} disabled={!token.trim()}>Open</button>
        <p className="console-hint">It is kept in this tab until you close it.</p>
      </form>
    </main>
  )
}

const purposes = {
  new: 'You are invited to this mesh’s console. Create a passkey, with which you sign in from now on.',
  device: 'Create a passkey to sign in on this device too.',
  recovery: 'Create a new passkey. Your earlier ones are removed, and your other devices are signed out.',
}

/** Uses the invitation in the page's URL. Opening it changes nothing. */
export function Invitation({ onToken }: { onToken: OnToken }) {
  const [code] = useState(() => readInvitation(location.href)?.code ?? '')
  const { value } = usePoll(useCallback(async () => ({
    value: await passkeys().invitation(code).then((opened) => ({ opened, problem: '' }), (err: unknown) => ({ opened: undefined, problem: reasonOf(err) })),
  }), [code]))
  const { run, busy, failure } = useStep((token) => {
    onToken(token, true)
    location.replace('#') // The used code leaves the history.
  })
  const opened = value?.opened
  const { url } = usePoll(loadWays).value ?? {}
  const elsewhere = url && new URL(url).origin !== location.origin ? url : undefined
  return (
    <main className="ended">
      <div className="ended-card login">
        <Logo size={44} />
        <h1>{opened ? <>Welcome, <bdi>{asText(opened.name)}</bdi></> : 'Mesh console'}</h1>
        {!value && <p role="status">Opening the invitation…</p>}
        {value?.problem && <Problem title="The invitation cannot be used.">{sentence(value.problem)}</Problem>}
        {opened && <p>{purposes[opened.kind]}</p>}
        {failure && <Problem title="No passkey was added.">{sentence(failure)}</Problem>}
        {opened && elsewhere && <p>Passkeys work only at <a className="console-link" href={elsewhere + location.hash}>{new URL(elsewhere).host}</a>.</p>}
        {opened && !elsewhere && <button type="button" className="button primary" aria-disabled={busy} onClick={() => run(() => passkeys().register(code))}>Create a passkey</button>}
        {(value?.problem || failure) && <button type="button" className="button" onClick={() => go({})}>Go to the console</button>}
      </div>
    </main>
  )
}
