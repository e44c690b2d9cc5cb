import { ConnectionCheck } from '../check/ConnectionCheck'
import type { Subject } from '../check/steps'
import { t } from '../i18n'
import type { Problem } from '../problems'
import type { Recorded } from '../recording/kept'
import { RecordingsCard } from '../recording/RecordingList'
import { Logo } from '../ui/icons'
import { dataText } from './datameter'

interface Props {
  room: string
  problem?: Problem
  /** The data that the call took. */
  bytes: number
  /** For a connection check, if the connection may be the cause. */
  subject: Subject
  /** Undefined unless the user may record. */
  recorded?: Recorded
  onRejoin(): void
  onLobby(): void
}

export function Ended({ room, problem, bytes, subject, recorded, onRejoin, onLobby }: Props) {
  return (
    <main className="ended">
      <div className="ended-card" role={problem ? 'alert' : undefined}>
        <Logo size={44} />
        <h1>{problem?.title ?? t('You left the call')}</h1>
        <p>{problem?.text ?? t('The room “{room}” stays open while somebody is in it.', { room })}</p>
        {bytes > 0 && <p>{t('This call used {amount} of data.', { amount: dataText(bytes) })}</p>}
        <div className="ended-actions">
          <button type="button" className="button primary" onClick={onRejoin} autoFocus data-testid="rejoin">{problem?.retry ? t('Try again') : t('Rejoin')}</button>
          <button type="button" className="button" onClick={onLobby}>{t('Back to the lobby')}</button>
        </div>
        {problem?.connection && <ConnectionCheck subject={subject} />}
      </div>
      {recorded && <RecordingsCard {...recorded} />}
    </main>
  )
}
