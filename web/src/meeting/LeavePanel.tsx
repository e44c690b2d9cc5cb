import { t } from '../i18n'
import { Sheet } from '../ui/Sheet'
import type { Meeting } from './hosting'

/** A host's choice between leaving and ending the call. */
export function LeavePanel({ meeting, onLeave, onClose }: { meeting: Meeting; onLeave(): void; onClose(): void }) {
  const lastHost = !meeting.present.some((i) => i.host && i !== meeting.own)
  return (
    <Sheet title={t('Leave, or end for everyone?')} onClose={onClose} testid="leave-panel">
      <div className="stack">
        <p className="panel-hint">{t('If you leave, the others can go on without you.')}</p>
        {meeting.record.locked && lastHost && <p className="panel-hint">{t('The meeting stays locked: nobody new can come in until a host unlocks it.')}</p>}
        <button type="button" className="button" onClick={onLeave}>{t('Just leave')}</button>
        <button type="button" className="button danger" onClick={() => meeting.act((c) => c.endForAll())}>{t('End for everyone')}</button>
      </div>
    </Sheet>
  )
}
