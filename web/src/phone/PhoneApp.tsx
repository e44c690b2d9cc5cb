// The app: signing in, and then the screen that the phone's state calls for.
import { lazy, Suspense, useEffect, useMemo, useState, useSyncExternalStore } from 'react'
import { t } from '../i18n'
import { Waiting } from '../meeting/Waiting'
import type { Params } from '../params'
import '../styles/phone.css'
import { PhotoContext } from '../ui/Avatar'
import { type Account, findAccount } from './accounts'
import { messageOf } from './describe'
import { Home } from './Home'
import { Connecting, Incoming, SecondCall } from './Incoming'
import { Invited } from './Invited'
import { JoinSheet } from './JoinSheet'
import { profileOf } from './members'
import { forgetInvitation, takeInvitation } from './passkeys'
import { Phone } from './phone'
import { SignIn } from './SignIn'
import { finishSignIn, signInWithToken } from './signin'

const loadInCall = () => import('./InCall')
const InCall = lazy(loadInCall)

/** Starts the phone of an account. The URL then names the user, and no longer has a token or a code. */
function open(account: Account, params: Params): Phone {
  const url = new URL(location.href)
  for (const name of ['code', 'state', 'iss', 'session_state', 'scope', 'error', 'authuser', 'hd', 'prompt']) url.searchParams.delete(name)
  url.searchParams.set('app', account.user)
  url.hash = params.key ? new URLSearchParams({ key: params.key }).toString() : ''
  history.replaceState(history.state, '', url)
  const { video, codec, key, singlePeerConnection } = params
  const phone = new Phone({ ...account, region: params.region ?? account.region }, { video, codec, key, singlePeerConnection })
  void phone.start()
  void loadInCall().catch(() => undefined)
  return phone
}

let first: Promise<Phone | undefined> | undefined

/** Signs in without asking, if the URL or the browser allows it. Once, because a provider's code is good once. */
function resume(params: Params): Promise<Phone | undefined> {
  first ??= (async () => {
    const account = params.userToken ? await signInWithToken(params.userToken) : params.fromProvider ? await finishSignIn(location.href) : findAccount(params.app)
    return account && open(account, params)
  })()
  return first
}

export default function PhoneApp({ params }: { params: Params }) {
  const [state, setState] = useState<{ phone?: Phone; problem?: string }>()
  const [invite, setInvite] = useState(() => takeInvitation(params.invite))
  const resumes = !invite && !state
  useEffect(() => {
    if (resumes) resume(params).then((phone) => setState({ phone }), (err: unknown) => setState({ problem: messageOf(err) }))
  }, [params, resumes])
  if (invite) {
    const done = (account?: Account) => {
      forgetInvitation()
      setInvite(undefined)
      if (account) setState({ phone: open(account, params) })
    }
    return <Invited code={invite} app={params.app} onAccount={done} onLeave={() => done()} />
  }
  if (!state) return <main className="splash" aria-busy="true" />
  const signIn = (notice?: string) => <SignIn notice={notice} onAccount={(account) => setState({ phone: open(account, params) })} />
  return state.phone ? <Screens key={`${state.phone.account.device} ${state.phone.account.passkey}`} phone={state.phone} link={params.join} signIn={signIn} /> : signIn(state.problem)
}

function Screens({ phone, link, signIn }: { phone: Phone; link?: string; signIn(notice: string): React.ReactNode }) {
  const s = useSyncExternalStore(phone.subscribe, phone.getSnapshot)
  const [expired, setExpired] = useState<unknown>()
  const [code, setCode] = useState(link)
  useEffect(() => {
    if (s.notice?.stays) return
    const timer = setTimeout(() => setExpired(s.notice), 4000)
    return () => clearTimeout(timer)
  }, [s.notice])
  const { me, presence, members } = s
  const photos = useMemo(() => ({ versionOf: (user: string) => profileOf({ me, presence, members }, user).photo, load: phone.photos.load }), [phone, me, presence, members])
  if (s.signedOut !== undefined) return signIn(s.signedOut)
  const notice = s.notice === expired ? undefined : s.notice?.text
  const { call, session } = s
  const over = call && (
    session && call.record ? <Suspense><InCall key={call.record.id} phone={phone} state={s} current={call} call={call.record} session={session} /></Suspense>
    : call.phase === 'incoming' ? <Incoming phone={phone} call={call.record!} />
    : call.phase === 'early' || call.phase === 'waiting' ? <Waiting call={call} onLeave={() => phone.hangUp()} />
    : <Connecting phone={phone} state={s} call={call} />
  )
  return (
    <PhotoContext value={photos}>
      <Home phone={phone} state={s} hidden={Boolean(over)} />
      {over}
      {code && !over && <JoinSheet phone={phone} name={s.me?.name || phone.account.user} code={code} onClose={() => setCode(undefined)} />}
      {s.waiting[0] && <SecondCall phone={phone} call={s.waiting[0]} ends={s.call?.phase !== 'incoming'} />}
      <div className="toast" role="status" data-on={Boolean(notice)} data-stays={Boolean(notice && s.notice?.stays)} data-testid="notice">
        {notice}
        {notice && s.notice?.stays && <button type="button" className="button" onClick={() => setExpired(s.notice)}>{t('OK')}</button>}
      </div>
    </PhotoContext>
  )
}
