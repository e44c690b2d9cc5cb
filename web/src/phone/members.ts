// What the app knows of other users: from their presence, which is live, or else from the list of members.
import type { Member } from '@meridian/client'
import type { PhoneState } from './phone'

type Known = Pick<PhoneState, 'me' | 'presence' | 'members' | 'history'>

export function profileOf({ me, presence, members }: Omit<Known, 'history'>, user: string): Member {
  if (user === me?.id) return { user, name: me.name || user, photo: me.photo }
  const [live, listed] = [presence[user], members?.get(user)]
  const { name, photo, keys_changed_at } = live && live.status !== 'unknown' ? live : (listed ?? live ?? {})
  return { user, name: name || user, photo, keys_changed_at }
}

/** Returns the contacts, and the people of recent calls, whose keys a new invitation has replaced. */
export function keyChanges(user: string, s: Known): { user: string; name: string; at: string }[] {
  const known = new Set([...(s.me?.contacts ?? []), ...(s.history ?? []).flatMap((call) => call.invitations.map((i) => i.user))])
  return [...known].filter((other) => other !== user).flatMap((other) => {
    const { name, keys_changed_at: at } = profileOf(s, other)
    return at ? [{ user: other, name, at }] : []
  })
}
