// The accounts of operators and users. The types have those fields of internal/account and node/api that the console uses.
import type { Role } from '../operator'

export interface Account {
  user: string
  name: string
  /** The end of an invitation that is not used yet. */
  invited_until?: string
  devices: { id: string; name?: string; signed_in_at: string; renewed_at: string; current?: boolean }[]
  passkeys: { id: string; name?: string; synced: boolean; created_at: string; used_at: string }[]
}

export interface Operator extends Account, Role {
  /** The operator signs in at the identity provider. */
  oidc?: boolean
  project_deleted?: boolean
  /** A backup was restored, and the operator cannot sign in until the role is set again. */
  held?: boolean
}

export interface Link {
  name: string
  kind: 'new' | 'device' | 'recovery'
  url: string
  /** The URL as an image. */
  qr: string
  expires_at: string
}

/** A node whose part an answer lacks. */
export interface Missing {
  node: string
  problem: string
}

export const missingText = (missing: Missing[]) => `It lacks the part of ${missing.map((m) => `${m.node} (${m.problem})`).join(', ')}.`

/** DELETE /v1/users/{id}. */
export interface Receipt {
  nodes_not_reached: string[]
}

const folded = (name: string) => name.normalize('NFC').toLowerCase().split(/\s+/).join(' ')

/** Returns the accounts whose name a text is, unless it is the ID of one. */
export function namedBy(text: string, accounts: Account[]): Account[] {
  return accounts.some((a) => a.user === text) ? [] : accounts.filter((a) => folded(a.name) === folded(text))
}
