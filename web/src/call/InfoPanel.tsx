import { useEffect, useState } from 'react'
import { regionLabel } from '../edges'
import { t } from '../i18n'
import { Sheet } from '../ui/Sheet'
import { dataText } from './datameter'
import { lockLabel } from './lockwords'
import type { Session, Snapshot } from './session'

/** Microphone, camera and chat stay published at a node during a direct call, so only the call's key keeps them from it. */
const directLabel = (s: Snapshot) => (s.lock?.status === 'on' ? t('Direct, encrypted end to end') : t('Direct, but the servers can still hear and see the call'))

export function InfoPanel({ session, snapshot: s, onClose }: { session: Session; snapshot: Snapshot; onClose(): void }) {
  const [rtt, setRtt] = useState<number>()
  const [bytes, setBytes] = useState(session.data.bytes)
  useEffect(() => {
    let unmounted = false
    const update = async () => {
      setBytes(session.data.bytes)
      const ms = await session.inspect.rtt()
      if (!unmounted) setRtt(ms)
    }
    void update()
    const timer = setInterval(() => void update(), 2000)
    return () => {
      unmounted = true
      clearInterval(timer)
    }
  }, [session])

  return (
    <Sheet title={t('Call info')} onClose={onClose} testid="info-panel">
      <dl className="facts">
        <div><dt>{t('Region')}</dt><dd>{s.region ? regionLabel(s.region) : '—'}</dd></div>
        <div><dt>{t('Edge')}</dt><dd dir="ltr">{s.url?.replace(/^wss?:\/\//, '') ?? '—'}</dd></div>
        <div><dt>{t('Round trip')}</dt><dd>{rtt === undefined ? '—' : t('{ms} ms', { ms: Number(rtt.toFixed(rtt < 10 ? 1 : 0)) })}</dd></div>
        <div><dt>{t('Data used')}</dt><dd data-testid="data-used">{dataText(bytes)}</dd></div>
        {s.direct && <div><dt>{t('Path')}</dt><dd>{directLabel(s)}</dd></div>}
        {s.lock && <div><dt>{t('Encryption')}</dt><dd>{s.lock.status === 'on' ? t('Encrypted end to end') : lockLabel(s.lock)}</dd></div>}
      </dl>
      <p className="panel-hint shortcuts"><kbd>M</kbd> {t('Microphone')} <kbd>V</kbd> {t('Camera')} <kbd>Esc</kbd> {t('Close')}</p>
    </Sheet>
  )
}
