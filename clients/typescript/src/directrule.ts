// Who may learn whose addresses: the rule of a call's direct path.
import type { DirectRule } from './direct.js'
import type { Call, User } from './types.js'

/**
 * Returns the rule for a call of the user me: 'no_worse' with a contact, and that of others with anybody else. It is always 'never' if the operator
 * or one of the users forbids direct calls, and with somebody who is blocked.
 */
export function directRule(call: Call, me: User | undefined, others: DirectRule = 'never'): DirectRule {
  const people = call.invitations.map((i) => i.user).filter((user) => user !== me?.id)
  if (!call.direct || call.state === 'ended' || me?.direct === false || people.some((user) => me?.blocked?.includes(user))) return 'never'
  return me && people.every((user) => me.contacts?.includes(user)) ? 'no_worse' : others
}
