import { EventEmitter } from 'node:events'
import type { Room } from 'livekit-client'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { CallMedia } from './media.js'
import type { CurrentCall, PhoneState } from './state.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const connection = { url: 'wss://edge', token: 'token', edges: [] }
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const settle = () => vi.advanceTimersByTimeAsync(5000)

/** Behaves as livekit-client: it reports each mute of an own track, whoever has caused it. */
class FakeRoom extends EventEmitter {
  state = 'disconnected'
  localParticipant = {
    isMicrophoneEnabled: false,
    isCameraEnabled: false,
    setMicrophoneEnabled: (on: boolean) => this.enable('microphone', on),
    setCameraEnabled: (on: boolean) => this.enable('camera', on),
  }

  constructor(private readonly world: { denied: string[]; unreachable: boolean }) {
    super()
  }

  async connect() {
    await pause(50)
    if (this.world.unreachable) throw new Error('unreachable')
    this.state = 'connected'
  }

  async disconnect(reason = 1) {
    if (this.state === 'disconnected') return
    this.state = 'disconnected'
    this.emit('disconnected', reason)
  }

  set(source: string, on: boolean) {
    this.localParticipant[source === 'camera' ? 'isCameraEnabled' : 'isMicrophoneEnabled'] = on
    this.emit(on ? 'trackUnmuted' : 'trackMuted', { source }, this.localParticipant)
  }

  private async enable(source: string, on: boolean) {
    await pause(20)
    if (on && this.world.denied.includes(source)) throw new Error(`${source} denied`)
    this.set(source, on)
  }
}

function setUp() {
  const world = { denied: [] as string[], unreachable: false, rooms: [] as FakeRoom[], errors: [] as unknown[], sessions: 0 }
  const listeners = new Set<(state: PhoneState) => void>()
  const set = (call?: Partial<CurrentCall>) => {
    phone.state = { ...phone.state, call: call && ({ ...phone.state.call, ...call } as CurrentCall) }
    listeners.forEach((listener) => listener(phone.state))
  }
  const phone = {
    state: { status: 'online', waiting: [], joinable: [] } as PhoneState,
    subscribe: (listener: (state: PhoneState) => void) => (listeners.add(listener), () => void listeners.delete(listener)),
    setMuted: (muted: boolean) => void (phone.state.call && set({ muted })),
    reconnect: async () => connection,
    connectionLost: vi.fn(async () => set()),
  }
  const media = new CallMedia(phone, {
    room: () => world.rooms[world.rooms.push(new FakeRoom(world)) - 1] as unknown as Room,
    open: async () => expect(++world.sessions).toBe(1),
    close: async () => world.sessions--,
    onError: (error) => world.errors.push(error),
  })
  let calls = 0
  const begin = (phase: CurrentCall['phase'], plain = true) => {
    set({ phase, record: { id: `call ${calls++}`, video: true }, encryption: { plain } } as CurrentCall)
    set({ phase: 'joining' })
    set({ phase: 'active', connection })
  }
  const room = () => world.rooms.at(-1)!
  const sends = () => [room().localParticipant.isMicrophoneEnabled, room().localParticipant.isCameraEnabled]
  return { world, phone, media, set, begin, room, sends }
}

test.each([['dialing', true], ['incoming', true], ['joining', false]] as const)('a video call that begins as %s has the camera on: %s', async (phase, camera) => {
  const { begin, sends } = setUp()
  begin(phase)
  await settle()
  expect(sends()).toEqual([true, camera])
})

test('nothing is published in an encrypted call', async () => {
  const { begin, sends } = setUp()
  begin('incoming', false)
  await settle()
  expect(sends()).toEqual([false, false])
})

test('denied devices do not end the call', async () => {
  const { world, phone, media, begin } = setUp()
  world.denied = ['microphone', 'camera']
  begin('incoming')
  await settle()
  expect([phone.state.call?.muted, media.state.camera, world.errors.length, world.rooms.length]).toEqual([true, false, 2, 1])
})

test('the user drops out after three attempts to join again', async () => {
  const { world, phone, begin, room } = setUp()
  begin('incoming')
  await vi.advanceTimersByTimeAsync(60_000)
  world.unreachable = true
  await room().disconnect(0)
  await settle()
  expect([world.rooms.length, phone.connectionLost.mock.calls.length, world.sessions]).toEqual([4, 1, 0])
})

test.each([2, 4, 5])('nobody joins again after the reason %d', async (reason) => {
  const { world, begin, room } = setUp()
  begin('incoming')
  await settle()
  await room().disconnect(reason)
  await settle()
  expect([world.rooms.length, world.sessions]).toEqual([1, 0])
})

test('whatever happens, a device is on only by the last wish of its user, and no room outlasts its call', async () => {
  for (let seed = 1; seed <= 200; seed++) {
    let random = seed
    const pick = (n: number) => (random = (random * 48271) % 2147483647) % n
    const { world, phone, media, set, begin, room, sends } = setUp()
    let wish = [true, true]
    begin('incoming')
    for (let step = 0; step < 30; step++) {
      const [i, on] = [pick(2), pick(2) === 0]
      const connected = world.rooms.at(-1)?.state === 'connected' && media.state.room
      const actions = [
        () => ((wish[i] = on), i ? media.setCamera(on) : phone.setMuted(!on)),
        () => set({}), // such as a raised hand
        async () => (await settle(), connected && sends()[i] && ((wish[i] = false), room().set(i ? 'camera' : 'microphone', false))),
        async () => (await vi.advanceTimersByTimeAsync(20_000), room().disconnect(0)),
        () => (set(), (wish = [true, true]), begin('incoming')),
      ]
      await actions[pick(actions.length)]!()
      await vi.advanceTimersByTimeAsync(pick(3) * 15)
      if (pick(4) > 0) continue
      await settle()
      expect(sends(), `seed ${seed}, step ${step}`).toEqual(wish)
    }
    set()
    await settle()
    expect([world.rooms.filter((r) => r.state !== 'disconnected').length, world.sessions, world.errors], `seed ${seed}`).toEqual([0, 0, []])
  }
})
