import { type FormEvent, type ReactNode, useState } from 'react'
import { t } from '../i18n'
import { Avatar } from '../ui/Avatar'
import { presenceText } from './describe'
import { distinctNames, type Person } from './members'
import type { Phone, PhoneState } from './phone'
import { useSearch } from './search'
import { SearchField } from './SearchField'

interface Props {
  phone: Phone
  state: PhoneState
  /** Users who are not offered. */
  except?: string[]
  /** Only those who are ticked count. It is for a request that would take a typed name for an ID. */
  onlyTicked?: boolean
  /** Submit buttons. onPick gets the value of the one that was used. */
  children(disabled: boolean): ReactNode
  onPick(users: string[], button: string): void
}

/** Further members are found by name. */
const maxRows = 50

/** A form for choosing users among the contacts and members, or by their name. While nobody is ticked, the text counts as IDs with commas between them. */
export function Picker({ phone, state: s, except = [], onlyTicked, children, onPick }: Props) {
  const [typed, setTyped] = useState('')
  const [ticked, setTicked] = useState<Person[]>([])
  const { people, note, settled } = useSearch(phone, s, typed)
  const has = (list: Person[], user: string) => list.some((p) => p.user === user)
  const ids = [...new Set(typed.split(',').map((id) => id.trim()))].filter(Boolean)
  const users = ticked.length > 0 || onlyTicked ? ticked.map((p) => p.user) : ids
  const offered = people.filter((p, n) => n < maxRows || s.me?.contacts?.includes(p.user))
  const rows = [...offered, ...ticked.filter((p) => !has(offered, p.user))].filter((p) => !except.includes(p.user))
  const distinct = distinctNames(rows)
  const unlisted = ids.filter((id) => !has(rows, id))
  const submit = (e: FormEvent) => {
    e.preventDefault()
    onPick(users, ((e.nativeEvent as SubmitEvent).submitter as HTMLButtonElement | null)?.value ?? '')
  }
  const tickIds = () => {
    setTicked([...ticked, ...ids.filter((id) => !has(ticked, id)).map((user) => ({ user, name: user }))])
    setTyped('')
  }
  return (
    <form className="picker-form" onSubmit={submit}>
      <SearchField value={typed} onChange={setTyped} />
      <ul className="rows" aria-label={t('People')}>
        {rows.map(({ user, name }) => (
          <li key={user}>
            <label className="row">
              <Avatar id={user} name={name} status={s.presence[user]?.status} />
              <span className="row-text">
                <strong><bdi>{s.presence[user] ? distinct({ user, name }) : name}</bdi></strong>
                <small>{s.presence[user] ? presenceText(s.presence[user]) : <bdi>{user}</bdi>}</small>
              </span>
              <input type="checkbox" checked={has(ticked, user)} onChange={(e) => setTicked(e.target.checked ? [...ticked, { user, name }] : ticked.filter((p) => p.user !== user))} />
            </label>
          </li>
        ))}
      </ul>
      <p className="search-note" role="status">{note}</p>
      {settled && unlisted[0] && <button type="button" className="button quiet by-id" onClick={tickIds}>{t('Add the user with the ID “{id}”', { id: typed.trim() })}</button>}
      <div className="picker-actions">{children(users.length === 0)}</div>
    </form>
  )
}
