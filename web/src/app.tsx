import { lazy, Suspense, useCallback, useEffect, useMemo, useRef, useState } from 'react'
import type { JoinRequest, Session } from './call/session'
import { Ended } from './call/Ended'
import type { Subject } from './check/steps'
import { measureAhead } from './edges'
import { t } from './i18n'
import { Lobby, type LobbyChoice } from './lobby/Lobby'
import { newIdentity, randomRoom } from './names'
import { type Params, parseParams } from './params'
import { findAccount } from './phone/accounts'
import { nameOf, readAccess } from './access'
import { loadPrefs, savePrefs } from './prefs'
import type { Problem } from './problems'
import { project } from './project'
import { KeptRecordings, type Recorded } from './recording/kept'
import { Splash } from './ui/Splash'

// livekit-client is most of the page's code, so it is loaded while the lobby is shown.
const loadSession = () => import('./call/session')
const Call = lazy(() => import('./call/Call'))
const PhoneApp = lazy(() => import('./phone/PhoneApp'))
const GuestMeeting = lazy(() => import('./meeting/GuestMeeting'))
const Watch = lazy(() => import('./watch/Watch'))

type View = { at: 'lobby' } | { at: 'call'; session: Session } | { at: 'ended'; session: Session; problem?: Problem; recorded?: Recorded }

/** The app of a user who signs in, or else a meeting or a room for guests. A link to a room is always for guests. */
export function App() {
  const [{ params, forUser }] = useState(() => {
    const params = parseParams(location.search, location.hash)
    const forGuest = params.guest || params.room || params.token || params.autojoin
    const onlyApp = project && !params.join // The lobby lets nobody into a project without a token.
    if (project && !params.token) params.autojoin = false
    return { params, forUser: Boolean(params.invite) || !forGuest && Boolean(params.app !== undefined || onlyApp || params.userToken || params.fromProvider || findAccount(undefined)) }
  })
  useEffect(() => {
    // A browser does not load the page again for a link that differs only in its fragment.
    const follow = () => {
      const { join, invite, watch } = parseParams('', location.hash)
      if (join || invite || watch) location.reload()
    }
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  if (params.watch) return <Suspense><Watch params={params} code={params.watch} /></Suspense>
  if (forUser) return <Suspense><PhoneApp params={params} /></Suspense>
  return params.join ? <Suspense><GuestMeeting params={params} code={params.join} /></Suspense> : <Guest params={params} />
}

function Guest({ params }: { params: Params }) {
  const access = useMemo(() => (params.token ? readAccess(params.token) : undefined), [params])
  const [room, setRoom] = useState(() => access?.room ?? params.room ?? randomRoom())
  const [view, setView] = useState<View>({ at: 'lobby' })
  const [loadFailed, setLoadFailed] = useState(false)
  const started = useRef(false)

  const join = useCallback(async (request: JoinRequest) => {
    let module: Awaited<ReturnType<typeof loadSession>>
    try {
      module = await loadSession()
    } catch {
      setLoadFailed(true)
      return
    }
    const session = new module.Session(request)
    setView({ at: 'call', session })
    await session.start()
  }, [])

  const joinFromLobby = useCallback(
    (choice: LobbyChoice) => {
      savePrefs({ ...loadPrefs(), name: choice.name, camera: choice.camera, microphone: choice.microphone, cameraOn: choice.cameraOn, microphoneOn: choice.microphoneOn })
      const url = new URL(location.href)
      url.searchParams.set('room', choice.room)
      history.replaceState(null, '', url)
      setRoom(choice.room)
      return join({ ...choice, identity: access?.identity ?? newIdentity(choice.name), clientIp: params.clientIp, token: params.token, access, key: params.key, singlePeerConnection: params.singlePeerConnection, video: params.video, codec: params.codec })
    },
    [join, params, access],
  )

  useEffect(() => {
    void loadSession().catch(() => undefined)
    if (!params.autojoin || started.current) return
    started.current = true
    if (!params.region) measureAhead(params) // while the session's code loads
    void joinFromLobby({ room, name: nameOf(access, params.name ?? ''), region: params.region, edges: [], cameraOn: true, microphoneOn: true })
  }, [joinFromLobby, params, access, room])

  useEffect(() => {
    document.title = view.at === 'call' ? `${room} · Meridian` : 'Meridian'
  }, [view, room])

  const ended = useCallback((session: Session, problem: Problem | undefined) => {
    setView({ at: 'ended', session, problem, recorded: session.recording.keepIn(KeptRecordings.ofRoom(session.req.room), t('Recordings of this room')) })
  }, [])

  switch (view.at) {
    case 'lobby':
      if (params.autojoin && !loadFailed) return <Splash />
      return <Lobby params={params} access={access} room={room} prefs={loadPrefs()} loadFailed={loadFailed} onJoin={joinFromLobby} />
    case 'call':
      return (
        <Suspense fallback={<Splash />}>
          <Call session={view.session} onEnded={ended} />
        </Suspense>
      )
    case 'ended': {
      const { req } = view.session
      return (
        <Ended room={req.room} problem={view.problem} bytes={view.session.data.bytes} subject={subjectOf(req)} recorded={view.recorded}
          onRejoin={() => void join(req)} onLobby={() => setView({ at: 'lobby' })} />
      )
    }
  }
}

/** The subject of a connection check for this request. The check does not join the call. */
function subjectOf({ room, name, identity, region, clientIp, token, access }: JoinRequest): Subject {
  return { room, name: access?.mayRename === false ? undefined : name, identity, region, clientIp, token, microphone: access?.microphone !== false, camera: access?.camera !== false }
}
