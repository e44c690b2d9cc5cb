import { EventEmitter } from 'node:events'
import { Encryption_Type, type Room, RoomEvent } from 'livekit-client'
import { describe, expect, it } from 'vitest'
import { type Caption, watchCaptions, withCaption } from './captions'
import { type Reaction, readReaction, shownMs, withReaction } from './reactions'

describe('reactions', () => {
  it('are of a fixed set', () => {
    const read = (text: string) => readReaction(new TextEncoder().encode(text))
    expect(read('{"emoji":"👍"}')).toBe('👍')
    for (const bad of ['{"emoji":"hello"}', '{"emoji":["👍"]}', 'null', '{', '']) expect(read(bad)).toBeUndefined()
  })

  it('are limited for each sender and in all, until older ones are gone', () => {
    const of = (identity: string, at = 0): Reaction => ({ id: 0, emoji: '👍', identity, name: identity, at })
    const flood = Array.from({ length: 100 }, () => of('eve')).reduce(withReaction, [])
    expect(flood).toHaveLength(5)
    expect(withReaction(flood, of('bob'))).toHaveLength(6)
    expect(withReaction(flood, of('eve', shownMs))).toEqual([of('eve', shownMs)])
    expect(Array.from({ length: 100 }, (_, n) => of(`p${n}`)).reduce(withReaction, [])).toHaveLength(24)
  })
})

describe('captions', () => {
  const caption = (id: string, text: string, final = false): Caption => ({ id, speaker: 'Ada', text, final })
  const texts = (...all: Caption[]) => all.reduce(withCaption, []).map((c) => c.text)

  it('replace the interim versions of a segment, but not the final one', () => {
    expect(texts(caption('a', 'Hel'), caption('b', 'So'), caption('a', 'Hello.', true), caption('a', 'Hell'))).toEqual(['Hello.', 'So'])
  })

  it('keep the latest segments, and the end of a long one', () => {
    expect(texts(...['a', 'b', 'c', 'd'].map((id) => caption(id, id)))).toEqual(['b', 'c', 'd'])
    expect(texts(caption('a', `${'word '.repeat(1000)}end`))[0]).toMatch(/^…(word ){40,48}end$/)
  })

  it.each([
    { sender: 'agent', key: false, wanted: ['Guest: Ada: Good', 'Guest: Ada: Good day', 'Guest: Ada: older'] },
    { sender: 'ada', key: false, wanted: ['Guest: Ada: older'] },
    { sender: 'agent', key: true, wanted: [] },
  ])('from $sender, unencrypted in a call with key $key', async ({ sender, key, wanted }) => {
    const ada = { name: 'Ada', identity: `guest_${'0'.repeat(32)}`, trackPublications: new Map([['TR_1', {}]]) }
    let handler: (reader: unknown, from: { identity: string }) => void
    const room = Object.assign(new EventEmitter(), {
      hasE2EESetup: key, isE2EEEnabled: key, localParticipant: { attributes: {}, trackPublications: new Map() },
      remoteParticipants: new Map<string, object>([['ada', ada], ['agent', { isAgent: true, trackPublications: new Map() }]]),
      registerTextStreamHandler: (_: string, h: typeof handler) => (handler = h),
    })
    const shown: string[] = []
    watchCaptions(room as unknown as Room, (c) => shown.push(`${c.speaker}: ${c.text}`))
    const info = { id: 's', encryptionType: Encryption_Type.NONE, attributes: { 'lk.transcribed_track_id': 'TR_1' } }
    handler!(Object.assign(['Good', ' day'], { info }), { identity: sender })
    await new Promise((resolve) => setImmediate(resolve))
    room.emit(RoomEvent.TranscriptionReceived, [{ id: 'o', text: 'older', final: true }], ada)
    expect(shown).toEqual(wanted)
  })
})
