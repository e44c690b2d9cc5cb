// What the calls API sends and takes, with the field names of its OpenAPI description.
import type { components, paths } from './schema.js'

type Schemas = components['schemas']
export type Account = Schemas['Account']
/** The link and the QR code that add a device. */
export type AccountLink = Schemas['InvitationLink']
export type AppInfo = Schemas['App']
export type Call = Schemas['Call']
export type Erasure = Schemas['Erasure']
export type InboxMessage = Schemas['InboxMessage']
export type Invitation = Schemas['Invitation']
export type Link = Schemas['Link']
export type LinkRules = Pick<Link, 'hosts' | 'admission'>
/** Adds and removes users, and leaves the others alone. */
export type ListEdit = Schemas['ListEdit']
export type Measured = Schemas['Measured']
export type Meeting = Schemas['Meeting']
export type Member = Schemas['Member']
/** Whose an invitation to an account is, and the options for its passkey. */
export type OpenedInvitation = paths['/v1/sign-in/invitation']['post']['responses'][200]['content']['application/json']
export type Presence = Schemas['Presence']
export type PushAddress = Schemas['Address']
export type Refusal = Schemas['Refusal']
export type Settings = Schemas['Settings']
export type SignInTokens = Schemas['Tokens']
export type User = Schemas['User']

export const invitationOf = (call: Call, user: string): Invitation | undefined => call.invitations.find((i) => i.user === user)

/** Reports whether somebody has accepted and not left. */
export const isIn = (i: Invitation | undefined): boolean => i?.state === 'accepted' && !i.left_at
