// Who is signed in. The browser keeps all accounts of each project; the parameter 'app' says which one a window uses.
import { scoped } from '../project'
import { forgetData } from './dataused'

export interface Account {
  user: string
  /** Of the application, or of a demo user. Undefined if the identity provider or a passkey gives tokens. */
  token?: string
  /** When a member of the project has signed in with a passkey. It tells one sign-in from the next. */
  passkey?: number
  device: string
  region?: string
  /** A made-up account, which a new window does not sign in with by itself. */
  demo?: boolean
}

const key = scoped('meridian.accounts')

/** For a browser that blocks its storage. */
let remembered: Account[] = []

function load(): Account[] {
  try {
    const list: unknown = JSON.parse(localStorage.getItem(key) ?? '[]')
    return Array.isArray(list) ? list.filter((a): a is Account => typeof a?.user === 'string' && typeof a?.device === 'string') : []
  } catch {
    return remembered
  }
}

function store(list: Account[]): void {
  remembered = list
  try {
    localStorage.setItem(key, JSON.stringify(list))
  } catch {
    // full or blocked
  }
}

/** Returns the account of a user, or else the latest one that a window may use without asking. */
export function findAccount(user: string | undefined): Account | undefined {
  const installed = matchMedia('(display-mode: standalone)').matches
  return load().find((a) => (user ? a.user === user : installed || !a.demo))
}

/** Returns the account that has signed in with a passkey. There is at most one. */
export const findMember = () => load().find((a) => a.passkey)

/** Keeps an account. A user who signs in again keeps the device. */
export function saveAccount(fields: Omit<Account, 'device'> & { device?: string }): Account {
  const random = [...crypto.getRandomValues(new Uint8Array(12))].map((b) => b.toString(16).padStart(2, '0')).join('')
  const account = { ...fields, device: fields.device ?? findAccount(fields.user)?.device ?? `web-${random}` }
  store([account, ...load().filter((a) => a.user !== account.user)])
  return account
}

export function forgetAccount(user: string): void {
  store(load().filter((a) => a.user !== user))
  forgetData(user)
  try {
    localStorage.removeItem(scoped(`meridian.recorded.${user}`)) // The page of release 0.2 kept a call's token there.
  } catch {
    // blocked
  }
}
