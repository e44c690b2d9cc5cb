// Lets the mesh wake the app: by FCM on Android, and by PushKit on iOS.
import type { PushAddress } from '@meridian/client'
import { getMessaging, getToken, onMessage, onTokenRefresh, setBackgroundMessageHandler } from '@react-native-firebase/messaging'
import { Platform } from 'react-native'
import VoipPush from 'react-native-voip-push-notification'
import { phone } from './phone'
import { onPush } from './system'

/** The address that the mesh has yet to confirm. */
let pending: PushAddress | undefined

function register(address = pending) {
  if (!address) return
  pending = undefined
  phone.registerPush(address).catch((err: unknown) => {
    pending ??= address
    console.warn(err)
  })
}

let { status } = phone.state
phone.subscribe((state) => {
  if (state.status === 'online' && status !== 'online') register()
  status = state.status
})

if (Platform.OS === 'android') {
  const messaging = getMessaging()
  const onToken = (token: string) => register({ service: 'fcm', token })
  setBackgroundMessageHandler(messaging, ({ data }) => onPush(data))
  onMessage(messaging, ({ data }) => onPush(data))
  onTokenRefresh(messaging, onToken)
  getToken(messaging).then(onToken, console.warn)
} else {
  const onToken = (voip_token: string) => register({ service: 'apns', voip_token, sandbox: __DEV__ })
  VoipPush.addEventListener('register', onToken)
  VoipPush.addEventListener('notification', onPush)
  VoipPush.addEventListener('didLoadWithEvents', (events) => {
    for (const event of events ?? []) {
      if (event.name === 'RNVoipPushRemoteNotificationsRegisteredEvent') onToken(event.data)
      if (event.name === 'RNVoipPushRemoteNotificationReceivedEvent') void onPush(event.data)
    }
  })
  VoipPush.registerVoipToken()
}
