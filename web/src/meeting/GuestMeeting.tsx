// The page of a link to a meeting, for somebody who is not signed in.
import { type Meeting, Phone } from '@meridian/client'
import { lazy, Suspense, useEffect, useState, useSyncExternalStore } from 'react'
import { t } from '../i18n'
import type { Setup } from '../lobby/useSetup'
import type { Params } from '../params'
import { Line, phoneOptions } from '../phone/line'
import { tabStorage } from '../phone/tab'
import { endProblem, type Problem } from '../problems'
import { Splash } from '../ui/Splash'
import { MeetingLobby, Outside } from './MeetingLobby'
import { Waiting } from './Waiting'
import { endOf, refusalOf } from './words'

const loadCall = () => import('../call/Call')
const Call = lazy(loadCall)

/** Holds the request of this tab while it is open, so that a reload goes on waiting, and another link does not return to this meeting. */
const askedKey = 'meridian.asked'
const asked = () => JSON.parse(tabStorage.getItem(askedKey) ?? '{}') as { code?: string; name?: string }

function ask({ client }: Line, code: string, name: string): void {
  tabStorage.setItem(askedKey, JSON.stringify({ code, name }))
  client.join(code, { name }).catch(() => undefined) // The line's state has the error.
}

let opened: { line: Line; ready: Promise<void> } | undefined

/** Returns the page's only line. ready resolves when it has taken up what the tab did before a reload. */
function open({ region, video, codec, singlePeerConnection }: Params, code: string) {
  if (opened) return opened
  const media = { video, codec, singlePeerConnection }
  const client = new Phone({ ...phoneOptions(media), region })
  const line = new Line(client, media)
  const before = asked()
  const ready = client.start().then(() => {
    if (before.code !== code) line.hangUp()
    else if (!client.state.call && !client.state.ended) ask(line, code, before.name ?? '')
  })
  client.subscribe(({ call, ended }) => ended && !call && tabStorage.removeItem(askedKey))
  void loadCall().catch(() => undefined)
  return (opened = { line, ready })
}

export default function GuestMeeting({ params, code }: { params: Params; code: string }) {
  const [{ line, ready }] = useState(() => open(params, code))
  const { call, session, ended, joinable } = useSyncExternalStore(line.subscribe, line.getSnapshot)
  const [found, setFound] = useState<{ meeting?: Meeting; problem?: Problem }>()
  /** The end that the user has seen. Asking again checks the link anew. */
  const [seen, setSeen] = useState<{ ended?: unknown }>()
  useEffect(() => {
    ready.then(() => line.client.api.checkLink(code)).then((meeting) => setFound({ meeting }), (err: unknown) => setFound({ problem: refusalOf(err) }))
  }, [line, ready, code, seen])

  const title = call?.record?.title || found?.meeting?.title || t('Meeting')
  useEffect(() => {
    document.title = `${title} · Meridian`
  }, [title])

  const leave = () => line.hangUp()
  if (call && session) return <Suspense fallback={<Splash />}><Call session={session} phone={{ title, onLeave: leave }} meeting={{ client: line.client, call }} /></Suspense>
  if (call) return <Waiting call={call} title={title} onLeave={leave} />

  const [running] = joinable
  if (running) {
    const rejoin = () => {
      tabStorage.setItem(askedKey, JSON.stringify({ code }))
      line.client.joinCall(running.id).catch(() => undefined) // The line's state has the error.
    }
    return <Outside problem={{ ...endProblem(undefined)!, retry: true }} again={t('Rejoin')} onAgain={rejoin} />
  }

  const again = () => {
    setFound(undefined)
    setSeen({ ended })
  }
  const wasOurs = ended && ended !== seen?.ended && (ended.record || ended.reason !== 'left')
  const problem = wasOurs ? (ended.problem ? { ...ended.problem, retry: true } : endOf(ended)) : found?.problem
  if (problem) return <Outside problem={problem} onAgain={again} />
  if (!found?.meeting) return <Splash />

  const onAsk = (setup: Setup, name: string) => {
    line.want(setup)
    ask(line, code, name)
  }
  return <MeetingLobby meeting={found.meeting} name={params.name} onAsk={onAsk} />
}
