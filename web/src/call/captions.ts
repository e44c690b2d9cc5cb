// Captions from an agent's transcriptions. Agents send each segment as text streams, as the older transcription events, or as both with one ID.
import { type Participant, type Room, RoomEvent, type RoomEventCallbacks, type TextStreamReader } from 'livekit-client'
import { useEffect, useState } from 'react'
import { isTrusted } from './data'
import { speakerName } from './speaker'

export interface Caption {
  /** Of the segment. */
  id: string
  speaker: string
  text: string
  final: boolean
}

const topic = 'lk.transcription'
const maxCaptions = 3
const maxLength = 240
/** Captions vanish after this long without a word. */
const shownMs = 8000

/** Returns the latest segments. A segment replaces its earlier versions, but an interim one never replaces the final one. */
export function withCaption(shown: Caption[], next: Caption): Caption[] {
  const old = shown.find((c) => c.id === next.id)
  if (old?.final && !next.final) return shown
  const cut = { ...next, text: next.text.length > maxLength ? `…${next.text.slice(-maxLength).replace(/^\S{0,30}\s/, '')}` : next.text }
  return old ? shown.map((c) => (c === old ? cut : c)) : [...shown, cut].slice(-maxCaptions)
}

/** Calls show with every version of every segment, until the returned function is called. */
export function watchCaptions(room: Room, show: (caption: Caption) => void): () => void {
  const nameOf = (p: Participant | undefined) => (p ? speakerName(p, room) : '')

  const read = async (reader: TextStreamReader, sender: Participant | undefined) => {
    // Nodes name the true sender of a stream. Anybody else could put words into another's mouth.
    if (!sender?.isAgent || !isTrusted(room, reader.info.encryptionType)) return
    const { 'lk.segment_id': id = reader.info.id, 'lk.transcribed_track_id': track = '', 'lk.transcription_final': final } = reader.info.attributes ?? {}
    const everybody: Participant[] = [room.localParticipant, ...room.remoteParticipants.values()]
    const speaker = nameOf(everybody.find((p) => p.trackPublications.has(track)) ?? sender)
    let text = ''
    for await (const chunk of reader) {
      text = (text + chunk).slice(-2 * maxLength)
      show({ id, speaker, text, final: final === 'true' })
    }
  }
  room.registerTextStreamHandler(topic, (reader, { identity }) => void read(reader, room.remoteParticipants.get(identity)).catch(() => undefined)) // The agent has left.

  // Nodes take these from agents only. They are never encrypted.
  const older: RoomEventCallbacks['transcriptionReceived'] = (segments, speaker) => {
    if (isTrusted(room, undefined)) for (const { id, text, final } of segments) show({ id, speaker: nameOf(speaker), text, final })
  }
  room.on(RoomEvent.TranscriptionReceived, older)
  return () => {
    room.unregisterTextStreamHandler(topic)
    room.off(RoomEvent.TranscriptionReceived, older)
  }
}

/** Returns the captions to show; undefined until the first has come. */
export function useCaptions(room: Room): Caption[] | undefined {
  const [shown, setShown] = useState<Caption[]>()
  useEffect(() => watchCaptions(room, (caption) => setShown((list = []) => withCaption(list, caption))), [room])
  useEffect(() => {
    if (!shown?.length) return
    const timer = setTimeout(() => setShown([]), shownMs)
    return () => clearTimeout(timer)
  }, [shown])
  return shown
}
