// Calls, presence and refusals in words.
import { ApiError, type Call, type ErrorCode, type Invitation, invitationOf, isIn, type Presence } from '@meridian/client'
import { sentence } from '../edges'
import { language, plural, t } from '../i18n'
import { endOf, refusalOf } from '../meeting/words'
import type { Problem } from '../problems'
import type { LineState } from './line'

export const othersOf = (call: Call, user: string) => call.invitations.filter((i) => i.user !== user)
export const nameOf = (i: Pick<Invitation, 'name' | 'user'>) => i.name || i.user || t('Deleted user')
export const ringsOrIsIn = (i: Invitation) => i.state === 'ringing' || isIn(i)

export function names(people: Pick<Invitation, 'name' | 'user'>[]): string {
  const all = people.map(nameOf)
  return new Intl.ListFormat(language).format(all.length > 3 ? [...all.slice(0, 2), plural(all.length - 2, 'one other', '{count} others')] : all)
}

/** A meeting goes by its title, and a call by some of its people. */
export const titleOf = (call: Call, people: Invitation[]) => call.title || names(people) || t('Meeting')

/** A meeting is joined by its link, and neither guests nor erased users can be called. */
export const toCallBack = (call: Call, user: string) => (call.link ? [] : othersOf(call, user).filter((i) => i.user && !i.guest).map((i) => i.user))

/** Who rings the user. */
export function callerOf(call: Call, user: string): Pick<Invitation, 'name' | 'user'> {
  const by = invitationOf(call, user)?.invited_by ?? call.from
  return invitationOf(call, by) ?? { user: by }
}

export function isMissed(call: Call, user: string): boolean {
  const own = invitationOf(call, user)
  return !own?.link && ['missed', 'cancelled', 'busy'].includes(own?.state ?? '')
}

export function clock(seconds: number): string {
  const two = (n: number) => String(Math.floor(n)).padStart(2, '0')
  return seconds < 3600 ? `${Math.floor(seconds / 60)}:${two(seconds % 60)}` : `${Math.floor(seconds / 3600)}:${two((seconds / 60) % 60)}:${two(seconds % 60)}`
}

/** Returns for how many seconds somebody was in a call, once they have left it. */
export function secondsIn(call: Call, i: Invitation | undefined): number | undefined {
  if (!call.answered_at || i?.state !== 'accepted' || !i.left_at) return undefined
  return (i.earlier_s ?? 0) + Math.max(0, Date.parse(i.left_at) - Math.max(Date.parse(call.answered_at), Date.parse(i.decided_at ?? call.answered_at))) / 1000
}

const unanswered: Record<string, string> = { missed: t('No answer'), declined: t('Declined'), busy: t('Busy'), cancelled: t('Cancelled') }

const failedJoins: Record<string, string> = { not_connected: t('Could not connect'), limit_reached: t('Service limit reached'), join_refused: t('Refused by the server') }
const failures: Record<string, string> = {
  ...failedJoins, connection_lost: t('Connection lost'), node_failed: t('Server failure'), nodes_lost: t('Server failure'), suspended: t('Service suspended'),
}

/** What became of a call, for one of its users. */
export function outcomeOf(call: Call, user: string): string {
  const own = invitationOf(call, user)
  if (own?.removed) return own.state === 'accepted' ? t('Removed by a host') : t('Not let in')
  if (isMissed(call, user)) return t('Missed')
  if (own?.state === 'declined') return t('Declined')
  if (own?.state === 'waiting') return t('Waiting')
  if (own?.state === 'ringing' || call.state === 'ringing') return t('Ringing')
  if (own?.state !== 'accepted') return t('Cancelled')
  if (!own.left_at) return t('In progress')
  if (call.outcome === 'failed') return failures[call.cause ?? ''] ?? t('Failed')
  if (!call.answered_at) return unanswered[call.outcome ?? ''] ?? t('Ended')
  return call.link ? t('Meeting') : call.from === user ? t('Outgoing') : t('Incoming')
}

/** The outcome, with the time that the user was in the call. */
export function summary(call: Call, user: string): string {
  const seconds = secondsIn(call, invitationOf(call, user))
  return seconds === undefined || failedJoins[call.cause ?? ''] ? outcomeOf(call, user) : `${outcomeOf(call, user)} · ${clock(seconds)}`
}

/** What the user is told when a call is over. An end that the user has chosen needs no words. */
export function endText({ reason, record, error, moved, problem }: NonNullable<LineState['ended']>, user: string): string | undefined {
  const name = record ? names(othersOf(record, user)) : ''
  if (moved) return t('The call has moved to another device.')
  if (problem?.retry) return problem.title
  if (error && reason !== 'removed') return messageOf(error)
  switch (reason) {
    case 'left': return problem && t('The call has ended.')
    case 'missed': return undefined
    case 'declined': return t('Declined by {name}.', { name })
    case 'busy': return t('{name}: busy.', { name })
    case 'unanswered': return t('No answer from {name}.', { name })
    case 'answered_elsewhere': return t('Answered on another device.')
    case 'removed': return t('A host has removed you from the call.')
    case 'denied': return told(endOf({ reason, record }))
    case 'failed': return failedJoins[record?.cause ?? ''] ?? t('The connection was lost.')
    default: return t('The call has ended.')
  }
}

const refusals: Partial<Record<ErrorCode, string>> = {
  unreachable: t('No server answers. Check your connection.'),
  database_away: t('History and settings are not available right now. Calls still work.'),
  answered_elsewhere: t('Answered on another device.'),
  ended: t('The call has ended.'),
  not_ringing: t('The call has ended.'),
  blocked: t('You have blocked this person.'),
  suspended: t('This service is suspended. Ask whoever runs it.'),
  no_project: t('This service does not exist. Check the link.'),
  limit: t('There are too many people, links or requests right now. Try again in a minute.'),
  no_passkey: t('This passkey is not known here. Choose another one, or ask for a new invitation.'),
  last_passkey: t('Your only passkey cannot be removed. Add another device first.'),
  too_many: t('That was too much at once. Try again in a moment.'),
}

const told = ({ title, text }: Problem) => `${title}. ${text}`

export function messageOf(err: unknown): string {
  if (!(err instanceof ApiError)) return err instanceof Error ? err.message : String(err)
  return err.code === 'no_link' || err.code === 'locked' ? told(refusalOf(err)) : (refusals[err.code] ?? sentence(err.message))
}

/** The time of day for today, otherwise the date. */
export function when(time: string, now = new Date()): string {
  const at = new Date(time)
  const year = at.getFullYear() === now.getFullYear() ? undefined : 'numeric'
  return at.toLocaleString(language, at.toDateString() === now.toDateString() ? { hour: 'numeric', minute: '2-digit' } : { day: 'numeric', month: 'short', year })
}

export const dateAndTime = (time: string) => new Date(time).toLocaleString(language, { dateStyle: 'medium', timeStyle: 'short' })

export const statusLabels = { online: t('Online'), away: t('Away'), in_call: t('In a call'), dnd: t('Do not disturb'), offline: t('Offline'), unknown: t('Status not shared') }

export function presenceText(p: Presence | undefined): string {
  return p?.status === 'offline' && p.last_seen ? t('Last seen {time}', { time: when(p.last_seen) }) : statusLabels[p?.status ?? 'unknown']
}
