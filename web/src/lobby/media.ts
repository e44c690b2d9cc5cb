// Camera and microphone for the lobby's preview. They are closed before the call opens them.
import type { Track } from 'livekit-client'
import { useCallback, useEffect, useState } from 'react'
import { BlurError, blurProblem, newBlur } from '../call/blur'
import { type Device, deviceProblem, insecureProblem, type Problem } from '../problems'

export interface Preview {
  stream?: MediaStream
  problem?: Problem
  /** The browser is waiting for the user's permission. */
  pending: boolean
  retry(): void
}

/** Opens a device while on is true. The device ID is only a preference, so another device replaces an unplugged one. */
export function usePreview(device: Device, on: boolean, deviceId: string | undefined, blur = false): Preview {
  const [state, setState] = useState<{ stream?: MediaStream; problem?: Problem; pending: boolean }>({ pending: on })
  const [attempt, setAttempt] = useState(0)

  useEffect(() => {
    if (!on) return
    let unmounted = false
    const closers: (() => void)[] = []
    const close = () => closers.splice(0).forEach((f) => f())
    const fail = (problem: Problem) => {
      close()
      if (!unmounted) setState({ problem, pending: false })
    }
    const open = async () => {
      if (!navigator.mediaDevices?.getUserMedia) throw insecureProblem
      const id = deviceId ? { deviceId: { ideal: deviceId } } : {}
      const stream = await navigator.mediaDevices.getUserMedia(device === 'camera' ? { video: { ...id, width: { ideal: 1280 }, height: { ideal: 720 }, facingMode: 'user' } } : { audio: id })
      closers.push(() => stop(stream))
      if (!blur || unmounted) return stream
      const processor = await newBlur(() => fail(blurProblem))
      if (unmounted) return stream
      const element = Object.assign(document.createElement('video'), { srcObject: stream, muted: true, playsInline: true, autoplay: true })
      await processor.init({ kind: 'video' as Track.Kind, track: stream.getVideoTracks()[0]!, element })
      closers.push(() => void processor.destroy())
      return new MediaStream([processor.processedTrack!])
    }
    open().then(
      (stream) => (unmounted ? close() : setState({ stream, pending: false })),
      (err: unknown) => fail(err === insecureProblem ? insecureProblem : err instanceof BlurError ? blurProblem : deviceProblem(device, err)),
    )
    return () => {
      unmounted = true
      close()
      setState({ pending: true })
    }
  }, [device, on, deviceId, blur, attempt])

  const retry = useCallback(() => setAttempt((n) => n + 1), [])
  return on ? { ...state, retry } : { pending: false, retry }
}

function stop(stream: MediaStream): void {
  for (const track of stream.getTracks()) track.stop()
}

export interface Devices {
  cameras: MediaDeviceInfo[]
  microphones: MediaDeviceInfo[]
  /** Empty if the browser does not let a page choose. */
  speakers: MediaDeviceInfo[]
}

/** Lists the devices. Their names are only available after permission, so the list is updated when `when` changes. */
export function useDevices(...when: unknown[]): Devices {
  const [devices, setDevices] = useState<Devices>({ cameras: [], microphones: [], speakers: [] })
  const key = when.map(Boolean).join()
  useEffect(() => {
    const media = navigator.mediaDevices
    if (!media?.enumerateDevices) return
    let unmounted = false
    const update = async () => {
      const all = await media.enumerateDevices().catch(() => [])
      const of = (kind: MediaDeviceKind) => all.filter((d) => d.kind === kind && d.deviceId)
      if (!unmounted) setDevices({ cameras: of('videoinput'), microphones: of('audioinput'), speakers: 'setSinkId' in HTMLMediaElement.prototype ? of('audiooutput') : [] })
    }
    void update()
    media.addEventListener('devicechange', update)
    return () => {
      unmounted = true
      media.removeEventListener('devicechange', update)
    }
  }, [key])
  return devices
}

/** Calls onLevel with the volume (0 to 1) about 20 times a second while there is a stream. */
export function useLevel(stream: MediaStream | undefined, onLevel: (level: number) => void): void {
  useEffect(() => {
    if (!stream) return
    const context = new AudioContext()
    const analyser = context.createAnalyser()
    analyser.fftSize = 512
    const source = context.createMediaStreamSource(stream)
    source.connect(analyser)
    const samples = new Float32Array(analyser.fftSize)
    let shown = 0
    const timer = setInterval(() => {
      analyser.getFloatTimeDomainData(samples)
      let sum = 0
      for (const s of samples) sum += s * s
      // a linear scale of decibels, with a slow release
      const db = 10 * Math.log10(sum / samples.length + 1e-9)
      shown = Math.max(Math.min(1, Math.max(0, (db + 60) / 50)), shown * 0.85)
      onLevel(shown)
    }, 50)
    return () => {
      clearInterval(timer)
      onLevel(0)
      source.disconnect()
      void context.close()
    }
  }, [stream, onLevel])
}
