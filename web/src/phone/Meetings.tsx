// The user's links to meetings.
import type { Link } from '@meridian/client'
import { type FormEvent, useEffect, useState } from 'react'
import { t } from '../i18n'
import { CalendarForm } from '../meeting/CalendarForm'
import { meetingLink } from '../meeting/link'
import { sharedPage } from '../share'
import { Avatar } from '../ui/Avatar'
import { CameraIcon } from '../ui/icons'
import { Choice } from '../ui/options'
import { Sheet } from '../ui/Sheet'
import { dateAndTime, messageOf, when } from './describe'
import { LinkRules } from './LinkRules'
import type { Phone, PhoneState } from './phone'
import { Picker } from './Picker'

const day = 24 * 3600
const lifetimes = [[3600, t('1 hour')], [day, t('1 day')], [7 * day, t('1 week')], [30 * day, t('30 days')], [365 * day, t('1 year')]] as const

const titleOf = (link: Link) => link.title || (link.call ? t('Link into a call') : t('Meeting'))
const validity = (link: Link, format = dateAndTime) => (link.call ? t('Works until that call ends') : t('Works until {time}', { time: format(link.expires_at) }))

export function Meetings({ phone, state }: { phone: Phone; state: PhoneState }) {
  const { connected } = state
  const [list, setList] = useState<{ links?: Link[]; problem?: string }>({})
  const [open, setOpen] = useState<Link | 'new'>()
  const [changes, setChanges] = useState(0)
  useEffect(() => {
    let wanted = true
    void phone.client.api.links().then((links) => ({ links }), (err: unknown) => ({ problem: messageOf(err) })).then((result) => wanted && setList(result))
    return () => void (wanted = false)
  }, [phone, connected, changes])
  const changed = (next?: Link) => {
    setChanges((n) => n + 1)
    setOpen(next)
  }
  const start = (link: Link) => void phone.join(link.code, { cameraOn: true, microphoneOn: true })
  return (
    <section aria-labelledby="meetings-title">
      <div className="pane-head"><h2 id="meetings-title">{t('Meetings')}</h2></div>
      <button type="button" className="button primary" onClick={() => setOpen('new')}>{t('New meeting link')}</button>
      {list.problem && <p className="problem" role="alert">{list.problem}</p>}
      {list.links?.length === 0 && <p className="empty">{t('Anybody with a link can ask to come in, also without an account. You decide who does.')}</p>}
      <ul className="rows" data-testid="links">
        {list.links?.map((link) => (
          <li key={link.id} className="split-row">
            <button type="button" className="row" aria-haspopup="dialog" onClick={() => setOpen(link)}>
              <Avatar id={link.title ?? link.id} name={titleOf(link)} />
              <span className="row-text"><strong><bdi>{titleOf(link)}</bdi></strong><small>{validity(link, when)}</small></span>
            </button>
            <button type="button" className="call-button" aria-label={t('Start {title}', { title: titleOf(link) })} onClick={() => start(link)}><CameraIcon size={22} /></button>
          </li>
        ))}
      </ul>
      {open && (
        <Sheet title={open === 'new' ? t('New meeting link') : <bdi>{titleOf(open)}</bdi>} onClose={() => setOpen(undefined)} testid="link">
          {open === 'new' ? <NewLink phone={phone} onMade={changed} /> : <LinkView phone={phone} state={state} link={open} onStart={() => start(open)} onChanged={changed} />}
        </Sheet>
      )}
    </section>
  )
}

function NewLink({ phone, onMade }: { phone: Phone; onMade(link: Link): void }) {
  const [title, setTitle] = useState('')
  const [seconds, setSeconds] = useState(String(30 * day))
  const [busy, setBusy] = useState(false)
  const submit = async (e: FormEvent) => {
    e.preventDefault()
    setBusy(true)
    await phone.attempt(async () => onMade(await phone.client.api.createLink({ title: title.trim() || undefined, expires_in_s: Number(seconds) })))
    setBusy(false)
  }
  return (
    <form className="sheet-stack" onSubmit={(e) => void submit(e)}>
      <label className="field"><span>{t('Title')}</span><input dir="auto" value={title} onChange={(e) => setTitle(e.target.value)} maxLength={64} autoComplete="off" /></label>
      <div className="options"><Choice label={t('The link works for')} value={seconds} options={lifetimes.map(([s, text]) => [String(s), text])} onChange={setSeconds} /></div>
      <button type="submit" className="button primary" disabled={busy}>{t('Make the link')}</button>
    </form>
  )
}

/** onChanged gets no link once it is withdrawn. */
function LinkView({ phone, state, link, onStart, onChanged }: { phone: Phone; state: PhoneState; link: Link; onStart(): void; onChanged(link?: Link): void }) {
  const [picking, setPicking] = useState(false)
  const [planning, setPlanning] = useState(false)
  const [confirming, setConfirming] = useState(false)
  const url = meetingLink(sharedPage(), link.code)
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(url)
      phone.say(t('Link copied'))
    } catch {
      phone.say(t('The browser does not let the app copy. Select the link, and copy it yourself.'))
    }
  }
  const withdraw = () => phone.attempt(async () => {
    await phone.client.api.withdrawLink(link.id)
    onChanged()
    phone.say(t('The link works no more.'))
  })
  const { api } = phone.client
  const change = (request: () => Promise<Link>) => phone.inTurn(async () => onChanged(await request()))
  if (planning) return <CalendarForm link={link} title={titleOf(link)} url={url} onDone={() => setPlanning(false)} />
  if (picking) {
    const pick = async (add: string[]) => setPicking(!(await change(() => api.editHosts(link.id, { add }))))
    return (
      <Picker phone={phone} state={state} except={link.hosts} onlyTicked onPick={(users) => void pick(users)}>
        {(disabled) => (
          <>
            <button type="button" className="button" onClick={() => setPicking(false)}>{t('Cancel')}</button>
            <button type="submit" className="button primary" disabled={disabled}>{t('Make co-hosts')}</button>
          </>
        )}
      </Picker>
    )
  }
  return (
    <div className="sheet-stack">
      <label className="field"><span>{validity(link)}</span><input dir="ltr" value={url} readOnly onFocus={(e) => e.target.select()} data-testid="link-url" /></label>
      <div className="picker-actions">
        <button type="button" className="button" onClick={() => void copy()} autoFocus>{t('Copy link')}</button>
        {'share' in navigator && <button type="button" className="button" onClick={() => void navigator.share({ title: titleOf(link), url }).catch((err: Error) => (err.name === 'AbortError' ? undefined : copy()))}>{t('Share')}</button>}
      </div>
      {!link.call && <button type="button" className="button" onClick={() => setPlanning(true)}>{t('Add to calendar')}</button>}
      <LinkRules link={link} state={state} onAddHosts={() => setPicking(true)}
        onAdmission={(admission) => void change(() => api.changeLink(link.id, { admission }))}
        onRemoveHost={(user) => void change(() => api.editHosts(link.id, { remove: [user] }))} />
      <button type="button" className="button primary" onClick={onStart}><CameraIcon size={20} />{t('Start the meeting')}</button>
      {confirming && <p className="panel-hint" role="alert">{t('Nobody can come in by this link any more, and those who wait are turned away. This cannot be undone.')}</p>}
      <button type="button" className={confirming ? 'button destructive' : 'button caution'} onClick={() => (confirming ? void withdraw() : setConfirming(true))}>
        {confirming ? t('Yes, withdraw it') : t('Withdraw the link')}
      </button>
    </div>
  )
}
