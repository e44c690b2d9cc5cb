// Finds people while the user types.
import { useEffect, useMemo, useState } from 'react'
import { language, t } from '../i18n'
import { messageOf } from './describe'
import { type Person, plain, profileOf } from './members'
import type { Phone, PhoneState } from './phone'

interface Result {
  /** The user's contacts that match, then the other members that do, and then those whom the mesh has found. */
  people: Person[]
  /** Why there are none, or may be too few. */
  note?: string
  /** The mesh has answered for this text. */
  settled: boolean
}

const pauseMs = 250

const { compare } = new Intl.Collator(language)
const byName = (a: Person, b: Person) => compare(a.name, b.name)

export function useSearch(phone: Phone, { me, presence, members }: PhoneState, typed: string): Result {
  const text = typed.trim()
  const [answer, setAnswer] = useState<{ text: string; people: Person[]; problem?: string }>()
  useEffect(() => {
    if (!text) return
    let wanted = true
    const timer = setTimeout(() => void phone.findPeople(text).then((people) => ({ people }), (err: unknown) => ({ people: [], problem: messageOf(err) }))
      .then((result) => wanted && setAnswer({ text, ...result })), pauseMs)
    return () => {
      wanted = false
      clearTimeout(timer)
    }
  }, [phone, text])

  const contacts = (me?.contacts ?? []).map((user) => profileOf({ me, presence, members }, user)).sort(byName)
  const others = useMemo(() => [...(members?.values() ?? [])].filter((m) => !me?.contacts?.includes(m.user) && !me?.blocked?.includes(m.user)).sort(byName), [members, me])
  const known = [...contacts, ...others].filter((p) => !text || p.user === text || ` ${plain(p.name)}`.includes(` ${plain(text)}`))
  const settled = answer?.text === text
  const found = answer && text.startsWith(answer.text) ? answer.people : [] // They stay while a longer text is asked for.
  const people = [...known, ...found.filter((p) => !known.some((c) => c.user === p.user))]
  return { people, settled, note: settled ? (answer.problem ?? (people.length === 0 ? t('Nobody with this name was found.') : undefined)) : undefined }
}
