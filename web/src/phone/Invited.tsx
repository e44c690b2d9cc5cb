// The screen of an invitation's link. Only the person's tap uses the invitation up.
import { ApiError, hasPasskeys, type OpenedInvitation } from '@meridian/client'
import { useCallback, useEffect, useState } from 'react'
import { t } from '../i18n'
import { AlertIcon, InfoIcon, KeyIcon, Logo } from '../ui/icons'
import { copyLink } from '../ui/share'
import { type Account, findAccount, findMember } from './accounts'
import { messageOf } from './describe'
import { home } from './line'
import { acceptInvitation, forgetInvitation, invitationLink, pageForPasskeys, passkeyProblem, passkeys, signInWithPasskey } from './passkeys'
import { appInfo } from './signin'

interface Props {
  code: string
  /** The user whom the tab's URL names. */
  app?: string
  onAccount(account: Account): void
  /** The person goes on without the invitation. */
  onLeave(): void
}

type Found = { invitation: OpenedInvitation; elsewhere?: string } | { error: unknown }

const isGone = (err: unknown): err is ApiError => err instanceof ApiError && (err.code === 'no_invitation' || err.code === 'expired')

export function Invited({ code, app, onAccount, onLeave }: Props) {
  const [found, setFound] = useState<Found>()
  const [problem, setProblem] = useState<string>()
  const [busy, setBusy] = useState(false)
  const [copied, setCopied] = useState(false)
  const [[signedIn, member]] = useState(() => [findAccount(app), findMember()])
  const look = useCallback(() => {
    Promise.all([passkeys().invitation(code), appInfo()]).then(([invitation, info]) => setFound({ invitation, elsewhere: pageForPasskeys(info) }), (error: unknown) => setFound({ error }))
  }, [code])
  useEffect(() => {
    document.title = `${t('Invitation')} · Meridian`
    look()
  }, [look])
  useEffect(() => {
    if (found && 'error' in found && isGone(found.error)) forgetInvitation() // It is shown once.
  }, [found])
  if (!found) return <main className="splash" aria-busy="true" />

  const attempt = (how: Promise<Account>) => {
    setBusy(true)
    setProblem(undefined)
    how.then(onAccount, (error: unknown) => (isGone(error) ? setFound({ error }) : setProblem(passkeyProblem(error)))).finally(() => setBusy(false))
  }
  const card = (title: string, text: string, actions: React.ReactNode) => (
    <main className="ended">
      <div className="ended-card sign-in" data-testid="invitation">
        <Logo size={52} />
        <h1>{title}</h1>
        <p>{text}</p>
        {problem && <p className="note" role="alert"><InfoIcon size={18} />{problem}</p>}
        {actions}
        <button type="button" className={signedIn ? 'button' : 'link-button'} disabled={busy} onClick={onLeave}>{signedIn ? t('Continue as {name}', { name: signedIn.user }) : t('Not now')}</button>
      </div>
    </main>
  )

  if ('error' in found) {
    const { error } = found
    if (!isGone(error)) return card(t('That did not work'), messageOf(error), <button type="button" className="button primary" onClick={() => (setFound(undefined), look())}>{t('Try again')}</button>)
    const signIn = hasPasskeys() && <button type="button" className="button primary" disabled={busy} onClick={() => attempt(signInWithPasskey())}><KeyIcon size={20} />{t('Sign in with a passkey')}</button>
    return error.code === 'expired'
      ? card(t('Your link has expired'), t('Ask whoever invited you for a new one.'), signIn)
      : card(t('This invitation no longer works'), t('It was used or withdrawn, or a part of the link is missing. If you have used it, sign in with your passkey. Otherwise ask for a new one.'), signIn)
  }

  const { invitation, elsewhere } = found
  const { kind, name, user } = invitation
  const title = kind === 'new' ? t('Welcome, {name}', { name }) : kind === 'device' ? t('Add this device for {name}', { name }) : t('Welcome back, {name}', { name })
  if (elsewhere) {
    const host = new URL(elsewhere).host
    return card(title, t('Passkeys work only at {host}.', { host }), <a className="button primary" href={invitationLink(elsewhere, code)}>{t('Continue at {host}', { host })}</a>)
  }
  const copy = <button type="button" className="button" aria-live="polite" onClick={() => void copyLink(invitationLink(home(), code)).then(setCopied)}>{copied ? t('Link copied') : t('Copy link')}</button>
  if (!hasPasskeys()) return card(title, t('This browser has no passkeys. Open the link in a current browser, and not inside another app.'), copy)
  return card(title, t('You sign in with a passkey: your fingerprint, face or screen lock. There is no password.'), (
    <>
      {kind === 'recovery' && <p className="note warning"><AlertIcon size={18} />{t('This signs all your other devices out and replaces your passkeys. Your people will see that your keys have changed.')}</p>}
      {member && member.user !== user && <p className="note"><InfoIcon size={18} />{t('{name} is signed in to this browser, and is signed out if you go on.', { name: member.user })}</p>}
      <button type="button" className="button primary" disabled={busy} onClick={() => attempt(acceptInvitation(code, invitation))}><KeyIcon size={20} />{t('Create a passkey')}</button>
      {problem && copy /* A browser inside another app may refuse every passkey. */}
    </>
  ))
}
