import { type FormEvent, useState } from 'react'
import { type Edge, regions } from '../edges'
import { useOpenTokens } from '../guests'
import { t } from '../i18n'
import { cleanRoom, newIdentity } from '../names'
import { CheckSheet } from '../check/ConnectionCheck'
import type { Subject } from '../check/steps'
import type { Params } from '../params'
import { nameOf, type Access } from '../access'
import type { Prefs } from '../prefs'
import { accessProblem, invitationProblem } from '../problems'
import { project, withProject } from '../project'
import { KeptRecordings } from '../recording/kept'
import { RecordingsCard } from '../recording/RecordingList'
import { LockIcon, Logo } from '../ui/icons'
import { ProblemNote } from '../ui/ProblemNote'
import { PreviewCard } from './PreviewCard'
import { RegionPicker } from './RegionPicker'
import { useEdges } from './useEdges'
import { useSetup } from './useSetup'

export interface LobbyChoice {
  room: string
  name: string
  region?: string
  edges: Edge[]
  camera?: string
  microphone?: string
  cameraOn: boolean
  microphoneOn: boolean
}

interface Props {
  params: Params
  /** Claims of the access token in the link, if it can be parsed. */
  access?: Access
  room: string
  prefs: Prefs
  loadFailed: boolean
  onJoin(choice: LobbyChoice): Promise<void>
}

export function Lobby({ params, access, room: initialRoom, prefs, loadFailed, onJoin }: Props) {
  const [name, setName] = useState(() => (access ? nameOf(access, params.name ?? '') : params.name ?? prefs.name))
  const [room, setRoom] = useState(initialRoom)
  const [region, setRegion] = useState(params.region)
  const [joining, setJoining] = useState(false)
  const [checking, setChecking] = useState<Subject>()
  const [recorded] = useState(() => KeptRecordings.ofRoom(initialRoom).restore())
  const openTokens = useOpenTokens()
  const problem = params.token ? accessProblem(access) : openTokens === false ? invitationProblem : undefined
  const invited = params.room ?? access?.room
  const mayShow = access?.camera !== false
  const maySpeak = access?.microphone !== false

  const { camera, microphone, chosen } = useSetup(prefs, { mayShow, maySpeak, paused: joining })
  const { edges, state, refusal, retry } = useEdges(params.clientIp, params.token)

  const wanted = () => (room === initialRoom ? room : cleanRoom(room) || initialRoom)
  const checkConnection = () =>
    setChecking({
      room: wanted(), name: access?.mayRename === false ? undefined : nameOf(access, name), identity: access?.identity ?? newIdentity('check'), region,
      clientIp: params.clientIp, token: params.token, microphone: maySpeak, camera: mayShow,
    })

  const submit = async (e: FormEvent) => {
    e.preventDefault()
    setJoining(true)
    await onJoin({ room: wanted(), name: nameOf(access, name), region, edges, ...chosen })
    setJoining(false)
  }

  return (
    <div className="lobby">
      <header className="lobby-head">
        <Logo />
        <span className="wordmark">Meridian</span>
        {(!invited || problem === invitationProblem) && <a className="button small" href={withProject(new URL('?app', location.href).href, project)}>{t('Sign in to call people')}</a>}
      </header>
      <main className="lobby-main">
        <PreviewCard name={name} camera={camera} microphone={microphone} />
        <form className="lobby-form" onSubmit={(e) => void submit(e)}>
          <div className="lobby-title">
            <h1>{invited ? t('Ready to join?') : t('Start a call')}</h1>
            <p>{invited ? t('You were invited to this room.') : t('Share the room with anyone, anywhere. Each joins at the edge next door.')}</p>
          </div>
          {loadFailed && <ProblemNote problem={{ title: t('The call could not be loaded'), text: t('Check your connection, and reload the page.') }} />}
          {problem && <ProblemNote problem={problem} testid="pass-problem" />}
          <label className="field">
            <span>{t('Your name')}</span>
            <input value={name} dir={name ? 'auto' : undefined} onChange={(e) => setName(e.target.value)} placeholder={t('How others see you')} autoComplete="name" maxLength={64} readOnly={access?.mayRename === false} enterKeyHint="go" data-testid="name" />
          </label>
          <label className="field">
            <span>{t('Room')}</span>
            <input value={room} dir="auto" onChange={(e) => setRoom(e.target.value)} autoCapitalize="none" autoComplete="off" spellCheck={false} maxLength={256} required readOnly={Boolean(access?.room)} enterKeyHint="go" data-testid="room" />
          </label>
          {access?.room && params.room && params.room !== access.room && (
            <p className="fineprint" role="status">{t('Your link lets you into this room, not into “{room}”.', { room: params.room })}</p>
          )}
          <RegionPicker regions={regions(edges)} state={state} refusal={refusal} pinned={region} onPin={setRegion} onRetry={retry} />
          <button type="submit" className="button primary join" disabled={joining || Boolean(problem)} data-testid="join">
            {joining ? t('Joining…') : t('Join')}
          </button>
          <p className="fineprint">{mayShow || maySpeak ? t('Nobody sees or hears you until you join.') : t('Others see your name, but neither see nor hear you.')}</p>
          <button type="button" className="link-button" onClick={checkConnection} data-testid="check-connection">{t('Check my connection')}</button>
          {params.key && <p className="fineprint locked" data-testid="lock"><LockIcon size={15} />{t('Encrypted end to end: only people with the invite link can see and hear this call.')}</p>}
          {recorded && room === initialRoom && <RecordingsCard {...recorded} />}
        </form>
      </main>
      {checking && <CheckSheet subject={checking} onClose={() => setChecking(undefined)} />}
      <footer className="lobby-foot">
        {/* required by the licence of the location data (CC BY 4.0) */}
        <a href="https://db-ip.com" rel="noreferrer" target="_blank">IP Geolocation by DB-IP</a>
      </footer>
    </div>
  )
}
