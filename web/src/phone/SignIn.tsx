import { type AppInfo, hasPasskeys } from '@meridian/client'
import { type FormEvent, useEffect, useState } from 'react'
import { regionLabel } from '../edges'
import { useOpenTokens } from '../guests'
import { t } from '../i18n'
import { Avatar } from '../ui/Avatar'
import { InfoIcon, KeyIcon, Logo } from '../ui/icons'
import type { Account } from './accounts'
import { messageOf } from './describe'
import { pageForPasskeys, passkeyProblem, signInWithPasskey } from './passkeys'
import { appInfo, signInAsDemo, signInAtProvider, signInWithToken } from './signin'

export function SignIn({ notice, onAccount }: { notice?: string; onAccount(account: Account): void }) {
  const [info, setInfo] = useState<AppInfo>()
  const [problem, setProblem] = useState(notice)
  const [busy, setBusy] = useState(false)
  const openTokens = useOpenTokens()
  useEffect(() => {
    document.title = `${t('Sign in')} · Meridian`
    appInfo().then(setInfo, (err: unknown) => setProblem(messageOf(err)))
  }, [])

  const attempt = (how: Promise<Account | void>, explain = messageOf) => {
    setBusy(true)
    how.then((account) => account && onAccount(account), (err: unknown) => setProblem(explain(err))).finally(() => setBusy(false))
  }
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    attempt(signInWithToken(String(new FormData(e.currentTarget).get('token')).trim()))
  }
  const elsewhere = info && pageForPasskeys(info)
  return (
    <main className="ended">
      <div className="ended-card sign-in">
        <Logo size={52} />
        <h1>{t('Sign in to Meridian')}</h1>
        <p>{t('Call people by name, on all their devices.')}</p>
        {problem && <p className="note" role="alert"><InfoIcon size={18} />{problem}</p>}
        {info?.passkeys && (
          elsewhere ? <a className="button primary" href={elsewhere}><KeyIcon size={20} />{t('Sign in with a passkey at {host}', { host: new URL(elsewhere).host })}</a>
          : hasPasskeys() ? <button type="button" className="button primary" data-testid="passkey" disabled={busy} onClick={() => attempt(signInWithPasskey(), passkeyProblem)}><KeyIcon size={20} />{t('Sign in with a passkey')}</button>
          : <p className="note"><InfoIcon size={18} />{t('This browser has no passkeys. Open the link in a current browser, and not inside another app.')}</p>
        )}
        {info?.passkeys && <p className="panel-hint">{t('No passkey here yet? Open your invitation, or choose “Add a device” in the settings of your other device.')}</p>}
        {info?.oidc && <button type="button" className="button primary" disabled={busy} onClick={() => attempt(signInAtProvider())}>{t('Continue with {provider}', { provider: new URL(info.oidc.issuer).hostname })}</button>}
        {info?.demo_users && (
          <ul className="rows" aria-label={t('Made-up accounts')}>
            {info.demo_users.map((u) => (
              <li key={u.id}>
                <button type="button" className="row" disabled={busy} onClick={() => attempt(signInAsDemo(u.id, u.region))}>
                  <Avatar id={u.id} name={u.name} />
                  <span className="row-text"><strong><bdi>{u.name}</bdi></strong><small>{t('Made up')}{u.region && ` · ${regionLabel(u.region)}`}</small></span>
                </button>
              </li>
            ))}
          </ul>
        )}
        {info && (
          <details open={!info.oidc && !info.demo_users && !info.passkeys}>
            <summary>{t('Use a token')}</summary>
            <form className="inline-form" onSubmit={submit}>
              <label className="field"><span>{t('Your token, from your application or operator')}</span><input name="token" type="password" autoComplete="off" required /></label>
              <button type="submit" className="button" disabled={busy}>{t('Sign in')}</button>
            </form>
          </details>
        )}
        {openTokens && <a className="link-button" href="?guest">{t('Meet as a guest instead')}</a>}
      </div>
    </main>
  )
}
