import { t } from '../i18n'
import type { Devices as DeviceList } from '../lobby/media'
import { Sheet } from '../ui/Sheet'
import { FloatIcon } from '../ui/icons'
import { Choice, Switch } from '../ui/options'
import { canFloat } from './screen'
import type { Session, Snapshot } from './session'

interface Props {
  session: Session
  snapshot: Snapshot
  devices: DeviceList
  onFloat(): void
  onClose(): void
}

export function SettingsPanel({ session, snapshot: s, devices, onFloat, onClose }: Props) {
  const kinds = [['audioinput', t('Microphone'), devices.microphones], ['audiooutput', t('Speaker'), devices.speakers], ['videoinput', t('Camera'), devices.cameras]] as const
  return (
    <Sheet title={t('Settings')} onClose={onClose} testid="settings-panel">
      <div className="options">
        {kinds.map(([kind, label, list]) => list.length > 0 && (
          <Choice key={kind} label={label} value={session.room.getActiveDevice(kind)} options={list.map((d, i) => [d.deviceId, d.label || t('Device {number}', { number: i + 1 })])}
            onChange={(id) => void session.adjust(kind === 'videoinput' ? 'camera' : 'microphone', (d) => d.choose(kind, id))} />
        ))}
        <Switch label={t('Blur background')} hint={t('Done on this device. It uses more battery.')} on={s.blur} onChange={(on) => void session.setBlur(on)} />
        <Switch label={t('Low bandwidth')} hint={t('Small pictures. If the sound suffers, video pauses and returns by itself.')} on={s.lowBandwidth} onChange={(on) => void session.adjust('camera', (d) => d.setLowBandwidth(on))} />
      </div>
      {canFloat && <button type="button" className="button wide" onClick={onFloat}><FloatIcon size={20} />{t('Picture in picture')}</button>}
    </Sheet>
  )
}
