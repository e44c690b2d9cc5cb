// What the page says about a call's encryption.
import type { Encryption } from '@meridian/client'
import { language, t } from '../i18n'
import type { Problem } from '../problems'
import type { Purpose } from '../recording/consent'

export interface LockView {
  /** Only 'on' shows a lock. 'partial': this device encrypts, but those in names do not. */
  status: Encryption['status'] | 'partial'
  /** 'unreadable': those in names send with a key that this device does not have. */
  reason?: Encryption['reason'] | 'unreadable'
  /** Tells the reason 'recording' apart. It is undefined until that or the broadcast has begun. */
  purpose?: Purpose
  names: string[]
  /** The key is the passphrase of a link. */
  passphrase: boolean
  code?: string
  /** The names of those who come with another key than in earlier calls. */
  newDevices: string[]
}

export const listOf = (names: string[]) => new Intl.ListFormat(language).format(names)

/** Returns the few words of the pill. */
export function lockLabel({ status }: LockView): string {
  return { on: t('Encrypted'), pending: t('Securing…'), partial: t('Partly encrypted'), off: t('Not encrypted'), broken: t('Encryption failed') }[status]
}

const purposeTexts = {
  recorded: t('The call is being recorded, so the servers can see and hear it.'),
  broadcast: t('The call is being broadcast, so the servers can see and hear it.'),
  both: t('The call is being broadcast and recorded, so the servers can see and hear it.'),
  unknown: t('Encryption is off for a broadcast or a recording, so the servers can see and hear the call.'),
}

/** Returns who can hear the call, and why. */
export function lockText({ status, reason, purpose, names, passphrase }: LockView): string {
  if (status === 'on') {
    return passphrase ? t('Only people with the invite link can see and hear this call.') : t('Only the people in this call can see and hear it. The servers cannot.')
  }
  if (status === 'partial') return t('The servers can see and hear {names}.', { names: listOf(names) })
  switch (reason) {
    case 'recording': return purposeTexts[purpose ?? 'unknown']
    case 'agent': return t('An assistant is in the call, so the servers can see and hear it.')
    case 'participant': return t('Somebody has joined without an invitation, so the servers can see and hear the call.')
    case 'device': return t('Somebody’s device cannot encrypt, so the servers can see and hear the call.')
    case 'this_device': return t('This browser cannot encrypt, so the servers can see and hear the call.')
    case 'mesh': return t('The servers do not pass keys on at present, so they can see and hear the call.')
    case 'replaced': return t('A key was replaced on its way. Somebody may be trying to listen in. Hang up, and call again.')
    case 'no_key': return t('No key for this call has arrived. The others may not hear you. If this stays, hang up and call again.')
    case 'unreadable': return t('This device does not have the key of {names}. If this stays, hang up and call again.', { names: listOf(names) })
    case undefined: return t('The devices in this call are agreeing on a key.')
  }
}

/** Returns the notice for a call whose encryption has turned off, has broken or has returned. */
export function lockNotice(lock: LockView): Problem {
  const title = lock.status === 'on' ? t('The call is now encrypted end to end') : lock.status === 'off' ? t('The call is not encrypted end to end') : t('The call’s encryption has failed')
  return { title, text: lockText(lock) }
}
