// The recordings of a room with a player, during a call and after it.
import { useRef, useState, useSyncExternalStore } from 'react'
import { sentence } from '../edges'
import { t } from '../i18n'
import { AlertIcon, CloseIcon, DeleteIcon, DownloadIcon, PlayIcon } from '../ui/icons'
import type { Recording } from './api'
import { measures, needsKey, startText, stateText } from './describe'
import { isFinished, isRunning, type Recordings, type RecordingsState } from './recordings'

/** For the screen after a call. It shows nothing for a room without recordings. */
export function RecordingsCard({ title, recordings }: { title: string; recordings: Recordings }) {
  const state = useSyncExternalStore(recordings.subscribe, recordings.getSnapshot)
  const list = state.listing?.recordings ?? []
  const running = list.find(isRunning)
  if (list.length === 0) return null
  return (
    <section className="recordings-card" aria-labelledby="recordings-title">
      <h2 id="recordings-title">{title}</h2>
      {running && <button type="button" className="button destructive" aria-disabled={state.busy} onClick={() => void recordings.stop(running.id)}>{t('Stop recording')}</button>}
      <RecordingProblem recordings={recordings} state={state} />
      <RecordingList recordings={recordings} list={list} />
    </section>
  )
}

export function RecordingProblem({ recordings, state: { problem, stale, listing } }: { recordings: Recordings; state: RecordingsState }) {
  if (!problem && !stale) return null
  return (
    <div className="problem" role="alert">
      <AlertIcon size={18} />
      <div><strong>{problem?.title ?? (listing ? t('The list may be out of date') : t('The recordings cannot be loaded'))}.</strong> {problem?.text ?? stale}</div>
      {problem && <button type="button" className="banner-close" aria-label={t('Dismiss')} onClick={() => recordings.dismissProblem()}><CloseIcon size={18} /></button>}
    </div>
  )
}

export function RecordingList({ recordings, list, readOnly = false }: { recordings: Recordings; list: Recording[]; readOnly?: boolean }) {
  // The player keeps the URL that it began with, since a newly signed one would restart it.
  const [playing, setPlaying] = useState<Recording>()
  const element = useRef<HTMLUListElement>(null)
  const remove = (id: string) => {
    element.current?.focus() // the button is about to disappear
    void recordings.delete(id)
  }
  return (
    <ul className="recordings" ref={element} tabIndex={-1} data-testid="recordings">
      {list.map((r) => (
        <Row key={r.id} recording={r} playing={playing?.id === r.id ? playing.url : undefined} onPlay={(on) => setPlaying(on ? r : undefined)} onDelete={readOnly ? undefined : () => remove(r.id)} />
      ))}
    </ul>
  )
}

interface RowProps {
  recording: Recording
  /** The URL in the player, if it is open. */
  playing?: string
  onPlay(on: boolean): void
  onDelete?(): void
}

function Row({ recording: r, playing, onPlay, onDelete }: RowProps) {
  const [confirming, setConfirming] = useState(false)
  const deleteButton = useRef<HTMLButtonElement>(null)
  const when = startText(r)
  const keep = () => {
    setConfirming(false)
    deleteButton.current?.focus()
  }
  return (
    <li data-state={r.state}>
      <div className="recording-row">
        <div className="recording-words">
          <strong>{when}</strong>
          <small>{isRunning(r) && <i className="recording-dot" />}{[stateText(r), ...measures(r)].join(' · ')}</small>
        </div>
        {r.url && (
          <>
            <button type="button" className="icon-button filled" aria-label={playing ? t('Close the player') : t('Play the recording of {when}', { when })} title={playing ? t('Close the player') : t('Play')} onClick={() => onPlay(!playing)}>
              {playing ? <CloseIcon size={20} /> : <PlayIcon size={20} />}
            </button>
            {/* Browsers ignore download for another origin, and a navigation of this tab would end the call. */}
            <a className="icon-button" href={r.url} download={`${r.id}.mp4`} target="_blank" rel="noreferrer" aria-label={t('Download the recording of {when}', { when })} title={t('Download')}><DownloadIcon size={20} /></a>
          </>
        )}
        {onDelete && isFinished(r) && (
          <button type="button" className="icon-button" ref={deleteButton} aria-label={t('Delete the recording of {when}', { when })} aria-expanded={confirming} title={t('Delete')} onClick={() => setConfirming(!confirming)}><DeleteIcon size={20} /></button>
        )}
      </div>
      {r.state === 'ending' && <progress value={r.progress ?? 0} aria-label={t('Making the video')} />}
      {needsKey(r) ? <p className="panel-hint">{t('It opens only with the passphrase of the call, by this command:')} <code dir="ltr">meridian compose {r.id} --key …</code></p> : r.error && <p className="recording-error">{sentence(r.error)}</p>}
      {r.warning && !r.error && <p className="panel-hint">{sentence(r.warning)}</p>}
      {confirming && (
        <div className="recording-confirm" role="group" aria-label={t('Delete it for everybody?')}>
          <span>{t('Delete it for everybody?')}</span>
          <button type="button" className="button small" onClick={keep} autoFocus>{t('Keep')}</button>
          <button type="button" className="button small destructive" onClick={onDelete}>{t('Delete')}</button>
        </div>
      )}
      {playing && <Player url={playing} label={t('Recording of {when}', { when })} />}
    </li>
  )
}

function Player({ url, label }: { url: string; label: string }) {
  const [failed, setFailed] = useState(false)
  if (failed) return <p className="recording-error" role="alert">{t('The video cannot be played. Close the player and try again, or download it.')}</p>
  return (
    <video className="recording-player" src={url} controls autoPlay playsInline aria-label={label} data-testid="recording-player"
      onLoadedMetadata={(e) => void e.currentTarget.scrollIntoView({ block: 'nearest' })} onError={() => setFailed(true)} />
  )
}
