import type { CurrentCall } from '@meridian/client'
import { t } from '../i18n'
import { ClockIcon } from '../ui/icons'

/** The screen from asking to join until being in: the phases joining, early and waiting. */
export function Waiting({ call, title = call.record?.title, onLeave }: { call: CurrentCall; title?: string; onLeave(): void }) {
  const [heading, text] = call.phase === 'early' ? [t('The host is not here yet'), t('Keep this page open. You join, or a host is asked to let you in, as soon as the meeting starts.')]
    : call.phase === 'waiting' ? [t('Waiting to be let in'), t('The host knows that you are here. Nobody sees or hears you yet.')]
    : [t('Joining…'), '']
  return (
    <main className="ended waiting" data-phase={call.phase} data-testid="waiting">
      <div className="ended-card">
        <span className="waiting-sign"><ClockIcon size={34} /></span>
        {title && <strong dir="auto">{title}</strong>}
        <div role="status">
          <h1>{heading}</h1>
          <p>{text}</p>
        </div>
        <div className="ended-actions">
          <button type="button" className="button" onClick={onLeave} data-testid="leave">{t('Leave')}</button>
        </div>
      </div>
    </main>
  )
}
