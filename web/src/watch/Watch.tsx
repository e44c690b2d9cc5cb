// The page of a link to watch.
import { useEffect, useEffectEvent, useReducer, useRef, useState, useSyncExternalStore } from 'react'
import { useWakeLock } from '../call/screen'
import { t } from '../i18n'
import type { Params } from '../params'
import { AlertIcon, BroadcastIcon, ClockIcon, ExpandIcon, Logo, PlayIcon, ShrinkIcon, SpeakerIcon, SpeakerOffIcon } from '../ui/icons'
import { WatchApi } from './api'
import { playHLS } from './hls'
import { useReloadForScripts } from './reload'
import { Screen } from './screen'
import { type Phase, type View, Viewing } from './viewing'
import '../styles/watch.css'

const spinner = <i className="spinner" />

const notes: Record<Exclude<Phase, 'live'>, { icon: React.ReactNode; title: string; text?: string }> = {
  loading: { icon: spinner, title: t('Loading…') },
  connecting: { icon: spinner, title: t('Connecting…') },
  interrupted: { icon: spinner, title: t('The broadcast is interrupted'), text: t('Stay on this page. It continues by itself.') },
  offline: { icon: <AlertIcon size={32} />, title: t('The server cannot be reached. Check your connection.'), text: t('Stay on this page. It continues by itself.') },
  waiting: { icon: <ClockIcon size={32} />, title: t('Not live yet'), text: t('Stay on this page. It starts by itself.') },
  full: { icon: <AlertIcon size={32} />, title: t('The broadcast is full, or cannot be played here'), text: t('Stay on this page. It keeps trying.') },
  over: { icon: <BroadcastIcon size={32} />, title: t('The broadcast has ended'), text: t('Thank you for watching.') },
  ended: { icon: <BroadcastIcon size={32} />, title: t('The broadcast has ended'), text: t('The link no longer works') },
  wrong: { icon: <AlertIcon size={32} />, title: t('There is no such broadcast'), text: t('Check that the link is complete, or ask for a new one.') },
}

function onFullscreen(changed: () => void): () => void {
  document.addEventListener('fullscreenchange', changed)
  return () => document.removeEventListener('fullscreenchange', changed)
}

export default function Watch({ code, params: { region, clientIp } }: { code: string; params: Params }) {
  const [view, setView] = useState<View>({ phase: 'loading', title: '' })
  const [screen, setScreen] = useState<Screen>()
  const [, redraw] = useReducer((n: number) => n + 1, 0)
  const frame = useRef<HTMLElement>(null)
  const media = useRef<HTMLDivElement>(null)
  const fullscreen = useSyncExternalStore(onFullscreen, () => Boolean(document.fullscreenElement))

  useEffect(() => {
    const screen = new Screen(media.current!, redraw)
    const query = new URLSearchParams({ ...(region && { region }), ...(clientIp && { client_ip: clientIp }) }).toString()
    const api = new WatchApi(code, query && `?${query}`)
    const viewing = new Viewing(api, {
      webrtc: async (grant, lost) => (await import('./webrtc')).playWebRTC(grant, screen, lost),
      hls: (url, lost) => playHLS(new URL(api.locate(url), location.href).href, screen, lost),
    }, setView)
    setScreen(screen)
    return () => viewing.stop()
  }, [code, region, clientIp])

  useReloadForScripts(!view.via)

  const title = view.title || t('Broadcast')
  useEffect(() => {
    document.title = `${title} · Meridian`
  }, [title])

  const live = view.phase === 'live'
  const hasControls = live || view.phase === 'interrupted' || fullscreen
  const muted = screen?.muted !== false
  const toggleSound = () => screen?.setMuted(!muted)
  const toggleFullscreen = () => {
    if (fullscreen) void document.exitFullscreen()
    else if (document.fullscreenEnabled) void frame.current?.requestFullscreen().catch(() => undefined)
    else media.current?.querySelector<HTMLVideoElement & { webkitEnterFullscreen?(): void }>('video')?.webkitEnterFullscreen?.() // an iPhone
  }
  const onKey = useEffectEvent((e: KeyboardEvent) => {
    if (e.ctrlKey || e.metaKey || e.altKey || e.repeat || !hasControls) return
    const letter = /^[a-z]$/i.test(e.key) ? e.key.toUpperCase() : e.code.replace(/^Key/, '')
    if (letter === 'M') toggleSound()
    else if (letter === 'F') toggleFullscreen()
  })
  useEffect(() => {
    const listener = (e: KeyboardEvent) => onKey(e)
    addEventListener('keydown', listener)
    return () => removeEventListener('keydown', listener)
  }, [])

  const note = view.phase === 'live' ? undefined : notes[view.phase]
  return (
    <main className="watch" data-phase={view.phase} data-via={view.via} data-region={view.region} data-testid="watch">
      <header className="watch-head">
        <Logo size={28} />
        <h1 dir="auto">{title}</h1>
        {live && <span className="pill recording-sign"><i className="recording-dot" />{t('Live')}</span>}
      </header>
      <section className="watch-frame" ref={frame} aria-label={t('Player')}>
        <div className="watch-media" ref={media} onDoubleClick={toggleFullscreen} />
        {live && <p className="watch-audio"><SpeakerIcon size={32} />{t('This broadcast has no video')}</p>}
        <div className={note ? 'watch-note' : 'visually-hidden'} role="status">
          {note?.icon}
          <h2>{note?.title ?? t('Live')}</h2>
          {note?.text && <p>{note.text}</p>}
        </div>
        {hasControls && (
          <div className="watch-controls" data-muted={muted}>
            <button type="button" className={muted ? 'button primary' : 'icon-button'} onClick={toggleSound} aria-label={muted ? undefined : t('Turn sound off')} aria-keyshortcuts="M" data-testid="sound">
              {screen?.blocked ? <><PlayIcon />{t('Play')}</> : muted ? <><SpeakerOffIcon />{t('Turn sound on')}</> : <SpeakerIcon />}
            </button>
            <button type="button" className="icon-button" onClick={toggleFullscreen} aria-label={fullscreen ? t('Leave full screen') : t('Full screen')} aria-keyshortcuts="F" data-testid="fullscreen">
              {fullscreen ? <ShrinkIcon /> : <ExpandIcon />}
            </button>
          </div>
        )}
      </section>
      {live && <Awake />}
    </main>
  )
}

function Awake() {
  useWakeLock()
  return null
}
