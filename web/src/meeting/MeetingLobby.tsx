// A guest's screens before a meeting, and in place of it.
import type { Meeting } from '@meridian/client'
import { type FormEvent, useState } from 'react'
import { t } from '../i18n'
import { PreviewCard } from '../lobby/PreviewCard'
import { type Setup, useSetup } from '../lobby/useSetup'
import { loadPrefs, savePrefs } from '../prefs'
import type { Problem } from '../problems'
import { Logo } from '../ui/icons'

interface Props {
  meeting: Meeting
  name?: string
  onAsk(setup: Setup, name: string): void
}

export function MeetingLobby({ meeting, name: given, onAsk }: Props) {
  const [prefs] = useState(() => loadPrefs())
  const [name, setName] = useState(given ?? prefs.name)
  const { camera, microphone, chosen } = useSetup(prefs)
  const submit = (e: FormEvent) => {
    e.preventDefault()
    savePrefs({ ...loadPrefs(), ...chosen, name: name.trim() })
    onAsk(chosen, name.trim())
  }
  return (
    <div className="lobby">
      <header className="lobby-head">
        <Logo />
        <span className="wordmark">Meridian</span>
      </header>
      <main className="lobby-main">
        <PreviewCard name={name} camera={camera} microphone={microphone} />
        <form className="lobby-form" onSubmit={submit}>
          <div className="lobby-title">
            <h1><bdi>{meeting.title || t('Meeting')}</bdi></h1>
            {meeting.host_name && <p>{t('Hosted by {name}', { name: meeting.host_name })}</p>}
          </div>
          <label className="field">
            <span>{t('Your name')}</span>
            <input value={name} dir={name ? 'auto' : undefined} onChange={(e) => setName(e.target.value)} placeholder={t('How others see you')} autoComplete="name" maxLength={64} required pattern=".*\S.*" enterKeyHint="go" data-testid="name" />
          </label>
          <button type="submit" className="button primary join" data-testid="join">{meeting.open ? t('Join') : t('Ask to join')}</button>
          <p className="fineprint">{meeting.open ? t('You come in without waiting for a host.') : t('Nobody sees or hears you until a host lets you in.')}</p>
        </form>
      </main>
    </div>
  )
}

export function Outside({ problem, again = t('Ask to join again'), onAgain }: { problem: Problem; again?: string; onAgain(): void }) {
  return (
    <main className="ended">
      <div className="ended-card" role="alert" data-testid="outside">
        <Logo size={44} />
        <h1>{problem.title}</h1>
        <p>{problem.text}</p>
        {problem.retry && (
          <div className="ended-actions">
            <button type="button" className="button primary" onClick={onAgain} autoFocus data-testid="rejoin">{again}</button>
          </div>
        )}
      </div>
    </main>
  )
}
