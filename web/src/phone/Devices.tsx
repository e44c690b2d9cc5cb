// The devices and passkeys of a member.
import type { Account, AccountLink } from '@meridian/client'
import { useCallback, useEffect, useState } from 'react'
import { t } from '../i18n'
import { DeviceIcon, KeyIcon } from '../ui/icons'
import { Sheet } from '../ui/Sheet'
import { copyLink } from '../ui/share'
import { dateAndTime, messageOf, when } from './describe'
import type { Phone } from './phone'

/** How often the list is loaded while a link waits for its device. */
const pollMs = 3000
/** How often it is loaded otherwise. A device that was removed may sign in again with its passkey. */
const watchMs = 10_000

const titleOf = (of: { name?: string }) => of.name || t('Unnamed device')

export function Devices({ phone, connected }: { phone: Phone; connected: boolean }) {
  const { api } = phone.client
  const [account, setAccount] = useState<Account>()
  const [problem, setProblem] = useState<string>()
  const [link, setLink] = useState<AccountLink & { before: Account }>()
  const [busy, setBusy] = useState(false)
  const load = useCallback(() => api.account().then((loaded) => (setAccount(loaded), setProblem(undefined), loaded), (err: unknown) => void setProblem(messageOf(err))), [api])
  useEffect(() => void load(), [load, connected])
  useEffect(() => {
    const timer = setInterval(() => void (document.hidden || load()), watchMs)
    return () => clearInterval(timer)
  }, [load])
  useEffect(() => {
    if (!link) return
    let open = true
    const timer = setInterval(() => void load().then((now) => {
      const added = now?.devices.find((d) => !link.before.devices.some((old) => old.id === d.id && old.signed_in_at === d.signed_in_at))
      if (!added || !open) return
      setLink(undefined)
      phone.say(t('{name} is signed in now.', { name: titleOf(added) }))
    }), pollMs)
    return () => {
      open = false
      clearInterval(timer)
    }
  }, [link, load, phone])

  const act = async (f: () => Promise<unknown>) => {
    setBusy(true)
    await phone.attempt(f)
    await load()
    setBusy(false)
  }
  const add = () => void act(async () => setLink({ before: await api.account(), ...(await api.addDevice()) }))
  const removeDevice = ({ id, ...device }: Account['devices'][number]) => {
    if (confirm(t('Sign {name} out? If it is lost, also remove its passkey.', { name: titleOf(device) }))) void act(() => api.signOutDevice(id))
  }
  const removePasskey = ({ id, ...passkey }: Account['passkeys'][number]) => {
    if (confirm(t('Remove the passkey of {name}? Other devices that signed in with it are signed out.', { name: titleOf(passkey) }))) void act(() => api.removePasskey(id))
  }
  const own = account?.devices.find((d) => d.current)
  return (
    <>
      <h3 id="devices-title">{t('Devices')}</h3>
      {problem && <p className="note" role="alert"><span>{problem}</span><button type="button" className="button small" onClick={() => void load()}>{t('Try again')}</button></p>}
      <ul className="rows" aria-labelledby="devices-title" data-testid="devices">
        {account?.devices.map((d) => (
          <li key={d.id} className="row">
            <span className="row-icon"><DeviceIcon /></span>
            <span className="row-text"><strong><bdi>{titleOf(d)}</bdi></strong><small>{d.current ? t('This device') : t('Signed in {time}', { time: dateAndTime(d.signed_in_at) })}</small></span>
            {!d.current && <button type="button" className="button small caution" disabled={busy} aria-label={t('Remove {name}', { name: titleOf(d) })} onClick={() => removeDevice(d)}>{t('Remove')}</button>}
          </li>
        ))}
      </ul>
      <button type="button" className="button" aria-haspopup="dialog" data-testid="add-device" data-opens-sheets disabled={busy} onClick={add}>{t('Add a device')}</button>
      {account && <h3>{t('Passkeys')}</h3>}
      <ul className="rows" aria-label={t('Passkeys')} data-testid="passkeys">
        {account?.passkeys.map((p) => (
          <li key={p.id} className="row">
            <span className="row-icon"><KeyIcon /></span>
            <span className="row-text">
              <strong><bdi>{titleOf(p)}</bdi></strong>
              <small>{[p.id === own?.passkey ? t('Used by this device') : t('Created {time}', { time: dateAndTime(p.created_at) }), p.synced && t('Synced')].filter(Boolean).join(' · ')}</small>
            </span>
            {account.passkeys.length > 1 && <button type="button" className="button small caution" disabled={busy} aria-label={t('Remove the passkey of {name}', { name: titleOf(p) })} onClick={() => removePasskey(p)}>{t('Remove')}</button>}
          </li>
        ))}
      </ul>
      {account?.passkeys.length === 1 && <p className="panel-hint">{t('Your only passkey cannot be removed. Add another device first.')}</p>}
      {link && <LinkSheet key={link.url} link={link} onRenew={add} onClose={() => setLink(undefined)} />}
    </>
  )
}

/** A link lasts so long. It is counted from its arrival, since this device's clock may be wrong. */
const linkMs = 10 * 60_000

function LinkSheet({ link, onRenew, onClose }: { link: AccountLink; onRenew(): void; onClose(): void }) {
  const [expired, setExpired] = useState(false)
  const [copied, setCopied] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setExpired(true), linkMs)
    return () => clearTimeout(timer)
  }, [])
  return (
    <Sheet title={t('Add a device')} onClose={onClose} testid="device-link">
      {expired ? (
        <div className="sheet-stack">
          <p role="alert">{t('Your link has expired')}</p>
          <button type="button" className="button primary" onClick={onRenew}>{t('Try again')}</button>
        </div>
      ) : (
        <div className="sheet-stack">
          <p>{t('Scan this code with the camera of your other device, or open the link there.')}</p>
          <img className="qr" src={link.qr} alt={t('QR code of the link')} />
          <label className="field"><span>{t('Link')}</span><input dir="ltr" readOnly value={link.url} onFocus={(e) => e.target.select()} /></label>
          <button type="button" className="button" aria-live="polite" onClick={() => void copyLink(link.url).then(setCopied)}>{copied ? t('Link copied') : t('Copy link')}</button>
          <p className="panel-hint">{t('It works once, until {time}. Whoever opens it can sign in as you, so give it to nobody.', { time: when(link.expires_at) })}</p>
        </div>
      )}
    </Sheet>
  )
}
