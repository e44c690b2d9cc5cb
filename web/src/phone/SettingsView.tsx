import type { Settings } from '@meridian/client'
import { isTranslated, t } from '../i18n'
import { Choice, Switch } from '../ui/options'
import { Blocked } from './Blocked'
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

export function SettingsView({ phone, state }: { phone: Phone; state: PhoneState }) {
  const { me, connected } = state
  const change = (settings: Settings) => phone.change(settings, where)
  const push = phone.pushState
  const member = Boolean(phone.account.passkey)
  const eraseQuestion = member ? t('Erase your account, history, people and passkeys? You would need a new invitation.') : t('Erase your history, people and devices? This cannot be undone.')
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
            <Switch label={t('Direct calls')} hint={t('Only with your people. Often faster, but the other person learns your IP address.')} on={me.direct ?? false} onChange={(direct) => void change({ direct })} />
          </div>
          <Blocked phone={phone} state={state} />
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
