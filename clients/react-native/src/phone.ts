// The phone, and the audio and video of its calls.
import { AudioSession } from '@livekit/react-native'
import { CallMedia, Phone } from '@meridian/client'
import AsyncStorage from '@react-native-async-storage/async-storage'
import NetInfo from '@react-native-community/netinfo'
import { Room } from 'livekit-client'
import { AppState } from 'react-native'
import { getToken, meshUrl } from './backend'

export const phone = new Phone({ urls: meshUrl, token: getToken, storage: AsyncStorage, encryption: 'off' })

export const media = new CallMedia(phone, {
  room: () => new Room({ adaptiveStream: { pixelDensity: 'screen' }, dynacast: true }),
  open: AudioSession.startAudioSession,
  close: AudioSession.stopAudioSession,
  onError: console.warn,
  direct: 'contacts',
})

let network: string | undefined
NetInfo.addEventListener(({ type }) => {
  if (network && type !== network) phone.networkChanged()
  network = type
})

phone.setAway(AppState.currentState !== 'active')
AppState.addEventListener('change', (state) => phone.setAway(state !== 'active'))

phone.start().catch(console.warn)
