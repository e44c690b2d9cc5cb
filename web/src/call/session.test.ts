import { Encryption_Type, RoomEvent } from 'livekit-client'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { Session } from './session'

vi.mock('livekit-client/e2ee-worker?worker', () => ({ default: class {} }))

const denied = new DOMException('Permission denied', 'NotAllowedError')

describe('a session', () => {
  let session: Session
  const titles = async () => {
    await vi.advanceTimersByTimeAsync(0)
    return session.getSnapshot().notices.map((n) => n.title)
  }

  beforeEach(() => {
    vi.useFakeTimers()
    vi.stubGlobal('window', {})
    vi.stubGlobal('navigator', { userAgent: '' })
    const grant = () => new Promise<never>(() => undefined) // devices are opened while it connects
    session = new Session({ room: 'r', name: 'Ada', identity: 'ada', edges: [], cameraOn: true, microphoneOn: true, video: 360, codec: 'vp8', grant })
    vi.spyOn(session.room.localParticipant, 'createTracks').mockRejectedValue(denied)
  })
  afterEach(() => {
    vi.useRealTimers()
    vi.unstubAllGlobals()
  })

  it('names both microphone and camera if both are denied, each once', async () => {
    void session.start()
    expect(await titles()).toEqual(['Microphone is blocked', 'Camera is blocked'])
    await session.toggleCamera()
    expect(await titles()).toEqual(['Microphone is blocked', 'Camera is blocked'])
    session.dismissNotice(session.getSnapshot().notices[0]!)
    expect(await titles()).toEqual(['Camera is blocked'])
  })

  it('withdraws the notice of a device that works again', async () => {
    void session.start()
    await titles()
    vi.spyOn(session.room.localParticipant, 'setCameraEnabled').mockResolvedValue(undefined)
    await session.toggleCamera()
    expect(await titles()).toEqual(['Microphone is blocked'])
  })

  it('does not blame the microphone when the user shares no screen after all', async () => {
    const getDisplayMedia = vi.fn().mockRejectedValue(denied)
    vi.stubGlobal('navigator', { userAgent: '', mediaDevices: { getDisplayMedia } })
    await session.toggleScreen()
    expect(getDisplayMedia).toHaveBeenCalledOnce()
    expect(await titles()).toEqual([])
  })

  it('shows no unencrypted chat message in an encrypted call', async () => {
    vi.spyOn(session.room, 'hasE2EESetup', 'get').mockReturnValue(true)
    for (const [text, type] of [['plain', Encryption_Type.NONE], ['encrypted', Encryption_Type.GCM]] as const) {
      session.room.emit(RoomEvent.DataReceived, new TextEncoder().encode(JSON.stringify({ text })), undefined, undefined, 'chat', type)
    }
    await titles()
    expect(session.getSnapshot().chat.map((c) => c.text)).toEqual(['encrypted'])
  })
})
