import { EventEmitter } from 'node:events'
import { Encryption_Type, KeyProviderEvent, type Room, RoomEvent } from 'livekit-client'
import { expect, it, vi } from 'vitest'
import type { Encryption } from './encryption.js'
import { FrameEncryption } from './frames.js'

interface Message {
  kind: string
  data: { participantIdentity: string; enabled?: boolean; local?: boolean; encrypted?: boolean; previousTrackId?: string; trackId?: string; step?: number }
}

const base = { users: [], newDevices: [], keys: [{ index: 1, passphrase: 'one' }], sendWith: 1, plain: false }
const on: Encryption = { ...base, status: 'on' }
const off: Encryption = { ...base, status: 'off', reason: 'recording' }

function setUp() {
  const got: Message[] = []
  const worker = Object.assign(new EventTarget(), { postMessage: (message: Message) => void got.push(message) })
  const local = Object.assign(new EventEmitter(), { identity: 'alice', setE2EEEnabled: vi.fn(async () => undefined) })
  const bob = { identity: 'bob', isEncrypted: true, trackPublications: new Map([['camera', {}]]) }
  const room = Object.assign(new EventEmitter(), { options: {}, localParticipant: local, remoteParticipants: new Map([['bob', bob]]), getParticipantByIdentity: () => bob })
  const frames = new FrameEncryption(worker as unknown as Worker)
  const keys: [index: number, send: boolean][] = []
  const { keyProvider } = frames.options.encryption as unknown as { keyProvider: EventEmitter }
  keyProvider.on(KeyProviderEvent.SetKey, ({ keyIndex }: { keyIndex: number }, send: boolean) => keys.push([keyIndex, send]))
  frames.attach(room as unknown as Room)
  return {
    frames, worker, got, room, local, bob, keys,
    encrypts: (identity: string) => got.filter(({ kind, data }) => kind === 'enable' && data.participantIdentity === identity).at(-1)?.data.enabled,
    /** Waits until the worker has been given all keys, and lets it answer. */
    async answer() {
      await frames['steps']
      worker.dispatchEvent(new MessageEvent('message', { data: got.filter(({ data }) => data.step !== undefined).at(-1) }))
    },
  }
}

it('shows the lock and lets tracks be published only once the worker has the key', async () => {
  const { frames, answer, bob } = setUp()
  await answer()
  frames.update(on)
  expect([frames.locked, frames.maySend]).toEqual([false, false])
  await Promise.all([frames.ready(), answer()])
  expect(frames.locked).toBe(true)
  frames.update({ ...on, status: 'pending' })
  frames.update({ ...on, keys: [{ index: 2, passphrase: 'two' }], sendWith: 2 })
  expect(frames.locked).toBe(false)
  await answer()
  expect(frames.locked).toBe(true)
  bob.isEncrypted = false
  expect([frames.locked, frames.unencrypted]).toEqual([false, [bob]])
})

it('gives the worker each key once, again to send with it, and overwrites one that is over', async () => {
  const { frames, answer, keys } = setUp()
  const both = [...base.keys, { index: 2, passphrase: 'two' }]
  for (const change of [{ keys: both }, { keys: both }, { keys: both, sendWith: 2 }, { keys: both.slice(1), sendWith: 2 }]) frames.update({ ...on, ...change })
  await answer()
  expect(keys).toEqual([[1, true], [2, false], [2, true], [1, false]])
})

it('neither sends nor plays in clear because a node says so, but when the state does', () => {
  const { frames, worker, local, encrypts } = setUp()
  const now = () => [encrypts('alice'), encrypts('bob'), frames.accepts(Encryption_Type.NONE), local.setE2EEEnabled.mock.lastCall]
  frames.update(on)
  for (const participantIdentity of ['alice', 'bob']) worker.postMessage({ kind: 'enable', data: { participantIdentity, enabled: false } })
  expect(now()).toEqual([true, true, false, [true]])
  frames.update(off)
  expect(now()).toEqual([true, false, true, [true]])
  frames.update({ ...off, plain: true })
  expect(now()).toEqual([false, false, true, [false]])
  frames.update(on)
  expect(now()).toEqual([true, true, false, [true]])
})

it('marks only its own state as local', () => {
  const { frames, worker, got } = setUp()
  frames.update(off)
  worker.postMessage({ kind: 'enable', data: { participantIdentity: 'bob', enabled: false } })
  const marks = got.filter(({ kind }) => kind === 'enable').map(({ data }) => `${data.participantIdentity} ${data.local}`)
  expect(new Set(marks)).toEqual(new Set(['alice true', 'bob false']))
})

it.each(['decode', 'updateCodec', 'setEncrypted'])('plays a track in clear only while the state allows it, whatever %s says', (kind) => {
  const { frames, worker, got } = setUp()
  const decrypts = () => ['clear', 'sealed'].map((id) => got.filter(({ data }) => data.trackId === id).at(-1)?.data.encrypted)
  frames.update(on)
  for (const trackId of ['clear', 'sealed']) worker.postMessage({ kind, data: { participantIdentity: 'bob', trackId, encrypted: trackId === 'sealed' } })
  expect(decrypts()).toEqual([true, true])
  frames.update(off)
  expect(decrypts()).toEqual([false, true])
  frames.update(on)
  expect(decrypts()).toEqual([true, true])
})

it('does not revive the cryptor of a track that has ended or got another ID', () => {
  const { frames, worker, got } = setUp()
  const bob = { participantIdentity: 'bob', encrypted: false }
  frames.update(on)
  for (const trackId of ['ended', 'reused']) worker.postMessage({ kind: 'decode', data: { ...bob, trackId } })
  worker.postMessage({ kind: 'removeTransform', data: { participantIdentity: 'bob', trackId: 'ended' } })
  worker.postMessage({ kind: 'updateCodec', data: { ...bob, trackId: 'new', previousTrackId: 'reused' } })
  frames.update(off)
  expect(got.filter(({ kind }) => kind === 'setEncrypted').map(({ data }) => data.trackId)).toEqual(['new'])
})

it('keeps encrypting when a node renames the participant, or gives a received track the ID of a sent one', () => {
  const { worker, got, local, encrypts } = setUp()
  local.identity = 'renamed'
  local.emit('localSenderCreated', {}, { mediaStreamID: 'own' })
  expect(encrypts('renamed')).toBe(true)
  for (const trackId of ['own', 'other']) worker.postMessage({ kind: 'removeTransform', data: { participantIdentity: 'bob', trackId } })
  expect(got.filter(({ kind }) => kind === 'removeTransform').map(({ data }) => data.trackId)).toEqual(['other'])
})

it('takes the lock away while somebody cannot be decrypted, but not for a moment of that', async () => {
  const { frames, answer, room, bob } = setUp()
  frames.update(on)
  await answer()
  const clock = vi.spyOn(performance, 'now')
  const lockedAfterFailures = (...times: number[]) => {
    for (const ms of times) {
      clock.mockReturnValue(ms)
      room.emit(RoomEvent.EncryptionError, new Error('MissingKey: at index 2'), bob)
    }
    return frames.locked
  }
  expect([lockedAfterFailures(0, 10, 5000, 5010), lockedAfterFailures(6010, 7020)]).toEqual([true, false])
  bob.trackPublications.set('camera', { track: { receiver: { getSynchronizationSources: () => [{ timestamp: performance.timeOrigin + 9000 }] } } })
  expect(frames.locked).toBe(true)
  clock.mockRestore()
})

it('ends the worker only after the tasks that the main thread has queued', async () => {
  const { frames, worker } = setUp()
  const { terminate } = Object.assign(worker, { terminate: vi.fn() })
  vi.useFakeTimers()
  frames.close()
  await vi.advanceTimersByTimeAsync(0)
  const early = terminate.mock.calls.length
  await vi.runAllTimersAsync()
  vi.useRealTimers()
  expect([early, terminate.mock.calls.length]).toEqual([0, 1])
})
