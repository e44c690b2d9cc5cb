// A host's panel: the link to watch, its number of WebRTC viewers, and who watches how.
import { type FormEvent, useCallback, useEffect, useMemo, useRef, useState } from 'react'
import { sentence } from '../edges'
import { t } from '../i18n'
import type { Pass } from '../recording/api'
import { BroadcastIcon, LinkIcon, LockIcon } from '../ui/icons'
import { shareLink } from '../ui/share'
import { Sheet } from '../ui/Sheet'
import { type Broadcast, BroadcastApi, encryptedText, type Terms, watchLink } from './hosting'
import '../styles/watch.css'

const pollMs = 2000

interface Props {
  pass(): Pass | undefined
  /** What the call is encrypted with, if it is or could be. */
  encrypted?: 'passphrase' | 'keys'
  say(text: string): void
  onClose(): void
}

export function BroadcastPanel({ pass, encrypted, say, onClose }: Props) {
  const api = useMemo(() => new BroadcastApi(pass), [pass])
  const [links, setLinks] = useState<Broadcast[]>()
  const [stale, setStale] = useState<string>()
  const [problem, setProblem] = useState<string>()
  const [busy, setBusy] = useState(false)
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
    if (busy) return
    setBusy(true)
    setProblem(await request().then(() => void (done && say(done)), (err: Error) => err.message))
    await refresh()
    setBusy(false)
  }

  return (
    <Sheet title={t('Broadcast')} onClose={onClose} testid="broadcast-panel">
      <div className="stack">
        <p className="panel-hint">{t('Anybody with the link can watch, without an account. Everybody in the call is told.')}</p>
        {!links && !stale && <i className="spinner" />}
        {links?.length === 0 && encrypted && (
          <p className="recording-note"><LockIcon size={18} />{encrypted === 'keys' ? t('A broadcast turns end-to-end encryption off for as long as it runs.') : encryptedText()}</p>
        )}
        {links?.length === 0 && encrypted !== 'passphrase' && <TermsForm busy={busy} onSubmit={(terms) => void act(() => api.create(terms, encrypted === 'keys'))} />}
        {links?.map((link) => {
          const url = watchLink(location.href, link.code)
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
              <button type="button" className="button harmful" aria-disabled={busy} onClick={() => void act(() => api.withdraw(link.id), t('The link no longer works'))}>{t('End the broadcast')}</button>
              <TermsForm key={`${link.webrtc_viewers} ${link.title}`} link={link} busy={busy} onSubmit={(terms) => void act(() => api.change(link.id, terms))} />
            </section>
          )
        })}
        {(problem ?? stale) && <p className="recording-error" role="alert">{problem ?? stale}</p>}
      </div>
    </Sheet>
  )
}

function TermsForm({ link, busy, onSubmit }: { link?: Terms; busy: boolean; onSubmit(terms: Terms): void }) {
  const [title, setTitle] = useState(link?.title ?? '')
  const [viewers, setViewers] = useState(String(link?.webrtc_viewers ?? 100))
  const submit = (e: FormEvent) => {
    e.preventDefault()
    onSubmit({ title: title.trim(), webrtc_viewers: Number(viewers) })
  }
  return (
    <form className="stack" onSubmit={submit}>
      <label className="field"><span>{t('Title')}</span><input dir="auto" maxLength={200} value={title} onChange={(e) => setTitle(e.target.value)} /></label>
      <label className="field">
        <span>{t('Places in real time')}</span>
        <input type="number" inputMode="numeric" required min={0} max={100_000} value={viewers} onChange={(e) => setViewers(e.target.value)} data-testid="webrtc-viewers" />
      </label>
      <p className="panel-hint">{t('Any number of others can watch a few seconds behind.')}</p>
      {!link ? <button className="button primary" aria-disabled={busy}><BroadcastIcon size={20} />{t('Start the broadcast')}</button>
        : (title !== link.title || Number(viewers) !== link.webrtc_viewers) && <button className="button" aria-disabled={busy}>{t('Save')}</button>}
    </form>
  )
}
