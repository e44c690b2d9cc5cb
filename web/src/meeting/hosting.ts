// A call's meeting, as the components of the call screen use it.
import type { Call, CurrentCall, Phone } from '@meridian/client'
import { EngineEvent } from 'livekit-client'
import { useEffect, useRef } from 'react'
import type { Session } from '../call/session'
import { marked } from '../call/speaker'
import { t } from '../i18n'
import { nameIn, type Roster, rosterOf } from './roster'
import { refusalOf } from './words'

export interface Meeting extends Roster {
  client: Phone
  record: Call
  isHost: boolean
  /** Runs a request, and tells the user if it fails. */
  act(request: (client: Phone) => Promise<unknown>): void
}

/** Returns undefined in a plain room. It tells the user what hosts and others do. */
export function useMeeting(given: { client: Phone; call: CurrentCall } | undefined, session: Session, say: (text: string) => void): Meeting | undefined {
  const record = given?.call.record
  const roster = rosterOf(record, given?.client.state.user)
  const { own, hands } = roster
  const [keptMuted, isHost] = [Boolean(own?.kept_muted), Boolean(own?.host)]

  const before = useRef({ keptMuted, isHost, hands })
  useEffect(() => {
    const was = before.current
    before.current = { keptMuted, isHost, hands }
    const raised = hands.findLast((i) => i !== own && !was.hands.some((old) => old.user === i.user))
    if (isHost && !was.isHost) say(t('You are now a host'))
    else if (keptMuted !== was.keptMuted) say(keptMuted ? t('A host has muted you') : t('You can unmute again'))
    else if (raised) say(t('{name} has raised a hand', { name: marked({ ...raised, name: nameIn(raised) }) }))
  }, [keptMuted, isHost, hands, own, say])

  useEffect(() => {
    if (keptMuted) session.stayMuted()
  }, [keptMuted, session])

  // Only the engine tells a node's request from the user's own muting. The room has a new engine after a move.
  const { engine } = session.room
  useEffect(() => {
    const onMute = (sid: string, muted: boolean) => {
      if (!muted || !session.room.localParticipant.audioTrackPublications.has(sid)) return
      session.stayMuted()
      say(t('A host has muted you'))
    }
    engine?.on(EngineEvent.RemoteMute, onMute)
    return () => void engine?.off(EngineEvent.RemoteMute, onMute)
  }, [engine, session, say])

  if (!given || !record) return undefined
  const { client } = given
  const tell = (err: unknown) => {
    const { title, text } = refusalOf(err)
    say(`${title}\n${text}`)
  }
  return { ...roster, client, record, isHost, act: (request) => void request(client).catch(tell) }
}
