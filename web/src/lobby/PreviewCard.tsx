import { useCallback, useEffect, useRef } from 'react'
import { t } from '../i18n'
import { hue, initials } from '../names'
import { ProblemNote } from '../ui/ProblemNote'
import { CameraIcon, CameraOffIcon, ChevronIcon, MicIcon, MicOffIcon } from '../ui/icons'
import { Switch } from '../ui/options'
import { type Preview, useLevel } from './media'

export interface DeviceState extends Preview {
  /** The user may send it in this call. */
  allowed: boolean
  on: boolean
  toggle(): void
  list: MediaDeviceInfo[]
  id?: string
  choose(id: string): void
}

export interface CameraState extends DeviceState {
  blurred: boolean
  /** Undefined once the call has the camera. */
  blur?(on: boolean): void
}

export function PreviewCard({ name, camera, microphone }: { name: string; camera: CameraState; microphone: DeviceState }) {
  const troubled = [camera, microphone].flatMap(({ problem, retry }) => (problem ? { problem, retry } : []))
  return (
    <section className="preview" aria-label={t('Camera preview')}>
      <div className="preview-stage">
        {camera.stream ? (
          <SelfView stream={camera.stream} />
        ) : (
          <div className="preview-empty">
            <span className="avatar" style={{ '--hue': hue(name || 'guest') } as React.CSSProperties}>{initials(name)}</span>
            <p>{!camera.allowed && !microphone.allowed ? t('You will watch and listen in this call') : !camera.allowed ? t('You will speak without a picture in this call') : !camera.on ? t('Your camera is off') : camera.pending ? t('Waiting for the camera…') : t('Others will see your initials')}</p>
          </div>
        )}
        {microphone.allowed && <Meter stream={microphone.stream} />}
        <div className="preview-bar">
          {microphone.allowed && <button type="button" className={`round ${microphone.on && !microphone.problem ? '' : 'off'}`} onClick={microphone.toggle} aria-pressed={microphone.on} aria-label={microphone.on ? t('Turn the microphone off') : t('Turn the microphone on')}>
            {microphone.on && !microphone.problem ? <MicIcon /> : <MicOffIcon />}
          </button>}
          {camera.allowed && <button type="button" className={`round ${camera.on && !camera.problem ? '' : 'off'}`} onClick={camera.toggle} aria-pressed={camera.on} aria-label={camera.on ? t('Turn the camera off') : t('Turn the camera on')}>
            {camera.on && !camera.problem ? <CameraIcon /> : <CameraOffIcon />}
          </button>}
        </div>
      </div>
      {troubled.map(({ problem, retry }, i) => (
        <ProblemNote key={i} problem={problem}><button type="button" className="button small" onClick={retry}>{t('Try again')}</button></ProblemNote>
      ))}
      <div className="device-row">
        {microphone.allowed && <Picker label={t('Microphone')} none={t('No microphone')} icon={<MicIcon size={18} />} device={microphone} />}
        {camera.allowed && <Picker label={t('Camera')} none={t('No camera')} icon={<CameraIcon size={18} />} device={camera} />}
      </div>
      {camera.allowed && (
        <div className="options">
          <Switch label={t('Blur background')} hint={t('Done on this device. It uses more battery.')} on={camera.blurred} disabled={!camera.blur} onChange={(on) => camera.blur?.(on)} />
        </div>
      )}
    </section>
  )
}

function SelfView({ stream }: { stream: MediaStream }) {
  const ref = useRef<HTMLVideoElement>(null)
  useEffect(() => {
    if (ref.current) ref.current.srcObject = stream
  }, [stream])
  return <video ref={ref} className="mirrored" autoPlay playsInline muted aria-label={t('You, as others will see you')} />
}

function Meter({ stream }: { stream?: MediaStream }) {
  const ref = useRef<HTMLDivElement>(null)
  const show = useCallback((level: number) => ref.current?.style.setProperty('--level', level.toFixed(3)), [])
  useLevel(stream, show)
  return (
    <div className="meter" ref={ref} role="img" aria-label={stream ? t('Microphone level') : t('Microphone silent')} data-on={Boolean(stream)}>
      <i /><i /><i /><i /><i />
    </div>
  )
}

function Picker({ label, none, icon, device }: { label: string; none: string; icon: React.ReactNode; device: DeviceState }) {
  const current = device.list.find((d) => d.deviceId === device.id) ?? device.list[0]
  return (
    <label className="picker">
      {icon}
      <span className="visually-hidden">{label}</span>
      <select value={current?.deviceId ?? ''} onChange={(e) => device.choose(e.target.value)} disabled={device.list.length === 0}>
        {device.list.length === 0 && <option value="">{none}</option>}
        {device.list.map((d, i) => (
          <option key={d.deviceId} value={d.deviceId}>{d.label || t('Device {number}', { number: i + 1 })}</option>
        ))}
      </select>
      <ChevronIcon size={16} />
    </label>
  )
}
