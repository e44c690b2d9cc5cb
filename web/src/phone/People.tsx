import { useEffect, useState } from 'react'
import { t } from '../i18n'
import { Avatar } from '../ui/Avatar'
import { useBack } from '../ui/back'
import { CameraIcon, InviteIcon, PhoneIcon } from '../ui/icons'
import { presenceText } from './describe'
import { distinctNames, type Person } from './members'
import type { Phone, PhoneState } from './phone'
import { useSearch } from './search'
import { SearchField } from './SearchField'

/** How many members are shown at first, and then added. */
const step = 50
const refreshMs = 60_000

export function People({ phone, state: s }: { phone: Phone; state: PhoneState }) {
  const [editing, setEditing] = useState(false)
  const [typed, setTyped] = useState('')
  const [shown, setShown] = useState(step)
  const { people, note, settled } = useSearch(phone, s, typed)
  const contacts = s.me?.contacts ?? []
  const id = typed.trim()
  const isContact = (p: Person) => contacts.includes(p.user)
  const members = id ? [] : people.filter((p) => !isContact(p))
  useBack(() => (typed ? setTyped('') : setEditing(false)), editing || typed !== '')
  useEffect(() => {
    const refresh = () => void (document.hidden || phone.refreshMembers())
    const timer = setInterval(refresh, refreshMs)
    document.addEventListener('visibilitychange', refresh)
    refresh()
    return () => {
      clearInterval(timer)
      document.removeEventListener('visibilitychange', refresh)
    }
  }, [phone])

  const add = async (user: string) => {
    const added = await phone.editLists({ contacts: { add: [user] }, blocked: { remove: [user] } })
    if (added) setTyped((now) => (now === typed ? '' : now)) // The user may be searching for the next one.
  }
  const distinct = distinctNames(people)
  const row = (person: Person) => {
    const { user } = person
    const name = distinct(person)
    const contact = contacts.includes(user)
    return (
      <li key={user} className="row">
        <Avatar id={user} name={person.name} status={s.presence[user]?.status} />
        <span className="row-text">
          <strong><bdi>{contact ? name : person.name}</bdi></strong>
          <small>{contact ? presenceText(s.presence[user]) : <bdi>{user}</bdi>}</small>
        </span>
        {!contact && <button type="button" className="call-button" aria-label={t('Add {name} to your people', { name })} disabled={!s.me} onClick={() => void add(user)}><InviteIcon size={21} /></button>}
        {editing && contact ? (
          <>
            <button type="button" className="button small" aria-label={t('Remove {name}', { name })} onClick={() => void phone.editLists({ contacts: { remove: [user] } })}>{t('Remove')}</button>
            <button type="button" className="button small caution" aria-label={t('Block {name}', { name })} onClick={() => void phone.block(user)}>{t('Block')}</button>
          </>
        ) : (
          <>
            <button type="button" className="call-button" aria-label={t('Call {name}', { name })} onClick={() => void phone.call([user], false)}><PhoneIcon size={21} /></button>
            <button type="button" className="call-button" aria-label={t('Video call {name}', { name })} onClick={() => void phone.call([user], true)}><CameraIcon size={22} /></button>
          </>
        )}
      </li>
    )
  }
  return (
    <section aria-labelledby="people-title">
      <div className="pane-head">
        <h2 id="people-title">{t('People')}</h2>
        {contacts.length > 0 && <button type="button" className="button small quiet" onClick={() => setEditing(!editing)}>{editing ? t('Done') : t('Edit')}</button>}
      </div>
      <SearchField value={typed} onChange={setTyped} />
      {s.me && people.length === 0 && !id && <p className="empty">{t('Nobody here yet. Find people by their name or ID. Those whom you add see when you are online.')}</p>}
      <ul className="rows" data-testid="people">{(id ? people.slice(0, shown) : people.filter(isContact)).map(row)}</ul>
      {members.length > 0 && <h3 id="members-title">{t('Members')}</h3>}
      {members.length > 0 && <ul className="rows members" aria-labelledby="members-title" data-testid="members">{members.slice(0, shown).map(row)}</ul>}
      {(id ? people : members).length > shown && <button type="button" className="button" onClick={() => setShown(shown + step)}>{t('Show more')}</button>}
      <p className="search-note" role="status">{note}</p>
      {settled && s.me && !people.some((p) => p.user === id) && (
        <button type="button" className="button quiet by-id" onClick={() => void add(id)}>{t('Add the user with the ID “{id}”', { id })}</button>
      )}
    </section>
  )
}
