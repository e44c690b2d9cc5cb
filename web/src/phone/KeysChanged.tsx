import { t } from '../i18n'
import { scoped } from '../project'
import { CloseIcon, LockIcon } from '../ui/icons'
import { dateAndTime } from './describe'
import { keyChanges } from './members'
import type { PhoneState } from './phone'
import { useStored } from './stored'

/** Names those who have come back by a new invitation, each until the user dismisses it. */
export function KeysChanged({ user, state }: { user: string; state: PhoneState }) {
  const [stored, store] = useStored(scoped(`meridian.keys-changed.${user}`))
  const dismissed = new URLSearchParams(stored)
  const dismiss = (other: string, at: string) => {
    dismissed.set(other, at)
    store(dismissed.toString())
  }
  return keyChanges(user, state).filter((c) => dismissed.get(c.user) !== c.at).map(({ user: other, name, at }) => (
    <div key={other} className="note warning" role="status" data-testid="keys-changed">
      <LockIcon size={20} />
      <span>{t('{name} has new keys since {time}, from a new invitation. Make sure in your next call that it is the same person.', { name, time: dateAndTime(at) })}</span>
      <button type="button" className="icon-button" aria-label={t('Dismiss')} onClick={() => dismiss(other, at)}><CloseIcon size={18} /></button>
    </div>
  ))
}
