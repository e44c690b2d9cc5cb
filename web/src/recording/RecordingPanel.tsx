import { useEffect, useState, useSyncExternalStore } from 'react'
import { sentence } from '../edges'
import { t } from '../i18n'
import { LockIcon, RecordIcon, StopIcon } from '../ui/icons'
import { Choice, Switch } from '../ui/options'
import { Sheet } from '../ui/Sheet'
import type { Layout } from './api'
import { type Consent, type ConsentView, onlyBroadcast } from './consent'
import { broadcastText, viewersText } from './Question'
import { RecordingList, RecordingProblem } from './RecordingList'
import { isRunning, type Recordings } from './recordings'

interface Props {
  /** Undefined while the room is not recorded. */
  view?: ConsentView
  consent: Consent
  /** Undefined unless the user may record. */
  recordings?: Recordings
  /** What the call is encrypted with, if it is. */
  encrypted?: 'passphrase' | 'keys'
  onRefuse(): void
  onClose(): void
}

/** The user's own consent; for users who may record also start, stop and the list. */
export function RecordingPanel({ view, consent, recordings, encrypted, onRefuse, onClose }: Props) {
  const title = onlyBroadcast(view) && !recordings ? t('Broadcast') : t('Recording')
  return (
    <Sheet title={title} onClose={onClose} testid="recording-panel">
      <div className="recording-panel">
        {view?.broadcast && (
          <p className="recording-note">{t('This call is being broadcast')}. {broadcastText(view)}</p>
        )}
        {view?.policy && <OwnPart view={view} consent={consent} onRefuse={onRefuse} />}
        {view && !view.policy && <p className="panel-hint">{t('An application is recording this call. To stay out of it, switch off your camera and microphone, or leave.')}</p>}
        {recordings ? <Recorder recordings={recordings} recorded={Boolean(view)} encrypted={encrypted} /> : !view && <p className="panel-hint">{t('This call is not being recorded.')}</p>}
      </div>
    </Sheet>
  )
}

function OwnPart({ view, consent, onRefuse }: { view: ConsentView; consent: Consent; onRefuse(): void }) {
  const mustLeave = view.policy === 'required' && view.included
  const kept = view.included ? t('Your picture and sound are in the recording.')
    : t('The recording shows only your name.')
  const [state, label, hint] = onlyBroadcast(view)
    ? [viewersText(view), t('Broadcast me'), viewersText(view)] : [t('You are recorded'), t('Record me'), kept]
  return (
    <>
      <div className="options">
        {mustLeave ? (
          <div className="option">
            <span>{state}<small>{t('This call requires it. To withdraw your consent, leave.')}</small></span>
            <button type="button" className="button small" onClick={onRefuse}>{t('Leave')}</button>
          </div>
        ) : (
          <Switch label={label} hint={hint} on={view.included} onChange={(on) => void consent.answer(on)} />
        )}
      </div>
      {view.problem && !view.open && <p className="recording-error" role="alert">{t('Your answer did not arrive.')} {view.problem}</p>}
    </>
  )
}

const layouts = [['grid', t('Grid')], ['speaker', t('Active speaker')], ['presentation', t('Presentation')]] as const

const policyHints: Record<string, string> = {
  told: t('Everybody is told, and can choose to be left out.'),
  asked: t('Everybody is asked, and is recorded only after a yes.'),
  required: t('Everybody is asked, and must agree or leave the call.'),
}

function Recorder({ recordings, recorded, encrypted }: { recordings: Recordings; recorded: boolean; encrypted: Props['encrypted'] }) {
  const state = useSyncExternalStore(recordings.subscribe, recordings.getSnapshot)
  const [layout, setLayout] = useState<Layout>('grid')
  useEffect(() => void recordings.refresh(), [recordings, recorded])
  const { listing, busy } = state
  const running = listing?.recordings.find((r) => isRunning(r) && !r.files?.some((f) => f.path.endsWith('.m3u8'))) // HLS is a broadcast's, which would start it again.
  const mayStart = listing?.may_record && !running
  return (
    <>
      {!listing && !state.stale && <p className="panel-hint">{t('Loading…')}</p>}
      {listing && !listing.may_record && <p className="recording-note">{t('This call cannot be recorded here.')} {sentence(listing.why_not ?? '')}</p>}
      {mayStart && <div className="options"><Choice<Layout> label={t('Layout')} value={layout} options={[...layouts]} onChange={setLayout} /></div>}
      {mayStart && encrypted && (
        <p className="recording-note" id="recording-key">
          <LockIcon size={18} />
          <span>
            {encrypted === 'keys' ? t('Recording turns end-to-end encryption off for as long as it runs. Everybody is told.')
              : t('This call is encrypted end to end. Its recording opens only with the passphrase, by the command {command}. Keep the invite link, which has the passphrase.', { command: 'meridian compose --key' })}
          </span>
        </p>
      )}
      {(mayStart || running) && (
        // A disabled button would lose the focus.
        <button type="button" className={`button wide ${running ? 'destructive' : 'primary'}`} aria-disabled={busy} aria-describedby={mayStart && encrypted ? 'recording-key' : undefined}
          onClick={() => void (running ? recordings.stop(running.id) : recordings.start(layout))}>
          {busy ? <i className="spinner" /> : running ? <StopIcon size={20} /> : <RecordIcon size={20} />}{running ? t('Stop recording') : t('Start recording')}
        </button>
      )}
      {mayStart && <p className="panel-hint">{policyHints[listing.policy ?? '']}</p>}
      <RecordingProblem recordings={recordings} state={state} />
      {listing && listing.recordings.length > 0 && (
        <section>
          <h3>{t('Recordings of this room')}</h3>
          <RecordingList recordings={recordings} list={listing.recordings} />
        </section>
      )}
    </>
  )
}
