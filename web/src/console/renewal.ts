// A token from a sign-in at the identity provider lasts minutes. Views keep the first one, so that a renewal disturbs
// none, and each request exchanges it for the latest.

const storageKey = 'console.renewal'
const retryMs = 10_000
const timeoutMs = 8000
/** The part of a token's lifetime after which it is renewed. */
const renewAt = 0.8

/** The mesh's answer to a sign-in. */
export interface Tokens {
  token: string
  expires_in: number
  refresh_token: string
}

/** What the provider's token endpoint needs for a new ID token. */
export interface Grant {
  url: string
  client_id: string
  refresh_token: string
}

interface Renewal {
  first: string
  tokens: Tokens
  grant: Grant
  dueAt: number
}

function stored(): Renewal | null {
  try {
    return JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as Renewal | null
  } catch {
    return null // The browser allows no storage, and so no sign-in at a provider.
  }
}

function store(first: string, tokens: Tokens, grant: Grant, dueInMs = tokens.expires_in * 1000 * renewAt) {
  sessionStorage.setItem(storageKey, JSON.stringify({ first, tokens, grant, dueAt: Date.now() + dueInMs }))
}

export const keepRenewed = (tokens: Tokens, grant: Grant) => store(tokens.token, tokens, grant)

export function stopRenewing() {
  if (stored()) sessionStorage.removeItem(storageKey)
}

async function post<T>(url: string, body: BodyInit, headers?: HeadersInit): Promise<T> {
  const res = await fetch(url, { method: 'POST', body, headers, signal: AbortSignal.timeout(timeoutMs) })
  if (!res.ok) throw new Error(`status ${res.status}`)
  return (await res.json()) as T
}

/** After a failure the token runs out, and the console asks for another sign-in. */
async function renew({ first, tokens, grant }: Renewal): Promise<void> {
  let dueInMs: number | undefined
  try {
    const { url, ...form } = grant
    const vouched = await post<{ id_token: string; refresh_token?: string }>(
      url, new URLSearchParams({ grant_type: 'refresh_token', ...form }))
    if (vouched.refresh_token) grant = { ...grant, refresh_token: vouched.refresh_token }
    const body = JSON.stringify({ id_token: vouched.id_token, refresh_token: tokens.refresh_token })
    tokens = await post<Tokens>('v1/console/sign-in/refresh', body, { 'Content-Type': 'application/json' })
  } catch {
    dueInMs = retryMs
  }
  if (stored()?.first === first) store(first, tokens, grant, dueInMs)
}

let running: Promise<void> | undefined

/** Returns the token to send in the place of one. */
export async function latestToken(token: string): Promise<string> {
  const renewal = stored()
  if (renewal?.first !== token) return token
  if (Date.now() >= renewal.dueAt) await (running ??= renew(renewal).finally(() => (running = undefined)))
  return stored()?.tokens.token ?? token
}
