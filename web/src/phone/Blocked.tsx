// The people whom the user has blocked, and the form that blocks one by name or ID.
import { type FormEvent, useEffect, useRef, useState } from 'react'
import { t } from '../i18n'
import { knownPeople, type Person, whoIs } from './members'
import type { Phone, PhoneState } from './phone'

export function Blocked({ phone, state }: { phone: Phone; state: PhoneState }) {
  const [typed, setTyped] = useState('')
  /** Those whom the text may mean, if it does not name exactly one person. */
  const [unsure, setUnsure] = useState<{ text: string; people: Person[] }>()
  /** Those who were blocked here. The app may know their names from nowhere else. */
  const [named, setNamed] = useState<Person[]>([])
  const note = useRef<HTMLParagraphElement>(null)
  useEffect(() => void (unsure && note.current?.scrollIntoView({ block: 'center' })), [unsure])
  const known = [...knownPeople(state), ...named]
  const text = typed.trim()
  const offered = unsure?.text === text ? unsure.people : undefined
  const block = async (person: Person) => {
    if (!(await phone.block(person.user))) return
    setNamed((all) => [...all, person])
    setTyped((now) => (now === typed ? '' : now))
    setUnsure(undefined)
  }
  const submit = (e: FormEvent) => {
    e.preventDefault()
    if (!text) return
    void phone.attempt(async () => {
      const found = await phone.findPeople(text)
      const meant = whoIs(text, [...knownPeople(state), ...found])
      if (meant.length === 1) await block(meant[0]!)
      else setUnsure({ text, people: meant[0] ? meant : found })
    })
  }
  const unblock = (user: string) => void phone.editLists({ blocked: { remove: [user] } })
  return (
    <>
      <ul className="rows" aria-label={t('Blocked people')}>
        {state.me?.blocked?.map((user) => {
          const name = known.find((p) => p.user === user)?.name ?? user
          return (
            <li key={user} className="row">
              <span className="row-text">
                <strong><bdi>{name}</bdi></strong>
                <small>{t('Blocked')}{name !== user && <> · <bdi>{user}</bdi></>}</small>
              </span>
              <button type="button" className="button small" aria-label={t('Unblock {name}', { name })}
                onClick={() => unblock(user)}>{t('Unblock')}</button>
            </li>
          )
        })}
      </ul>
      <form className="inline-form" onSubmit={submit}>
        <label className="field">
          <span>{t('Block a person')}</span>
          <input dir={typed ? 'auto' : undefined} placeholder={t('Name or user ID')} value={typed} required
            onChange={(e) => setTyped(e.target.value)} autoCapitalize="none" autoComplete="off" spellCheck={false}
            maxLength={255} />
        </label>
        <button type="submit" className="button">{t('Block')}</button>
      </form>
      <p ref={note} className="search-note" role="status">
        {offered && (offered[0] ? t('Whom do you mean?') : t('Nobody with this name was found.'))}
      </p>
      {offered?.[0] && (
        <ul className="rows" aria-label={t('Whom do you mean?')}>
          {offered.map(({ user, name }) => (
            <li key={user} className="row">
              <span className="row-text"><strong><bdi>{name}</bdi></strong><small><bdi>{user}</bdi></small></span>
              <button type="button" className="button small caution" aria-label={t('Block {name}', { name })}
                onClick={() => void block({ user, name })}>{t('Block')}</button>
            </li>
          ))}
        </ul>
      )}
      {/* The mesh does not tell whether a stranger's ID exists, and a stranger can still be blocked before a call. */}
      {offered && !offered.some((p) => p.user === text) && (
        <button type="button" className="button quiet by-id" onClick={() => void block({ user: text, name: text })}>
          {t('Block the ID “{id}”, whether or not somebody has it', { id: text })}
        </button>
      )}
    </>
  )
}
