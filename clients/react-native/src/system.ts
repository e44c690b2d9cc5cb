// Keeps the system's call screen in step with the phone. CallKeep uses CallKit on iOS and ConnectionService on Android, with the call's ID as the UUID.
import { RTCAudioSession } from '@livekit/react-native-webrtc'
import { type Call, type CurrentCall, readPush } from '@meridian/client'
import { Platform } from 'react-native'
import CallKeep, { CONSTANTS } from 'react-native-callkeep'
import { phone } from './phone'

const { ANSWERED_ELSEWHERE, FAILED, REMOTE_ENDED } = CONSTANTS.END_CALL_REASONS

/** What the system shows, by call. */
const shown = new Map<string, { stage: 'ringing' | 'dialing' | 'answered' | 'active'; muted?: boolean }>()
/** The calls that the phone has. */
let live: string[] = []

export function nameOf({ title, invitations }: Call): string {
  return title ?? invitations.filter(({ user }) => user !== phone.state.user).map(({ name, user }) => name ?? user).join(', ')
}

function ring(id: string, caller: string, name: string, video: boolean) {
  if (shown.has(id)) return
  shown.set(id, { stage: 'ringing' })
  CallKeep.displayIncomingCall(id, caller, name, 'generic', video, { ios: { supportsHolding: false } })
}

function end(id: string, reason: number) {
  if (shown.delete(id)) CallKeep.reportEndCallWithUUID(id, reason)
}

/** Reports a call that this device has taken, by whichever button. */
function report(record: Call, { phase, muted = false }: CurrentCall) {
  const { id } = record
  if (!shown.has(id)) {
    shown.set(id, { stage: 'dialing' })
    CallKeep.startCall(id, record.from, nameOf(record), 'generic', record.video)
  }
  const call = shown.get(id)!
  if (call.stage === 'ringing') {
    call.stage = 'answered'
    CallKeep.answerIncomingCall(id)
  }
  if (phase === 'active' && call.stage !== 'active') {
    if (call.stage === 'dialing') CallKeep.reportConnectedOutgoingCallWithUUID(id)
    call.stage = 'active'
    CallKeep.setCurrentCallActive(id)
  }
  if (Platform.OS === 'ios' && muted !== (call.muted ?? false)) {
    call.muted = muted
    CallKeep.setMutedCall(id, muted)
  }
}

phone.subscribe(({ call, waiting, ended }) => {
  const before = live
  live = [call?.record, ...waiting].flatMap((record) => record?.id ?? [])
  for (const id of before.filter((id) => !live.includes(id))) {
    const reason = ended?.record?.id === id ? ended.reason : undefined
    end(id, reason === 'answered_elsewhere' ? ANSWERED_ELSEWHERE : reason === 'failed' ? FAILED : REMOTE_ENDED)
  }
  for (const record of waiting) ring(record.id, record.from, nameOf(record), record.video)
  if (call?.record && call.phase === 'incoming') ring(call.record.id, call.record.from, nameOf(call.record), call.record.video)
  else if (call?.record) report(call.record, call)
})

export async function onPush(payload: unknown): Promise<void> {
  const push = readPush(payload)
  if (!push) return
  const { type, callId } = push
  if (type === 'ring' && Platform.OS === 'android') ring(callId, push.caller, push.callerName, push.video)
  else if (type === 'ring' && !shown.has(callId)) shown.set(callId, { stage: 'ringing' }) // The app delegate has reported it.
  if ((await phone.handlePush(payload)) !== 'ringing' && !live.includes(callId) && shown.get(callId)?.stage === 'ringing') end(callId, REMOTE_ENDED)
}

function onAnswer({ callUUID }: { callUUID: string }) {
  const id = callUUID.toLowerCase()
  if ((shown.get(id)?.stage ?? 'ringing') !== 'ringing') return // It is the echo of answerIncomingCall.
  shown.set(id, { stage: 'answered' })
  if (Platform.OS === 'android') CallKeep.backToForeground()
  phone.answer({ id }).catch(() => end(id, FAILED))
}

function onEnd({ callUUID }: { callUUID: string }) {
  shown.delete(callUUID.toLowerCase())
  void phone.hangUp(callUUID)
}

CallKeep.addEventListener('answerCall', onAnswer)
CallKeep.addEventListener('endCall', onEnd)
CallKeep.addEventListener('didPerformSetMutedCallAction', ({ callUUID, muted }) => {
  const [id, call] = [callUUID.toLowerCase(), shown.get(callUUID.toLowerCase())]
  if (!call || phone.state.call?.record?.id !== id || (Platform.OS === 'ios' && muted === (call.muted ?? false))) return
  call.muted = muted
  phone.setMuted(muted)
  const now = phone.state.call
  if (now?.record) report(now.record, now) // A host may keep the user muted.
})
CallKeep.addEventListener('didActivateAudioSession', RTCAudioSession.audioSessionDidActivate)
CallKeep.addEventListener('didDeactivateAudioSession', RTCAudioSession.audioSessionDidDeactivate)
// The user may have pressed a button before this code was loaded.
CallKeep.addEventListener('didLoadWithEvents', (events) => {
  for (const event of events) {
    if (event.name === 'RNCallKeepPerformAnswerCallAction') onAnswer(event.data)
    if (event.name === 'RNCallKeepPerformEndCallAction') onEnd(event.data)
    if (event.name === 'RNCallKeepDidActivateAudioSession') RTCAudioSession.audioSessionDidActivate()
  }
})

CallKeep.setup({
  ios: { appName: 'Phone', supportsVideo: true },
  android: {
    alertTitle: 'Calls',
    alertDescription: 'Allow this app to ring.',
    cancelButton: 'Cancel',
    okButton: 'OK',
    additionalPermissions: [],
    // Without it, Android takes the microphone from an app in the background.
    foregroundService: { channelId: 'calls', channelName: 'Running calls', notificationTitle: 'In a call' },
  },
}).catch(console.warn)
