// What the app knows of other users: from their presence, which is live, or else from the list of members.
import type { Member } from '@meridian/client'
import type { PhoneState } from './phone'

export interface Person {
  user: string
  name: string
}

/** Returns a text without case and accents. */
export const plain = (text: string) => text.normalize('NFKD').replace(/\p{Mn}/gu, '').toLowerCase()

type Known = Pick<PhoneState, 'me' | 'presence' | 'members' | 'history'>

export function profileOf({ me, presence, members }: Omit<Known, 'history'>, user: string): Member {
  if (user === me?.id) return { user, name: me.name || user, photo: me.photo }
  const [live, listed] = [presence[user], members?.get(user)]
  const { name, photo, keys_changed_at } = live && live.status !== 'unknown' ? live : (listed ?? live ?? {})
  return { user, name: name || user, photo, keys_changed_at }
}

/** Returns the contacts, the members and the users of the loaded calls. Somebody may come twice. */
export function knownPeople(s: Known): Person[] {
  const met = (s.history ?? []).flatMap((call) => call.invitations).filter((i) => i.user && !i.guest)
  return [
    ...[...(s.me?.contacts ?? []), ...(s.members?.keys() ?? [])].map((user) => profileOf(s, user)),
    ...met.map(({ user, name }) => ({ user, name: name || user })),
  ].filter((p) => p.user !== s.me?.id)
}

/** Returns each of some people whose ID or whole name a text is. */
export function whoIs(text: string, people: Person[]): Person[] {
  const words = (name: string) => plain(name).trim().split(/\s+/).join(' ')
  const meant = people.filter((p) => p.user === text || words(p.name) === words(text))
  return meant.filter((p, n) => meant.findIndex((other) => other.user === p.user) === n)
}

/** Returns a function that gives the name of one of some people, with the ID if another of them has that name. */
export function distinctNames(people: Person[]): (p: Person) => string {
  const counts = new Map<string, number>()
  for (const name of people.map((p) => plain(p.name))) counts.set(name, (counts.get(name) ?? 0) + 1)
  return ({ user, name }) => ((counts.get(plain(name)) ?? 0) > 1 ? `${name} (${user})` : name)
}

/** Returns the contacts, and the people of recent calls, whose keys a new invitation has replaced. */
export function keyChanges(user: string, s: Known): { user: string; name: string; at: string }[] {
  const known = new Set([...(s.me?.contacts ?? []), ...(s.history ?? []).flatMap((call) => call.invitations.map((i) => i.user))])
  return [...known].filter((other) => other !== user).flatMap((other) => {
    const { name, keys_changed_at: at } = profileOf(s, other)
    return at ? [{ user: other, name, at }] : []
  })
}
