import type { ReactNode } from 'react'
import { plural, t } from '../i18n'
import { Count } from '../ui/Count'
import { CameraIcon, CameraOffIcon, ChatIcon, LeaveIcon, LockIcon, MicIcon, MicOffIcon, MoreIcon, PeopleIcon } from '../ui/icons'
import type { Snapshot } from './session'

export type Panel = 'chat' | 'people' | 'more' | 'info' | 'settings' | 'invite' | 'link' | 'recording' | 'broadcast' | 'encryption' | 'leave'

interface Props {
  snapshot: Snapshot
  panel?: Panel
  /** In a call between users, leaving hangs up. */
  phone: boolean
  unread: number
  /** How many wait for this user to admit them. */
  waiting: number
  /** A host does not let the user unmute. */
  keptMuted: boolean
  onMic(): void
  onCamera(): void
  onPanel(panel: Panel): void
  onLeave(): void
}

/** Five controls and "More". They fit a screen of 320 px. */
export function Controls({ snapshot: s, panel, phone, unread, waiting, keptMuted, ...on }: Props) {
  const live = s.phase === 'connected'
  const opens = (p: Panel) => ({ state: panel === p ? 'on' as const : undefined, expanded: panel === p, onClick: () => on.onPanel(p), testid: p })
  return (
    <nav className="controls" aria-label={t('Call controls')}>
      <div className="controls-group">
        {keptMuted ? (
          <Control label={t('Muted')} spoken={t('A host has muted you, and has to let you unmute')} state="off" badge={<b className="badge"><LockIcon size={12} /></b>} onClick={on.onMic} testid="mic"><MicOffIcon /></Control>
        ) : s.permissions.microphone && (
          <Control label={s.micOn ? t('Mute') : t('Unmute')} hint="M" state={s.micOn ? undefined : 'off'} disabled={!live} onClick={on.onMic} testid="mic">{s.micOn ? <MicIcon /> : <MicOffIcon />}</Control>
        )}
        {s.permissions.camera && (
          <Control label={s.cameraOn ? t('Stop video') : t('Start video')} hint="V" state={s.cameraOn ? undefined : 'off'} disabled={!live} onClick={on.onCamera} testid="camera">{s.cameraOn ? <CameraIcon /> : <CameraOffIcon />}</Control>
        )}
        <Control label={t('Chat')} spoken={unread > 0 ? plural(unread, 'Chat, 1 new message', 'Chat, {count} new messages') : undefined} badge={<Count of={unread} />} {...opens('chat')}><ChatIcon /></Control>
        <Control label={t('People')} spoken={waiting > 0 ? plural(waiting, 'People, 1 is waiting', 'People, {count} are waiting') : undefined} badge={<Count of={waiting} />} {...opens('people')} testid="participants"><PeopleIcon /></Control>
        <Control label={t('More')} {...opens('more')}><MoreIcon /></Control>
      </div>
      <Control label={phone ? t('Hang up') : t('Leave')} state="leave" onClick={on.onLeave} testid="leave"><LeaveIcon size={26} /></Control>
    </nav>
  )
}

interface ControlProps {
  label: string
  /** Replaces the label for screen readers and in the tooltip. */
  spoken?: string
  hint?: string
  state?: 'on' | 'off' | 'leave'
  badge?: ReactNode
  expanded?: boolean
  disabled?: boolean
  testid: string
  onClick(): void
  children: ReactNode
}

function Control({ label, spoken = label, hint, state, badge, expanded, disabled, testid, onClick, children }: ControlProps) {
  return (
    <button type="button" className={`control ${state ?? ''}`} onClick={onClick} disabled={disabled} aria-label={spoken} aria-expanded={expanded} aria-keyshortcuts={hint}
      title={hint ? `${spoken} (${hint})` : spoken} data-testid={testid} data-opens-sheets={testid === 'more' || undefined}>
      <span className="control-icon">{children}{badge}</span>
      <span className="control-label" aria-hidden="true">{label}</span>
    </button>
  )
}
