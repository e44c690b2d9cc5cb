// What everybody in a recorded or broadcast call sees: the sign, and the notice or question of the room's policy.
import { useEffect, useRef } from 'react'
import { t } from '../i18n'
import { type Consent, type ConsentView, onlyBroadcast } from './consent'

export function Sign({ view, onClick }: { view: ConsentView; onClick(): void }) {
  return (
    <button type="button" className="pill recording-sign" onClick={onClick} data-included={view.included}
      title={onlyBroadcast(view) ? t('This call is being broadcast') : t("Show the recording's settings")}
      data-testid="recording-sign">
      <i className="recording-dot" />
      {view.broadcast ? (view.included ? t('Live') : t('Others are live')) : view.included ? t('Recording') : t('Recording others')}
      {view.recorded && ` · ${view.included ? t('Recording') : t('Recording others')}`}
    </button>
  )
}

export function broadcastText({ recorded }: ConsentView): string {
  const text = t('Anybody with its link can watch the call live.')
  return recorded ? `${text} ${t('Your choice holds for the broadcast and the recording.')}` : text
}

export const viewersText = ({ included }: ConsentView) =>
  included ? t('Viewers see and hear you.') : t('Viewers do not see or hear you.')

/** Returns what a screen reader says when the view changes. */
export function statusText(view: ConsentView): string {
  const recorded = view.included ? t('This call is being recorded.') : t('This call is being recorded, without you.')
  const broadcast = `${t('This call is being broadcast')}. ${viewersText(view)}`
  return [!onlyBroadcast(view) && recorded, view.broadcast && broadcast].filter(Boolean).join(' ')
}

const wording = {
  told: { text: t('Your picture and sound are in the recording. You can stay in the call without being recorded.'), yes: t('OK'), no: t('Leave me out') },
  asked: { text: t('May your picture and sound be in it? They are left out until you agree. You can change your answer later.'), yes: t('Yes, record me'), no: t('No, leave me out') },
  required: { text: t('To stay, agree within a minute that your picture and sound are recorded. They are left out until you do.'), yes: t('Agree and stay'), no: t('Leave the call') },
}

const broadcastWording = {
  told: { ...wording.told, text: t('Viewers see and hear you. You can stay in the call without being broadcast.') },
  asked: {
    ...wording.asked,
    text: t('May viewers see and hear you? They do not until you agree. You can change your answer later.'),
    yes: t('Yes, broadcast me'),
  },
  required: {
    ...wording.required,
    text: t('To stay, agree within a minute that viewers see and hear you. Until then they do not.'),
  },
}

/** It is not modal, so that the user can mute first. */
export function Question({ view, consent, onRefuse }: { view: ConsentView; consent: Consent; onRefuse(): void }) {
  const { policy = 'told', broadcast, recorded, problem } = view
  const card = useRef<HTMLDivElement>(null)
  // The card takes the focus and not a button, so that a key meant for something else gives no answer. A user who is typing keeps it.
  useEffect(() => {
    const before = document.activeElement as HTMLElement | null
    if (!before?.closest('input, textarea, select')) card.current?.focus()
    return () => {
      if (document.activeElement === document.body) before?.focus()
    }
  }, [])
  const { text, yes, no } = (onlyBroadcast(view) ? broadcastWording : wording)[policy]
  const title = [broadcast && t('This call is being broadcast'), (recorded ?? !broadcast) && t('This call is being recorded')].filter(Boolean).join(' · ')
  return (
    <div className="banner question" ref={card} tabIndex={-1} role="alertdialog" aria-labelledby="question-title" aria-describedby="question-text" data-policy={policy} data-testid="recording-question">
      <div className="question-words">
        <strong id="question-title"><i className="recording-dot" />{title}</strong>
        <p id="question-text">{broadcast && `${broadcastText(view)} `}{text}</p>
        {problem && <p className="recording-error" role="alert">{t('Your answer did not arrive.')} {problem}</p>}
      </div>
      <div className="question-answers">
        <button type="button" className="button" onClick={onRefuse}>{no}</button>
        <button type="button" className="button primary" onClick={() => (policy === 'told' ? consent.acknowledge() : void consent.answer(true))}>{yes}</button>
      </div>
    </div>
  )
}
