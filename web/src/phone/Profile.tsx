import type { User } from '@meridian/client'
import { type ChangeEvent, type FormEvent, useRef, useState } from 'react'
import { t } from '../i18n'
import { Avatar } from '../ui/Avatar'
import type { Phone } from './phone'

/** The photo and the name of a member. */
export function Profile({ phone, me, where }: { phone: Phone; me: User; where: string }) {
  const file = useRef<HTMLInputElement>(null)
  const [busy, setBusy] = useState(false)
  const [typed, setTyped] = useState<string>()
  const name = (typed ?? me.name ?? '').trim()
  const setPhoto = (photo: Blob | undefined) => {
    setBusy(true)
    void phone.setPhoto(photo).then(() => setBusy(false))
  }
  const chosen = ({ target }: ChangeEvent<HTMLInputElement>) => {
    if (target.files?.[0]) setPhoto(target.files[0])
    target.value = '' // so that the same file can be chosen again
  }
  const rename = async (e: FormEvent) => {
    e.preventDefault()
    if (await phone.change({ name }, where)) setTyped(undefined)
  }
  return (
    <>
      <div className="profile" data-testid="profile" aria-busy={busy}>
        <Avatar id={me.id} name={me.name || me.id} />
        <div className="picker-actions">
          <button type="button" className="button" disabled={busy} onClick={() => file.current?.click()}>{t('Choose a photo')}</button>
          {me.photo && <button type="button" className="button" disabled={busy} onClick={() => setPhoto(undefined)}>{t('Remove the photo')}</button>}
        </div>
        <input ref={file} type="file" accept="image/jpeg,image/png,image/webp" hidden onChange={chosen} />
      </div>
      <form className="inline-form" onSubmit={(e) => void rename(e)}>
        <label className="field"><span>{t('Your name')}</span><input dir="auto" autoComplete="name" maxLength={64} required value={typed ?? me.name ?? ''} onChange={(e) => setTyped(e.target.value)} /></label>
        <button type="submit" className="button" disabled={!name || name === me.name}>{t('Save')}</button>
      </form>
    </>
  )
}
