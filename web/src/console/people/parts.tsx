// Small parts that the views of people share.
import { asText, count, timeText } from '../format'
import type { Account } from './answers'

export function Name({ of: { name, user } }: { of: Account }) {
  return <><bdi>{asText(name)}</bdi> <small className="console-id"><bdi>{asText(user)}</bdi></small></>
}

export function SignIns({ of: { passkeys, devices, invited_until: until } }: { of: Account }) {
  const invitation = until && (new Date(until) > new Date() ? `invited until ${timeText(until)}` : 'invitation expired')
  return [passkeys.length > 0 && `${count(passkeys.length, 'passkey')}, ${count(devices.length, 'device')}`, invitation].filter(Boolean).join('; ')
}

export function Field({ label, name, required }: { label: string; name: string; required?: boolean }) {
  return (
    <label className="login-field">
      <span>{label}</span>
      <input name={name} required={required} autoComplete="off" spellCheck={false} />
    </label>
  )
}

export const textOf = (form: HTMLFormElement, name: string) => (new FormData(form).get(name) as string | null)?.trim() ?? ''
