// A host's panel: the link to watch, its number of WebRTC viewers, and who watches how.
import { type FormEvent, type ReactNode, useCallback, useEffect, useMemo, useRef, useState } from 'react'
import { sentence } from '../edges'
import { t } from '../i18n'
import type { Pass } from '../recording/api'
import { BroadcastIcon, LinkIcon, LockIcon } from '../ui/icons'
import { Switch } from '../ui/options'
import { shareLink } from '../ui/share'
import { Sheet } from '../ui/Sheet'
import { type Broadcast, BroadcastApi, changedTerms, encryptedText, type Terms, watchLink } from './hosting'
import { sharedPage } from '../share'
import '../styles/watch.css'

const pollMs = 2000
const defaults: Terms = { title: '', webrtc_viewers: 100 }

interface Props {
  pass(): Pass | undefined
  /** What the call is encrypted with, if it is or could be. */
  encrypted?: 'passphrase' | 'keys'
  mayRecord: boolean
  say(text: string): void
  onClose(): void
}

export function BroadcastPanel({ pass, encrypted, mayRecord, say, onClose }: Props) {
  const api = useMemo(() => new BroadcastApi(pass), [pass])
  const [links, setLinks] = useState<Broadcast[]>()
  const [stale, setStale] = useState<string>()
  const [problem, setProblem] = useState<string>()
  const [busy, setBusy] = useState(false)
  const [record, setRecord] = useState(false)
  const requests = useRef(0)

  const refresh = useCallback(async () => {
    const request = ++requests.current
    const answer = await api.list().catch((err: Error) => err)
    if (request !== requests.current) return
    setStale(answer instanceof Error ? answer.message : undefined)
    if (!(answer instanceof Error)) setLinks(answer)
  }, [api])
  useEffect(() => {
    let [open, timer] = [true, setTimeout(function poll() {
      void refresh().then(() => open && (timer = setTimeout(poll, pollMs)))
    })]
    return () => {
      open = false
      clearTimeout(timer)
    }
  }, [refresh])

  const act = async (request: () => Promise<void>, done?: string) => {
    if (busy) return false
    setBusy(true)
    const failure = await request().then(() => void (done && say(done)), (err: Error) => err.message)
    setProblem(failure)
    await refresh()
    setBusy(false)
    return failure === undefined
  }

  return (
    <Sheet title={t('Broadcast')} onClose={onClose} testid="broadcast-panel">
      <div className="stack">
        <p className="panel-hint">{t('Anybody with the link can watch, without an account. Everybody in the call is told.')}</p>
        {!links && !stale && <i className="spinner" />}
        {links?.length === 0 && encrypted && (
          <p className="recording-note"><LockIcon size={18} />{encrypted === 'keys' ? t('A broadcast turns end-to-end encryption off for as long as it runs.') : encryptedText()}</p>
        )}
        {links?.length === 0 && encrypted !== 'passphrase' && (
          <TermsForm busy={busy} onSubmit={(terms) => act(() => api.create({ ...defaults, ...terms }, encrypted === 'keys', record))}>
            {mayRecord && (
              <div className="options">
                <Switch label={t('Keep a recording')} hint={t('Otherwise nothing of the broadcast is kept.')} on={record} onChange={setRecord} />
              </div>
            )}
          </TermsForm>
        )}
        {links?.map((link) => {
          const url = watchLink(sharedPage(), link.code)
          const { webrtc, hls, hls_estimated } = link.watching
          return (
            <section className="stack" key={link.id}>
              <input className="link-field" dir="ltr" readOnly value={url} aria-label={t('Link')} onFocus={(e) => e.target.select()} data-testid="watch-link" />
              <button type="button" className="button primary" onClick={() => void shareLink(url).then((copied) => copied && say(t('Invite link copied')))}><LinkIcon size={20} />{t('Share the link')}</button>
              <dl className="watching">
                <div><dt>{t('Viewers in real time')} (WebRTC)</dt><dd data-testid="watching-webrtc">{t('{taken} of {places}', { taken: webrtc, places: link.webrtc_viewers })}</dd></div>
                <div><dt>{t('Other viewers')} (HLS)</dt><dd data-testid="watching-hls">{hls_estimated && '≈ '}{hls}</dd></div>
              </dl>
              {link.problem && <p className="recording-note">{sentence(link.problem)}</p>}
              {link.hls_problem && <p className="recording-note">{t('Viewers beyond the number cannot watch.')} {sentence(link.hls_problem)}</p>}
              {link.recording_problem && <p className="recording-note">{t('The recording did not start')}. {sentence(link.recording_problem)}</p>}
              <button type="button" className="button harmful" aria-disabled={busy} onClick={() => void act(() => api.withdraw(link.id), t('The link no longer works'))}>{t('End the broadcast')}</button>
              <TermsForm link={link} busy={busy} onSubmit={(terms) => act(() => api.change(link.id, terms))} />
            </section>
          )
        })}
        {(problem ?? stale) && <p className="recording-error" role="alert">{problem ?? stale}</p>}
      </div>
    </Sheet>
  )
}

interface FormProps {
  link?: Terms
  busy: boolean
  /** Shown above the button. */
  children?: ReactNode
  /** Gets what differs from the link, or from the defaults. It resolves to whether that was saved. */
  onSubmit(changed: Partial<Terms>): Promise<boolean>
}

/** A field that the user has not edited follows the link, which another host may change. */
function TermsForm({ link, busy, children, onSubmit }: FormProps) {
  const [title, setTitle] = useState<string>()
  const [viewers, setViewers] = useState<string>()
  const shown = link ?? defaults
  const changed = changedTerms(shown, {
    ...(title !== undefined && { title: title.trim() }),
    ...(viewers !== undefined && { webrtc_viewers: Number(viewers) }),
  })
  const submit = async (e: FormEvent) => {
    e.preventDefault()
    if (!(await onSubmit(changed))) return
    setTitle((now) => (now === title ? undefined : now))
    setViewers((now) => (now === viewers ? undefined : now))
  }
  return (
    <form className="stack" onSubmit={(e) => void submit(e)}>
      <label className="field"><span>{t('Title')}</span><input dir="auto" maxLength={200} value={title ?? shown.title} onChange={(e) => setTitle(e.target.value)} /></label>
      <label className="field">
        <span>{t('Places in real time')}</span>
        <input type="number" inputMode="numeric" required min={0} max={100_000} value={viewers ?? shown.webrtc_viewers} onChange={(e) => setViewers(e.target.value)} data-testid="webrtc-viewers" />
      </label>
      <p className="panel-hint">{t('Any number of others can watch a few seconds behind.')}</p>
      {children}
      {!link ? <button className="button primary" aria-disabled={busy}><BroadcastIcon size={20} />{t('Start the broadcast')}</button>
        : Object.keys(changed).length > 0 && <button className="button" aria-disabled={busy}>{t('Save')}</button>}
    </form>
  )
}
