import type { Invitation } from '@meridian/client'
import { type ReactNode, useState } from 'react'
import { regionLabel } from '../edges'
import { t } from '../i18n'
import type { Meeting } from '../meeting/hosting'
import { nameIn } from '../meeting/roster'
import { Avatar } from '../ui/Avatar'
import { MicIcon, MicOffIcon, MoreIcon } from '../ui/icons'
import { Switch } from '../ui/options'
import { Sheet } from '../ui/Sheet'
import type { Action } from './MorePanel'
import { Hand } from './TileView'
import type { Tile } from './view'

interface Props {
  /** One for each participant of the room. */
  people: Tile[]
  meeting?: Meeting
  /** The ways to bring others in. */
  invites: Action[]
  onEnd(): void
  onClose(): void
}

export function PeoplePanel({ people, meeting, invites, onEnd, onClose }: Props) {
  const { present = [], ringing = [], waiting = [] } = meeting ?? {}
  const uninvited = people.filter((p) => !present.some((i) => shows(p, i, meeting)))
  const host = meeting?.isHost ? meeting : undefined
  return (
    <Sheet title={t('People')} tall onClose={onClose} testid="people-panel">
      <div className="button-row">
        {invites.map(({ id, label, icon, run }) => <button type="button" className="button" key={id} onClick={run}>{icon}{label}</button>)}
      </div>
      {waiting.length > 0 && (
        <Group title={t('Waiting to join')} action={host && waiting.length > 1 && <Quiet label={t('Admit all')} run={() => host.act((c) => c.admit(waiting.map((i) => i.user)))} />}>
          {waiting.map((i) => (
            <Row key={i.user} id={i.user} name={nameIn(i)} notes={[i.guest && t('Guest')]}>
              {host && <Quiet label={t('Deny')} run={() => host.act((c) => c.remove([i.user]))} />}
              {host && <button type="button" className="button small primary" onClick={() => host.act((c) => c.admit([i.user]))}>{t('Admit')}</button>}
            </Row>
          ))}
        </Group>
      )}
      <Group title={t('In this call')} action={host && present.some((i) => !i.host) && <Quiet label={t('Mute all')} run={() => host.act((c) => c.mute())} />}>
        {meeting && present.map((i) => <Member key={i.user} invitation={i} tile={people.find((p) => shows(p, i, meeting))} meeting={meeting} />)}
        {uninvited.map((p) => (
          <Row key={p.key} id={p.person} name={p.name} notes={[
            p.local && t('You'), p.agent && t('Agent'), p.guest && t('Guest'), p.region && regionLabel(p.region),
          ]}><Microphone on={p.micOn} /></Row>
        ))}
      </Group>
      {ringing.length > 0 && <Group title={t('Ringing')}>{ringing.map((i) => <Row key={i.user} id={i.user} name={nameIn(i)} notes={[]} />)}</Group>}
      {host && (
        <div className="stack hosting">
          <div className="options">
            <Switch label={t('Lock the call')} hint={t('Nobody else can join, and those who wait are turned away.')} on={Boolean(host.record.locked)} onChange={(on) => host.act((c) => c.lock(on))} />
          </div>
          <button type="button" className="button harmful" onClick={onEnd}>{t('End for everyone')}</button>
        </div>
      )}
    </Sheet>
  )
}

const shows = (tile: Tile, i: Invitation, meeting?: Meeting) => (tile.local ? i === meeting?.own : tile.identity === i.identity)

/** Somebody of the call. A host can unfold the row for what hosts may do. */
function Member({ invitation: i, tile, meeting }: { invitation: Invitation; tile?: Tile; meeting: Meeting }) {
  const [open, setOpen] = useState(false)
  const [name, users, own] = [nameIn(i), [i.user], i === meeting.own]
  const offer = (label: string, request: Parameters<Meeting['act']>[0], className = '') => (
    <button type="button" className={className} onClick={() => {
      setOpen(false)
      meeting.act(request)
    }}>{label}</button>
  )
  const managed = meeting.isHost && !own && (i.user !== meeting.record.from || Boolean(tile?.micOn || i.hand_raised_at || i.kept_muted)) // Nobody can remove the user who started the call.
  const menu = managed && open && (
    <div className="member-menu">
      {i.hand_raised_at && offer(t('Lower hand'), (c) => c.lowerHand(users))}
      {tile?.micOn && offer(t('Mute'), (c) => c.mute(users))}
      {i.kept_muted ? offer(t('Allow to unmute'), (c) => c.allowUnmute(users)) : !i.host && offer(t('Keep muted'), (c) => c.mute(users, { keep: true }))}
      {!i.host && !i.guest && offer(t('Make a host'), (c) => c.promote(users))}
      {i.user !== meeting.record.from && offer(t('Remove from the call'), (c) => c.remove(users), 'harmful')}
    </div>
  )
  return (
    <Row id={i.user} name={name} below={menu} notes={[own && t('You'), i.host && t('Host'), i.guest && t('Guest'), i.kept_muted && t('Muted by a host'), !tile && t('Connecting…')]}>
      {i.hand_raised_at && <Hand place={meeting.hands.indexOf(i) + 1} />}
      {tile && <Microphone on={tile.micOn} />}
      {managed && <button type="button" className="icon-button" aria-label={t('Options for {name}', { name })} aria-expanded={open} onClick={() => setOpen(!open)}><MoreIcon /></button>}
    </Row>
  )
}

function Group({ title, action, children }: { title: string; action?: ReactNode; children: ReactNode }) {
  return (
    <section className="members" aria-label={title}>
      <div className="members-head"><h3>{title}</h3>{action}</div>
      <ul>{children}</ul>
    </section>
  )
}

function Row({ id, name, notes, below, children }: { id: string; name: string; notes: (string | false | undefined)[]; below?: ReactNode; children?: ReactNode }) {
  return (
    <li>
      <div className="member">
        <Avatar id={id} name={name} />
        <div className="member-name"><span dir="auto">{name}</span><small>{notes.filter(Boolean).join(' · ')}</small></div>
        {children}
      </div>
      {below}
    </li>
  )
}

function Microphone({ on }: { on: boolean }) {
  return <span className="member-mic" role="img" aria-label={on ? t('Microphone on') : t('Muted')}>{on ? <MicIcon size={19} /> : <MicOffIcon size={19} />}</span>
}

function Quiet({ label, run }: { label: string; run(): void }) {
  return <button type="button" className="button small quiet" onClick={run}>{label}</button>
}
