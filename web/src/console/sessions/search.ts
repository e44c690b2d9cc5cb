// Finds sessions by one text, which may be a person, a room, a call or a session.
import { FetchError } from '../answer'
import { defaultId } from '../projects/answers'
import type { Route } from '../route'
import type { Ask, Detail, List, Summary } from './answers'
import { clamp, distance, iso, minute, momentAt, momentOf, stretchOf, type Stretch } from './time'

export const aroundMs = 15 * minute
export const firstRows = 20
const pageSize = 200
/** The node examines a bounded number of sessions for a page, so a filter may need several. */
const maxPages = 5

export interface Found {
  sessions: Summary[]
  /** There are earlier sessions that were not examined. */
  more: boolean
  /** The project of a session that was found by its ID. */
  project?: string
  notStored?: string
}

/** Returns the period that a route searches, or undefined for any time. */
export function periodOf({ near, day }: Route): Stretch | undefined {
  const at = momentOf(near)
  if (at !== undefined) return { from: at - aroundMs, to: at + aroundMs }
  const [from, last] = day ? [momentAt(day, '00:00', 0), momentAt(day, '23:59', 0)] : []
  return from === undefined || last === undefined ? undefined : { from, to: last + minute }
}

/** Names no project, so that the node looks in all that the token opens. */
async function byId(ask: Ask, id: string): Promise<Found | undefined> {
  try {
    const { session, project = defaultId } = await ask<Detail>(`/${id}`, { project: undefined })
    return { sessions: [session], more: false, project }
  } catch (err) {
    if (!(err instanceof FetchError && err.status === 404)) throw err
  }
}

/**
 * An operator is often told just a name, so a text that is no session, user, identity, room or call is taken for a part of a name. The
 * sessions nearest to the route's time come first, and otherwise the latest.
 */
export async function search(ask: Ask, route: Route): Promise<Found> {
  const text = route.sessions ?? ''
  const one = /^PA_[\w-]+$/.test(text) && (await byId(ask, text))
  if (one) return one

  const period = periodOf(route)
  const load = async (filter: Record<string, string | undefined>) => {
    let all: List = { sessions: [] }
    for (let i = 0; i === 0 || (all.next && i < maxPages && all.sessions.length < firstRows); i++) {
      const page = await ask<List>('', { ...filter, from: period && iso(period.from), to: period && iso(period.to), limit: String(pageSize), after: all.next })
      all = { ...page, sessions: [...all.sessions, ...page.sessions] }
    }
    return all
  }
  const bad = route.bad && 'true'
  const exact = await Promise.all((text ? ['user', 'room', 'call'] : []).map(async (key) => {
    const list = await load({ [key]: text })
    return list.sessions.length === 0 ? [] : [bad ? await load({ [key]: text, bad }) : list]
  })).then((lists) => lists.flat())
  const lists = exact.length > 0 ? exact : [await load({ search: text, bad })]
  const found: Found = { sessions: lists.flatMap((l) => l.sessions), more: lists.some((l) => l.next), notStored: lists[0]?.not_stored }

  const near = momentOf(route.near)
  const far = (s: Summary) => (near === undefined ? 0 : distance(stretchOf(s.began, s.until), near))
  found.sessions = [...new Map(found.sessions.map((s) => [s.session, s])).values()].sort((a, b) => far(a) - far(b) || Date.parse(b.began) - Date.parse(a.began))
  return found
}

/** Returns the route to the meeting of a session that was found, with its charts open. */
export function routeTo(s: Summary, near?: string): Route {
  const stay = stretchOf(s.began, s.until)
  return { meeting: s.room, at: iso(clamp(momentOf(near) ?? stay.from, stay)), near, session: s.session }
}
