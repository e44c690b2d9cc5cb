// The project that the page serves. The browser keeps each project's accounts, keys and push subscription apart, since two projects can both
// have a user "alice". The default project is undefined here, and keeps its data under the names that it has without projects.
import type { Storage } from '@meridian/client'
import { payload } from './access'

const idOf = (text: string | null | undefined) => (text && text !== 'default' ? text : undefined)

/** Returns the project of the API key that has signed a token. A token of an identity provider, or one that is malformed, is of otherwise. */
export function projectOfToken(token: string, otherwise: string | undefined): string | undefined {
  const issuer = payload(token)?.iss
  return typeof issuer !== 'string' || /^https?:/.test(issuer) ? otherwise : idOf(/^mpk_([a-z0-9-]+)_.{12}$/.exec(issuer)?.[1])
}

/** Returns the project of a URL. A token or the code of a meeting names its own, which outranks the parameter. */
export function projectOf(search: string, hash: string): string | undefined {
  const named = idOf(new URLSearchParams(search).get('project'))
  const secret = (name: string) => new URLSearchParams(hash.slice(1)).get(name)?.trim()
  const [token, code] = [secret('user') || secret('token'), secret('join')]
  if (token) return projectOfToken(token, named)
  return code ? idOf(/^(.+)-/.exec(code)?.[1]?.toLowerCase()) : named
}

export const project = projectOf(globalThis.location?.search ?? '', globalThis.location?.hash ?? '')

/** Returns the name under which the browser keeps something of the page's project. */
export const scoped = (name: string) => (project ? `${encodeURIComponent(project)}/${name}` : name)

/** Returns the storage for the client library, or undefined if its own will do. A browser that blocks localStorage gets memory. */
export function libraryStorage(): Storage | undefined {
  if (!project) return undefined
  try {
    const storage = localStorage
    return { getItem: (name) => storage.getItem(scoped(name)), setItem: (name, value) => storage.setItem(scoped(name), value), removeItem: (name) => storage.removeItem(scoped(name)) }
  } catch {
    const items = new Map<string, string>()
    return { getItem: (name) => items.get(name), setItem: (name, value) => items.set(name, value), removeItem: (name) => items.delete(name) }
  }
}

/** Returns a URL with the parameter of a project, or without one for the default project. */
export function withProject(href: string, id: string | undefined): string {
  const url = new URL(href)
  if (id) url.searchParams.set('project', id)
  else if (url.searchParams.has('project')) url.searchParams.delete('project')
  return url.href
}

/** Makes the URL name the page's project, so that a reload stays in it, and so does the app once it is installed. */
export function declareProject(): void {
  const href = withProject(location.href, project)
  if (href !== location.href) history.replaceState(history.state, '', href)
  // This manifest has no start_url, so the app opens at the URL from which it was installed.
  if (project) document.querySelector('link[rel=manifest]')?.setAttribute('href', './manifest-project.json')
}
