// The app's screen: a field for whom to call, or the call with everybody's video.
import { RoomContext, useTracks, VideoTrack } from '@livekit/react-native'
import { type MediaStream, RTCView } from '@livekit/react-native-webrtc'
import type { Call, CurrentCall, DirectVideo } from '@meridian/client'
import { Track } from 'livekit-client'
import { useState, useSyncExternalStore } from 'react'
import { Alert, Button, StyleSheet, Text, TextInput, View } from 'react-native'
import { media, phone } from './phone'
import { nameOf } from './system'

const attempt = (action: Promise<unknown>) => action.catch((err: Error) => Alert.alert(err.message))

export function App() {
  const { call, joinable } = useSyncExternalStore(phone.subscribe, () => phone.state)
  return <View style={styles.screen}>{call ? <InCall call={call} /> : <Dialer joinable={joinable} />}</View>
}

function Dialer({ joinable }: { joinable: Call[] }) {
  const [to, setTo] = useState('')
  return (
    <>
      <TextInput placeholder="User" autoCapitalize="none" value={to} onChangeText={setTo} />
      <Button title="Video call" disabled={!to.trim()} onPress={() => attempt(phone.call(to.trim(), { video: true }))} />
      {joinable.map((call) => (
        <Button key={call.id} title={`Join ${nameOf(call)} here`} onPress={() => attempt(phone.joinCall(call.id))} />
      ))}
    </>
  )
}

function InCall({ call }: { call: CurrentCall }) {
  const { room, camera, directVideo } = useSyncExternalStore(media.subscribe, () => media.state)
  return (
    <>
      <Text>{call.record && nameOf(call.record)} (not encrypted end to end)</Text>
      <View style={styles.fill}>
        {room && (
          <RoomContext.Provider value={room}>
            <Videos direct={directVideo} />
          </RoomContext.Provider>
        )}
      </View>
      <View style={styles.buttons}>
        {call.phase === 'incoming' && <Button title="Answer" onPress={() => attempt(phone.answer())} />}
        {call.connection && <Button title={call.muted ? 'Unmute' : 'Mute'} onPress={() => phone.setMuted(!call.muted)} />}
        {call.connection && <Button title={camera ? 'Stop video' : 'Start video'} onPress={() => media.setCamera(!camera)} />}
        <Button title="Hang up" onPress={() => phone.hangUp()} />
      </View>
    </>
  )
}

function Videos({ direct }: { direct?: DirectVideo }) {
  return useTracks([Track.Source.Camera, Track.Source.ScreenShare])
    .filter(({ publication }) => !publication.isMuted)
    .map((track) => {
      const covered = direct?.identity === track.participant.identity && track.source === Track.Source.Camera
      return (
        <View key={track.publication.trackSid} style={styles.fill}>
          <VideoTrack trackRef={track} mirror={track.participant.isLocal} objectFit="contain" style={styles.fill} />
          {covered && <RTCView streamURL={(direct.stream as unknown as MediaStream).toURL()} zOrder={1} objectFit="contain" style={StyleSheet.absoluteFill} />}
        </View>
      )
    })
}

const styles = StyleSheet.create({
  screen: { flex: 1, justifyContent: 'center', gap: 12, paddingHorizontal: 16, paddingVertical: 64 },
  fill: { flex: 1 },
  buttons: { flexDirection: 'row', justifyContent: 'space-around' },
})
