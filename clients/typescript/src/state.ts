// What a Phone shows. Each state is a new object, and never changes.
import type { Encryption } from './encryption.js'
import type { ApiError } from './errors.js'
import type { Connection } from './mesh.js'
import { type Call, invitationOf } from './types.js'

export interface PhoneState {
  /**
   * 'online' while the inbox is open, and 'offline' while the phone tries to open it. 'signed_out' and 'erased' are final. A guest's phone is
   * 'stopped' outside its meeting.
   */
  status: 'stopped' | 'offline' | 'online' | 'signed_out' | 'erased'
  user?: string
  /** The call that this device is in, or else the one that has rung longest. */
  call?: CurrentCall
  /** The other calls that ring. */
  waiting: Call[]
  /** The running calls that joinCall brings to this device: the user is in them on another one, or has dropped out. */
  joinable: Call[]
  /** How the last call that was current has ended. Each end is a new object. */
  ended?: EndedCall
}

/**
 * dialing → outgoing → active          a call that this device starts
 * incoming → joining → active          a call that it answers, takes with joinCall, or returns to after a restart
 * joining → early → waiting → active   a meeting: early until its host has come, and waiting until a host admits the user
 */
export type Phase = 'dialing' | 'outgoing' | 'incoming' | 'joining' | 'early' | 'waiting' | 'active'

export interface CurrentCall {
  phase: Phase
  /** The call as the mesh has it. It is missing until the mesh has answered. */
  record?: Call
  /** In the phase dialing: who is called. */
  to?: string[]
  /** Of a ring: lets the device connect before the user answers. Then answer with prepared. */
  prepare?: Connection
  /** Set in the phases outgoing and active. */
  connection?: Connection
  encryption: Encryption
  /** The microphone is to be off. Only setMuted turns it on again, so the app can apply this after every change and every reconnection. */
  muted?: boolean
}

/**
 * 'left': the user hung up or declined. 'ended': the others did. 'declined', 'busy' and 'unanswered' are of an outgoing call, 'missed' and
 * 'answered_elsewhere' of a ring. 'removed' and 'denied': a host has put the user out, or has not let them in. 'unencrypted': the phone requires
 * encryption, which the call lacks. 'failed' has an error, unless the mesh has lost the call or the user has dropped out.
 */
export type EndReason = 'left' | 'ended' | 'declined' | 'busy' | 'unanswered' | 'missed' | 'answered_elsewhere' | 'removed' | 'denied' | 'unencrypted' | 'failed'

export interface EndedCall {
  reason: EndReason
  record?: Call
  error?: ApiError
  /** With 'answered_elsewhere': this device had the call, and another one of the user has taken it. */
  moved?: boolean
}

/** Returns why a call is over for a user. taken says that this device was in it, or waited to come in. */
export function endReason(call: Call, user: string, taken: boolean): EndReason {
  const own = invitationOf(call, user)
  if (own?.removed) return own.state === 'accepted' ? 'removed' : 'denied'
  if (!taken) return own?.state === 'accepted' ? 'answered_elsewhere' : own?.state === 'declined' ? 'left' : 'missed'
  if (own?.dropped) return 'failed'
  switch (call.outcome) {
    case 'declined':
    case 'busy':
    case 'failed':
      return call.outcome
    case 'missed':
      return 'unanswered'
  }
  return 'ended'
}

/** Returns the newer of two states of one call. */
export const newer = (old: Call | undefined, next: Call): Call => (!old || next.state === 'ended' || (old.state !== 'ended' && next.version >= old.version) ? next : old)
