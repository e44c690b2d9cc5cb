// The screens between calls. A phone shows one at a time; a wide window shows the recent calls beside the others.
import { type Call, invitationOf } from '@meridian/client'
import { useEffect, useState } from 'react'
import { plural, t } from '../i18n'
import { scoped } from '../project'
import { Avatar } from '../ui/Avatar'
import { Count } from '../ui/Count'
import { useBack } from '../ui/back'
import { BellIcon, CameraIcon, ClockIcon, CloseIcon, DialIcon, Logo, PeopleIcon, PhoneIcon, SettingsIcon } from '../ui/icons'
import { isMissed, othersOf, ringsOrIsIn, statusLabels, titleOf } from './describe'
import { Dial } from './Dial'
import { KeysChanged } from './KeysChanged'
import { Meetings } from './Meetings'
import { People } from './People'
import type { Phone, PhoneState } from './phone'
import { Recent } from './Recent'
import { SettingsView } from './SettingsView'
import { useStored } from './stored'

const tabs = {
  people: [t('People'), PeopleIcon], recent: [t('Recent'), ClockIcon], meetings: [t('Meetings'), CameraIcon], dial: [t('Dial'), DialIcon], settings: [t('Settings'), SettingsIcon],
} as const
type Tab = keyof typeof tabs

/** A call closes the pane, and with it its sheet and its player. */
const panes = { people: People, recent: People, meetings: Meetings, dial: Dial, settings: SettingsView }

export function Home({ phone, state: s, hidden }: { phone: Phone; state: PhoneState; hidden: boolean }) {
  const { user } = phone.account
  const [tab, setTab] = useState<Tab>('people')
  const [seenUntil, setSeenUntil] = useStored(scoped(`meridian.seen.${user}`)) // the ID of a call
  const [askedForPush, setAskedForPush] = useStored(scoped(`meridian.asked.${user}`))
  const missed = tab === 'recent' ? 0 : (s.history ?? []).filter((c) => c.id > seenUntil && isMissed(c, user)).length
  const name = s.me?.name || user
  const status = s.connected ? (s.me?.status ?? 'online') : 'offline'

  useEffect(() => {
    if (!hidden) document.title = `${missed ? `(${missed}) ` : ''}${name} · Meridian`
    void navigator.setAppBadge?.(missed).catch(() => undefined)
  }, [missed, name, hidden])

  const seen = () => setSeenUntil(s.history?.[0]?.id ?? '')
  const choose = (next: Tab) => {
    if (next === 'recent' || tab === 'recent') seen()
    setTab(next)
  }
  useBack(() => choose('people'), tab !== 'people' && !hidden)
  const Pane = panes[tab]
  return (
    <div className="home" data-tab={tab} data-connected={s.connected} data-testid="home" hidden={hidden}>
      <header className="home-head">
        <h1><Logo size={30} /><span className="wordmark">Meridian</span></h1>
        <button type="button" className="me" onClick={() => choose('settings')}>
          <span className="row-text"><strong><bdi>{name}</bdi></strong><small role="status">{s.connected ? statusLabels[status] : t('Connecting…')}</small></span>
          <Avatar id={user} name={name} status={status} />
        </button>
      </header>
      <div className="home-running">{s.joinable.map((call) => <Joinable key={call.id} phone={phone} call={call} />)}</div>
      <main className="home-main">
        <div className="pane pane-chosen">
          {tab === 'people' && s.me && phone.pushState === 'off' && !askedForPush && (
            <div className="note">
              <BellIcon size={20} />
              <span>{t('Ring even when this app is closed?')}</span>
              <button type="button" className="button small primary" onClick={() => void phone.setPush(true, 'app: people')}>{t('Turn on')}</button>
              <button type="button" className="icon-button" aria-label={t('Not now')} onClick={() => setAskedForPush('yes')}><CloseIcon size={18} /></button>
            </div>
          )}
          {(tab === 'people' || tab === 'recent') && <KeysChanged user={user} state={s} />}
          {!hidden && <Pane phone={phone} state={s} />}
        </div>
        <div className="pane pane-recent">{!hidden && <Recent phone={phone} state={s} />}</div>
      </main>
      <nav className="tabs" aria-label={t('Screens')}>
        {(Object.keys(tabs) as Tab[]).map((id) => {
          const [label, Icon] = tabs[id]
          const count = id === 'recent' ? missed : 0
          return (
            <button key={id} type="button" aria-current={tab === id ? 'page' : undefined} aria-label={count ? plural(count, 'Recent, 1 missed', 'Recent, {count} missed') : label} onClick={() => choose(id)}>
              <span className="tab-icon"><Icon /><Count of={count} /></span>
              {label}
            </button>
          )
        })}
      </nav>
    </div>
  )
}

/** A running call that the user is in on another device, or has dropped out of. */
function Joinable({ phone, call }: { phone: Phone; call: Call }) {
  const { user } = phone.account
  const title = titleOf(call, othersOf(call, user).filter(ringsOrIsIn))
  const dropped = invitationOf(call, user)?.dropped
  return (
    <div className="note" role="status" data-testid="joinable">
      <PhoneIcon size={20} />
      <span>{dropped ? t('{title}: the call goes on without you.', { title }) : t('{title}: you are in this call on another device.', { title })}</span>
      <button type="button" className="button small primary" onClick={() => void phone.joinCall(call)}>{dropped ? t('Rejoin') : t('Move here')}</button>
    </div>
  )
}
