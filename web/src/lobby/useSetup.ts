import { useState } from 'react'
import { chooseBlur, wantsBlur } from '../call/blur'
import type { Prefs } from '../prefs'
import { useDevices, usePreview } from './media'
import type { CameraState, DeviceState } from './PreviewCard'

export type Setup = Pick<Prefs, 'camera' | 'microphone' | 'cameraOn' | 'microphoneOn'>

/** The user's choice of camera and microphone before a call, with their previews. paused closes both, so that the call can open them. */
export function useSetup(prefs: Prefs, { mayShow = true, maySpeak = true, paused = false } = {}): { camera: CameraState; microphone: DeviceState; chosen: Setup } {
  const [cameraOn, setCameraOn] = useState(prefs.cameraOn)
  const [microphoneOn, setMicrophoneOn] = useState(prefs.microphoneOn)
  const [cameraId, setCameraId] = useState(prefs.camera)
  const [microphoneId, setMicrophoneId] = useState(prefs.microphone)
  const [blurred, setBlurred] = useState(wantsBlur)
  const blur = (on: boolean) => {
    chooseBlur(on)
    setBlurred(on)
  }
  const camera = usePreview('camera', mayShow && cameraOn && !paused, cameraId, blurred)
  const microphone = usePreview('microphone', maySpeak && microphoneOn && !paused, microphoneId)
  const devices = useDevices(camera.stream, microphone.stream)
  return {
    camera: { ...camera, allowed: mayShow, on: cameraOn, toggle: () => setCameraOn(!cameraOn), list: devices.cameras, id: cameraId, choose: setCameraId, blurred, blur: paused ? undefined : blur },
    microphone: { ...microphone, allowed: maySpeak, on: microphoneOn, toggle: () => setMicrophoneOn(!microphoneOn), list: devices.microphones, id: microphoneId, choose: setMicrophoneId },
    chosen: { camera: cameraId, microphone: microphoneId, cameraOn: cameraOn && !camera.problem, microphoneOn: microphoneOn && !microphone.problem },
  }
}
