import type { Settings } from '@meridian/client'
import type { FormEvent } from 'react'
import { isTranslated, t } from '../i18n'
import { Choice, Switch } from '../ui/options'
import { statusLabels } from './describe'
import { Devices } from './Devices'
import type { Phone, PhoneState } from './phone'
import { Profile } from './Profile'

const where = 'app: settings'

const pushHints = {
  unavailable: t('This browser cannot. On an iPhone, add the app to the home screen first.'),
  blocked: t('Notifications are blocked in the settings of your browser.'),
  off: t('The push service of your browser carries the ring, encrypted.'),
  on: t('The push service of your browser carries the ring, encrypted.'),
}

export function SettingsView({ phone, state: { me, connected } }: { phone: Phone; state: PhoneState }) {
  const change = (settings: Settings) => phone.change(settings, where)
  const push = phone.pushState
  const member = Boolean(phone.account.passkey)
  const eraseQuestion = member ? t('Erase your account, history, people and passkeys? You would need a new invitation.') : t('Erase your history, people and devices? This cannot be undone.')
  const blocked = me?.blocked ?? []
  const block = async (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = e.currentTarget
    if (await change({ blocked: [...blocked, String(new FormData(form).get('user')).trim()] })) form.reset()
  }
  return (
    <section aria-labelledby="settings-title">
      <div className="pane-head"><h2 id="settings-title">{t('Settings')}</h2><p>{t('Your ID: {id}', { id: phone.account.user })}</p></div>
      {me && (
        <>
          {member && <Profile phone={phone} me={me} where={where} />}
          <div className="options">
            <Choice label={t('Status')} value={me.status} options={(['online', 'away', 'dnd'] as const).map((s) => [s, statusLabels[s]])} onChange={(status) => void change({ status })} />
            <Choice label={t('Who sees it')} value={me.visible_to} options={[['contacts', t('My people')], ['everyone', t('Everyone')], ['nobody', t('Nobody')]]} onChange={(visible_to) => void change({ visible_to })} />
            {member && <Switch label={t('List me among the members')} hint={t('The other members see your name and photo, and find you by name.')} on={!me.unlisted} onChange={(listed) => void change({ unlisted: !listed })} />}
            <Switch label={t('Ring when the app is closed')} hint={pushHints[push]} on={push === 'on'} disabled={push === 'unavailable' || push === 'blocked'} onChange={(on) => void phone.setPush(on, where)} />
            <Switch label={t('Direct calls')} hint={t('Often faster between two people. The other one can learn your IP address.')} on={me.direct ?? false} onChange={(direct) => void change({ direct })} />
          </div>
          <ul className="rows" aria-label={t('Blocked people')}>
            {blocked.map((id) => (
              <li key={id} className="row">
                <span className="row-text"><strong><bdi>{id}</bdi></strong><small>{t('Blocked')}</small></span>
                <button type="button" className="button small" aria-label={t('Unblock {name}', { name: id })} onClick={() => void change({ blocked: blocked.filter((other) => other !== id) })}>{t('Unblock')}</button>
              </li>
            ))}
          </ul>
          <form className="inline-form" onSubmit={(e) => void block(e)}>
            <label className="field"><span>{t('Block a person')}</span><input name="user" placeholder={t('User ID')} autoCapitalize="none" autoComplete="off" spellCheck={false} maxLength={255} required /></label>
            <button type="submit" className="button">{t('Block')}</button>
          </form>
        </>
      )}
      {member && <Devices phone={phone} connected={connected} />}
      <div className="picker-actions">
        <button type="button" className="button" onClick={() => void phone.download()}>{t('Download my data')}</button>
        <button type="button" className="button caution" onClick={() => confirm(eraseQuestion) && void phone.erase()}>{t('Erase my data')}</button>
        <button type="button" className="button" onClick={() => void phone.signOut()}>{t('Sign out')}</button>
      </div>
      {isTranslated && <p className="search-note">{t('A language model has translated this app.')}</p>}
    </section>
  )
}
