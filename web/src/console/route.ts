// The console's views and their addresses. All that a view depends on is in the hash, so that it can be passed on and the back button works.
import { useMemo, useSyncExternalStore } from 'react'

const keys = [
  'projects', // the page of this project; empty for the list
  'users', 'operators', 'account', // these views
  'audit', // the audit log, searched for this text
  'invite', // the code of an operator's invitation
  'month', // the month of usage, such as 2026-12
  'project', // the project whose rooms and sessions the operator sees; without it the default one
  'room', // the mesh, with this live room open
  'sessions', // the search for this person, room or call; empty for anybody
  'day', // the local day to search, such as 2026-12-29
  'hours', // the period of the overview
  'alone', // the overview is of the default project, not of all
  'bad', // only bad sessions are listed
  'meeting', // the time axis of a meeting in this room
  'at', // a moment of that meeting; without it the latest
  'from', 'to', // a part of that meeting, to be loaded alone
  'near', // the time that the operator asks about
  'session', // the session whose charts are open
  'zoom', // the stretch in view: two times with a slash between them
] as const

export type Route = Partial<Record<(typeof keys)[number], string>>

export type View = 'mesh' | 'sessions' | 'projects' | 'users' | 'operators' | 'audit' | 'account'

/** A project's administrator has no view of the mesh. */
export function viewOf(route: Route, isOperator: boolean): View {
  if (route.sessions !== undefined || route.meeting !== undefined) return 'sessions'
  const named = (['users', 'operators', 'audit', 'account'] as const).find((view) => route[view] !== undefined)
  if (named) return named
  return isOperator && route.projects === undefined ? 'mesh' : 'projects'
}

export function routeOf(hash: string): Route {
  const params = new URLSearchParams(hash.slice(1))
  if (['', 'default'].includes(params.get('project') ?? '')) params.delete('project')
  return Object.fromEntries(keys.filter((key) => params.has(key)).map((key) => [key, params.get(key)]))
}

export function hashOf(route: Route): string {
  const params = new URLSearchParams(keys.flatMap((key) => (route[key] === undefined ? [] : [[key, route[key]]])))
  return `#${params.toString().replaceAll('%3A', ':').replaceAll('%2F', '/')}`
}

/** Shows a view, and adds it to the browser's history. The page keeps its scroll position. */
export function go(route: Route) {
  const hash = hashOf(route)
  if (hash === (location.hash || '#')) return
  history.pushState(null, '', hash === '#' ? location.pathname + location.search : hash)
  dispatchEvent(new HashChangeEvent('hashchange'))
}

function watchHash(changed: () => void) {
  addEventListener('hashchange', changed)
  return () => removeEventListener('hashchange', changed)
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(watchHash, () => location.hash)
  return useMemo(() => routeOf(hash), [hash])
}
