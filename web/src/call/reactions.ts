// Reactions: data messages with the topic "reaction" and the JSON {"emoji":"👍"}.
import { type Room, RoomEvent, type RoomEventCallbacks } from 'livekit-client'
import { useCallback, useEffect, useState } from 'react'
import { t } from '../i18n'
import { isTrusted } from './data'
import { speakerName } from './speaker'

export const emojis = ['👍', '❤️', '😂', '😮', '👏', '🎉']

export interface Reaction {
  id: number
  emoji: string
  identity: string
  name: string
  /** By performance.now. */
  at: number
}

const topic = 'reaction'
/** How long a reaction is shown, as in meeting.css. The two limits count those that are shown, and so limit the rate. */
export const shownMs = 4000
const maxOfOne = 5
const maxOfAll = 24

/** Returns the emoji of a message, if it is one of the set. */
export function readReaction(payload: Uint8Array): string | undefined {
  try {
    const { emoji } = JSON.parse(new TextDecoder().decode(payload)) as { emoji?: unknown }
    return emojis.find((known) => known === emoji)
  } catch {
    return undefined
  }
}

/** Returns the list with one more reaction, or the same list if a limit is reached. */
export function withReaction(shown: Reaction[], next: Reaction): Reaction[] {
  const live = shown.filter((r) => next.at - r.at < shownMs)
  return live.length >= maxOfAll || live.filter((r) => r.identity === next.identity).length >= maxOfOne ? shown : [...live, next]
}

let lastId = 0

/** Returns the reactions to show, and a function that sends one. */
export function useReactions(room: Room): [Reaction[], (emoji: string) => Promise<void>] {
  const [shown, setShown] = useState<Reaction[]>([])
  const show = useCallback((emoji: string, identity: string, name: string) => {
    const next = { id: ++lastId, emoji, identity, name, at: performance.now() }
    setShown((list) => withReaction(list, next))
  }, [])

  useEffect(() => {
    const receive: RoomEventCallbacks['dataReceived'] = (payload, from, _kind, about, encryption) => {
      const emoji = about === topic && isTrusted(room, encryption) && readReaction(payload)
      if (emoji && from) show(emoji, from.identity, speakerName(from, room))
    }
    room.on(RoomEvent.DataReceived, receive)
    return () => void room.off(RoomEvent.DataReceived, receive)
  }, [room, show])

  useEffect(() => {
    if (shown.length === 0) return
    const timer = setTimeout(() => setShown((list) => list.filter((r) => r !== shown[0])), shown[0]!.at + shownMs - performance.now())
    return () => clearTimeout(timer)
  }, [shown])

  const send = async (emoji: string) => {
    await room.localParticipant.publishData(new TextEncoder().encode(JSON.stringify({ emoji })), { reliable: true, topic })
    show(emoji, room.localParticipant.identity, t('You'))
  }
  return [shown, send]
}
