// How a named operator signs in: with a passkey, which the client library keeps renewed, or at the identity provider.
import { PasskeySignIn } from '@meridian/client/passkeys'
import { deviceName } from '../devicename'
import { withRefreshToken } from '../oidc'
import { fetchJSON } from './answer'
import { keepRenewed, type Tokens } from './renewal'

export type RoleName = 'administrator' | 'project-administrator' | 'support'

export interface Role {
  role: RoleName
  /** Absent for all projects. */
  project?: string
}

/** GET /v1/console/me. */
export interface Me extends Role {
  user: string
  name: string
  projects: { id: string; name?: string }[]
}

/** GET /v1/console/sign-in. Without a URL the mesh has no named operators. */
export interface Ways {
  url?: string
  oidc?: { issuer: string; client_id: string; token_path?: string }
}

export const roleLabels: Record<RoleName, string> = { administrator: 'Administrator', 'project-administrator': 'Project administrator', support: 'Support' }

export const roleText = ({ role, project }: Role) => `${roleLabels[role]}${project ? ` of ${project}` : ''}`

const home = () => new URL('.', location.href).href

export const fetchWays = (signal?: AbortSignal) => fetchJSON<Ways>('v1/console/sign-in', '', signal, fetch)

function claimsOf(token: string): { iss?: string; meridianDevice?: string } {
  try {
    return (JSON.parse(atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'))) as object | null) ?? {}
  } catch {
    return {}
  }
}

export const isNamed = (token: string) => claimsOf(token).iss === 'meridian-console'

let made: PasskeySignIn | undefined

/** Its items have a prefix, because the app at the same origin has its own device ID and nodes. */
export function passkeys(): PasskeySignIn {
  return (made ??= new PasskeySignIn({
    urls: home(), path: '/v1/console/sign-in', deviceName: deviceName(navigator),
    storage: {
      getItem: (key) => localStorage.getItem(`console.${key}`),
      setItem: (key, value) => localStorage.setItem(`console.${key}`, value),
      removeItem: (key) => localStorage.removeItem(`console.${key}`),
    },
  }))
}

/** Ends the sign-in of a token at the mesh, and reports whether that is known to have worked. */
export function signOut(token: string): Promise<boolean> {
  return fetchJSON(`v1/console/account/devices/${encodeURIComponent(claimsOf(token).meridianDevice ?? '')}`, token, undefined, fetch, undefined, { method: 'DELETE' }).then(() => true, () => false)
}

async function provider() {
  const [{ url, oidc }, library] = await Promise.all([fetchWays(), import('oidc-client-ts')])
  if (!url || !oidc) throw new Error('The console has no identity provider.')
  return new library.UserManager({
    authority: oidc.issuer, client_id: oidc.client_id, redirect_uri: url, automaticSilentRenew: false,
    metadataSeed: oidc.token_path ? { token_endpoint: new URL(`.${oidc.token_path}`, home()).href } : undefined, // The node adds the client's secret.
    stateStore: new library.WebStorageStateStore({ prefix: 'console.oidc.', store: sessionStorage }),
    userStore: new library.WebStorageStateStore({ store: new library.InMemoryWebStorage() }),
  })
}

/** Leaves the page. The provider returns to it with a code. */
export async function leaveForProvider(): Promise<void> {
  const p = await provider()
  await p.signinRedirect({ ...(await withRefreshToken(p)), state: location.hash })
}

export const isBackFromProvider = () => new URLSearchParams(location.search).has('state')

/** Returns the operator's token for the code in the page's URL, and goes back to the view from which the operator has left. */
export async function finishAtProvider(): Promise<string> {
  const url = location.href
  history.replaceState(null, '', location.pathname)
  const p = await provider()
  const { id_token, refresh_token, state } = await p.signinRedirectCallback(url)
  if (typeof state === 'string') history.replaceState(null, '', location.pathname + state)
  const body = { id_token, device_name: deviceName(navigator) }
  const sending = { method: 'POST', body } as const
  const tokens = await fetchJSON<Tokens>('v1/console/sign-in/oidc', '', undefined, fetch, undefined, sending)
  const endpoint = await p.metadataService.getTokenEndpoint(false)
  if (refresh_token) keepRenewed(tokens, { url: endpoint, client_id: p.settings.client_id, refresh_token })
  return tokens.token
}

/** Says why a step of signing in has failed. */
export function reasonOf(err: unknown): string {
  if (err instanceof DOMException && err.name === 'NotAllowedError') return 'The passkey was not confirmed: try again'
  if (err instanceof DOMException && err.name === 'InvalidStateError') return 'This device has one of your passkeys already: sign in with it'
  const { message, hint } = err as { message?: string; hint?: string }
  return [message, hint].filter(Boolean).join(': ')
}
