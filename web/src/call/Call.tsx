import type { CurrentCall, Phone } from '@meridian/client'
import { type ReactNode, useCallback, useEffect, useEffectEvent, useRef, useState, useSyncExternalStore } from 'react'
import { regionLabel } from '../edges'
import { useOpenTokens } from '../guests'
import { plural, t } from '../i18n'
import { useDevices } from '../lobby/media'
import { useMeeting } from '../meeting/hosting'
import { Knock } from '../meeting/Knock'
import { LeavePanel } from '../meeting/LeavePanel'
import { LinkPanel } from '../meeting/LinkPanel'
import { inviteLink } from '../params'
import { sharedPage } from '../share'
import type { Problem } from '../problems'
import { Question, Sign, statusText } from '../recording/Question'
import { RecordingPanel } from '../recording/RecordingPanel'
import { useStay } from '../ui/back'
import {
  AlertIcon, BroadcastIcon, CaptionsIcon, CloseIcon, FlipIcon, HandIcon, InfoIcon, InviteIcon, LinkIcon, Logo, RecordIcon, ScreenIcon, SettingsIcon, SpeakerIcon,
} from '../ui/icons'
import { shareLink } from '../ui/share'
import { Docked } from '../ui/Sheet'
import { BroadcastPanel } from '../watch/BroadcastPanel'
import { useCaptions } from './captions'
import { ChatPanel } from './ChatPanel'
import { Controls, type Panel } from './Controls'
import { EncryptionPanel } from './EncryptionPanel'
import { InfoPanel } from './InfoPanel'
import { Lock } from './Lock'
import { type Action, MorePanel } from './MorePanel'
import { Captions, Reactions } from './Overlays'
import { PeoplePanel } from './PeoplePanel'
import { useReactions } from './reactions'
import { canShareScreen, float, useFloating, useWakeLock } from './screen'
import type { Session } from './session'
import { SettingsPanel } from './SettingsPanel'
import { Stage } from './Stage'
import { WeakNetwork } from './WeakNetwork'

interface Props {
  session: Session
  onEnded?(session: Session, problem: Problem | undefined): void
  /** What a call between users has in place of a room's name and link. A guest can ring nobody, and has no invitePanel. */
  phone?: { title: string; waiting?: string; timer?: ReactNode; onLeave(): void; invitePanel?(close: () => void): ReactNode }
  /** Adds who waits, raised hands and the actions of hosts. */
  meeting?: { client: Phone; call: CurrentCall }
}

export default function Call({ session, onEnded, phone, meeting: given }: Props) {
  const s = useSyncExternalStore(session.subscribe, session.getSnapshot)
  const [panel, setPanel] = useState<Panel>()
  const [lastRead, setLastRead] = useState(session.req.chat?.at(-1)?.id ?? 0)
  const [captionsOn, setCaptionsOn] = useState(false)
  const [toast, say] = useToast()
  const meeting = useMeeting(given, session, say)
  const [reactions, react] = useReactions(session.room)
  const captions = useCaptions(session.room)
  const devices = useDevices(s.cameraOn, s.micOn)
  const roomIsOpen = useOpenTokens() === true // the invite link has no token
  useWakeLock()
  useFloating()
  useStay(() => say(t('You are still in the call. The red button leaves it.')))

  useEffect(() => {
    if (s.phase === 'ended') onEnded?.(session, s.problem)
  }, [s.phase, s.problem, session, onEnded])

  const keptMuted = Boolean(meeting?.own?.kept_muted)
  const toggleMic = () => {
    if (keptMuted) say(t('A host has muted you, and has to let you unmute'))
    else if (s.permissions.microphone) void session.toggleMic()
  }
  const onKey = useEffectEvent((e: KeyboardEvent) => {
    if (e.ctrlKey || e.metaKey || e.altKey || e.repeat || (e.target as HTMLElement).closest('input, textarea, select')) return
    const letter = /^[a-z]$/i.test(e.key) ? e.key.toUpperCase() : e.code.replace(/^Key/, '') // A keyboard without Latin letters has the same keys.
    if (letter === 'M') toggleMic()
    else if (letter === 'V' && s.permissions.camera) void session.toggleCamera()
  })
  useEffect(() => {
    const listener = (e: KeyboardEvent) => onKey(e)
    addEventListener('keydown', listener)
    return () => removeEventListener('keydown', listener)
  }, [])

  const broadcast = Boolean(s.recording?.broadcast)
  const recorded = Boolean(broadcast ? s.recording?.recorded : s.recording)
  const was = useRef({ recorded, broadcast })
  useEffect(() => {
    if (was.current.broadcast && !broadcast) say(t('The broadcast has ended'))
    else if (was.current.recorded && !recorded) say(t('The recording has stopped'))
    was.current = { recorded, broadcast }
  }, [recorded, broadcast, say])

  const hasCaptions = captions !== undefined
  useEffect(() => {
    if (hasCaptions) say(t('Captions are available under More'))
  }, [hasCaptions, say])

  const show = (next?: Panel) => {
    if (panel === 'chat') setLastRead(s.chat.at(-1)?.id ?? 0)
    setPanel(next)
  }
  const close = () => show()
  const toggle = (p: Panel) => show(panel === p ? undefined : p)
  const closing = (run: () => unknown) => () => {
    close()
    void run()
  }

  const leave = () => (phone ? phone.onLeave() : session.leave())
  const asksFirst = meeting?.isHost && meeting.isMeeting && meeting.present.length > 1 && panel !== 'leave'
  const { consent, list } = session.recording
  const refuse = () => void session.recording.refuse(leave)

  const shareRoom = () => shareLink(inviteLink(sharedPage(), session.req.room, session.req.key))
    .then((copied) => copied && say(t('Invite link copied')))
  const invites = only([
    !phone && roomIsOpen && { id: 'invite', label: t('Invite'), icon: <InviteIcon />, run: closing(shareRoom) },
    phone?.invitePanel && { id: 'invite', label: t('Add people'), icon: <InviteIcon />, run: () => show('invite') },
    meeting?.isHost && meeting.record.state === 'active' && { id: 'link', label: t('Invite by link'), icon: <LinkIcon />, run: () => show('link') },
  ])
  const mayBroadcast = meeting ? meeting.isHost && meeting.record.state === 'active' : session.req.access?.mayBroadcast
  const raised = Boolean(meeting?.own?.hand_raised_at)
  const actions = only([
    meeting && { id: 'hand', label: raised ? t('Lower hand') : t('Raise hand'), icon: <HandIcon />, on: raised, run: closing(() => meeting.act((c) => (raised ? c.lowerHand() : c.raiseHand()))) },
    canShareScreen && s.permissions.screen && {
      id: 'screen', label: s.screenOn ? t('Stop sharing') : t('Share screen'), icon: <ScreenIcon />, on: s.screenOn, disabled: s.phase !== 'connected', run: closing(() => session.toggleScreen()),
    },
    hasCaptions && { id: 'show-captions', label: captionsOn ? t('Hide captions') : t('Show captions'), icon: <CaptionsIcon />, on: captionsOn, run: closing(() => setCaptionsOn(!captionsOn)) },
    ...invites,
    s.mayRecord && { id: 'record', label: recorded ? t('Recording') : t('Record'), icon: <RecordIcon />, on: recorded, run: () => show('recording') },
    mayBroadcast && { id: 'broadcast', label: t('Broadcast'), icon: <BroadcastIcon />, on: broadcast, run: () => show('broadcast') },
    { id: 'info', label: t('Call info'), icon: <InfoIcon />, run: () => show('info') },
    { id: 'settings', label: t('Settings'), icon: <SettingsIcon />, run: () => show('settings') },
  ])
  const sendReaction = (emoji: string) => {
    close()
    react(emoji).catch(() => say(t('Your reaction was not sent')))
  }

  const people = s.tiles.filter((tile) => !tile.screen)
  const staged = s.tiles.filter((tile) => tile.local || !tile.agent || tile.micOn || tile.track) // An agent that only listens is named under People.
  const alone = (!phone || meeting?.isMeeting) && s.phase === 'connected' && staged.every((tile) => tile.local) && !phone?.waiting && (meeting?.present.length ?? 0) < 2
  const hands = (meeting?.hands ?? []).map((i) => (i === meeting?.own ? session.req.identity : i.identity))
  const unread = panel === 'chat' ? 0 : s.chat.filter((c) => c.id > lastRead && !c.local).length
  const headcount = people.filter((p) => !p.agent).length

  return (
    <main className="call" data-phase={s.phase} data-path={s.direct ? 'direct' : 'mesh'} data-testid="call">
      <header className="call-head">
        <Logo size={26} />
        <div className="call-title">
          <h1 dir="auto">{phone?.title ?? session.req.room}</h1>
          {phone?.timer ?? <span className="call-count" aria-live="polite">{headcount <= 1 ? t('Only you') : plural(headcount, '1 person', '{count} people')}</span>}
        </div>
        {s.recording && <Sign view={s.recording} onClick={() => toggle('recording')} />}
        {s.region && <span className="pill pill-region">{s.direct ? t('Direct') : regionLabel(s.region)}</span>}
        {!s.permissions.microphone && !s.permissions.camera && <span className="pill pill-listening" data-testid="listening" title={t('You watch and listen in this call')}>{t('Listening')}</span>}
        {s.lock && <Lock lock={s.lock} onClick={() => toggle('encryption')} />}
        {s.cameraOn && devices.cameras.length > 1 && (
          <button type="button" className="icon-button flip" aria-label={t('Switch camera')} onClick={() => void session.adjust('camera', (d) => d.flip())}><FlipIcon /></button>
        )}
      </header>

      <div className="banners" aria-live="assertive">
        {phone?.waiting && <div className="banner"><i className="spinner" />{phone.waiting}</div>}
        {s.phase === 'connecting' && !phone?.waiting && <div className="banner"><i className="spinner" />{t('Connecting…')}</div>}
        {s.phase === 'reconnecting' && <div className="banner warn"><i className="spinner" />{t('Connection interrupted. Reconnecting…')}</div>}
        {s.phase === 'moving' && <div className="banner warn"><i className="spinner" />{t('This edge does not answer. Trying the next one…')}</div>}
        {s.phase === 'connected' && <WeakNetwork people={people} stalled={s.stalled} />}
        {s.audioBlocked && (
          <button type="button" className="banner action" onClick={() => void session.startAudio()}><SpeakerIcon size={18} />{t('Tap to hear the others')}</button>
        )}
        {meeting?.isHost && panel !== 'people' && <Knock meeting={meeting} onShow={() => show('people')} />}
        {s.recording?.open && <Question view={s.recording} consent={consent} onRefuse={refuse} />}
        {s.notices.map((notice) => (
          <div className="banner bad" role="alert" key={notice.title}>
            <AlertIcon size={18} />
            <span><strong>{notice.title}.</strong> {notice.text}</span>
            <button type="button" className="banner-close" aria-label={t('Dismiss')} onClick={() => session.dismissNotice(notice)}><CloseIcon size={18} /></button>
          </div>
        ))}
      </div>

      <div className="call-body">
        <div className="call-main">
          <Stage tiles={staged} hands={hands} inspect={session.inspect} alone={Boolean(alone)} pair={Boolean(phone)} onInvite={invites.at(-1)?.run}>
            <Reactions shown={reactions} />
          </Stage>
          {captionsOn && captions && <Captions shown={captions} />}
        </div>
        <Docked value>
          {panel === 'more' && <MorePanel actions={actions} onReact={s.permissions.chat ? sendReaction : undefined} onClose={close} />}
          {panel === 'chat' && <ChatPanel chat={s.chat} maySend={s.permissions.chat} onSend={(text) => void session.say(text)} onClose={close} />}
          {panel === 'people' && <PeoplePanel people={people} meeting={meeting} invites={invites} onEnd={() => show('leave')} onClose={close} />}
          {panel === 'info' && <InfoPanel session={session} snapshot={s} onClose={close} />}
          {panel === 'encryption' && s.lock && <EncryptionPanel lock={s.lock} onClose={close} />}
          {panel === 'settings' && (
            <SettingsPanel session={session} snapshot={s} devices={devices} onFloat={() => void float().then((shown) => shown || say(t('Nobody else shows a picture')))} onClose={close} />
          )}
          {panel === 'recording' && (
            <RecordingPanel view={s.recording} consent={consent} recordings={s.mayRecord ? list : undefined} encrypted={s.lock?.passphrase ? 'passphrase' : s.lock && s.lock.status !== 'off' ? 'keys' : undefined} onRefuse={refuse} onClose={close} />
          )}
          {panel === 'broadcast' && (
            <BroadcastPanel pass={session.recording.currentPass} mayRecord={s.mayRecord} encrypted={s.lock?.passphrase ? 'passphrase' : meeting && s.lock ? 'keys' : undefined} say={say} onClose={close} />
          )}
          {panel === 'invite' && phone?.invitePanel?.(close)}
          {panel === 'link' && meeting && <LinkPanel meeting={meeting} say={say} onClose={close} />}
          {panel === 'leave' && meeting && <LeavePanel meeting={meeting} onLeave={leave} onClose={close} />}
        </Docked>
      </div>

      <Controls snapshot={s} panel={panel} phone={Boolean(phone) && !meeting?.isMeeting} unread={unread} waiting={meeting?.isHost ? meeting.waiting.length : 0} keptMuted={keptMuted}
        onMic={toggleMic} onCamera={() => void session.toggleCamera()} onPanel={toggle} onLeave={asksFirst ? () => show('leave') : leave} />
      <div className="visually-hidden" role="status" data-testid="recording-status">
        {s.recording && statusText(s.recording)}
      </div>
      <div className="toast" role="status" data-on={toast !== ''} data-testid="toast">{toast}</div>
    </main>
  )
}

const only = (actions: (Action | false | undefined)[]) => actions.filter((a): a is Action => Boolean(a))

/** Returns a short message, and the function that shows one for some seconds. */
function useToast(): [string, (text: string) => void] {
  const [toast, setToast] = useState('')
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined)
  const say = useCallback((text: string) => {
    setToast(text)
    clearTimeout(timer.current)
    timer.current = setTimeout(() => setToast(''), 4000)
  }, [])
  return [toast, say]
}
