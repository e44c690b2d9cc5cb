// Who hosts the meetings of a link, and who comes in without waiting.
import type { Link } from '@meridian/client'
import { t } from '../i18n'
import { CloseIcon } from '../ui/icons'
import { Choice } from '../ui/options'
import type { PhoneState } from './phone'

type Admission = NonNullable<Link['admission']>

const admissions: [Admission, string][] = [['hosts', t('Only hosts')], ['users', t('Signed-in users')], ['anybody', t('Anybody')]]

interface Props {
  link: Link
  state: PhoneState
  onAdmission(admission: Admission): void
  onAddHosts(): void
  onRemoveHost(user: string): void
}

export function LinkRules({ link, state, onAdmission, onAddHosts, onRemoveHost }: Props) {
  const { hosts = [], admission = 'hosts' } = link
  return (
    <div className="options">
      <Choice label={t('Who comes in without waiting')} value={admission} options={admissions} onChange={onAdmission} />
      {hosts.map((user) => {
        const name = state.presence[user]?.name || user
        return (
          <div className="option" key={user}>
            <span><bdi>{name}</bdi><small>{t('Co-host')}</small></span>
            <button type="button" className="icon-button" aria-label={t('Remove the co-host {name}', { name })} onClick={() => onRemoveHost(user)}><CloseIcon size={18} /></button>
          </div>
        )
      })}
      <div className="option">
        <span><small>{t('Co-hosts can start the meeting without you.')} {t('Send them the link yourself.')}</small></span>
        <button type="button" className="button small" onClick={onAddHosts}>{t('Add co-hosts')}</button>
      </div>
    </div>
  )
}
