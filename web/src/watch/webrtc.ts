// Plays a room by WebRTC, as a hidden participant.
import { keepConnected, ownUrl } from '@meridian/client'
import { ConnectionState, type RemoteTrack, Room, RoomEvent, Track } from 'livekit-client'
import { candidates, type Grant } from '../edges'
import type { Player, Screen } from './screen'

/** Throws if it cannot connect. */
export async function playWebRTC(grant: Grant, screen: Screen, lost: () => void): Promise<Player> {
  const room = new Room({ adaptiveStream: { pixelDensity: 'screen' }, reconnectPolicy: { nextRetryDelayInMs: (c) => (c.elapsedMs < 10_000 ? Math.min(300 * c.retryCount, 2000) : null) } })
  const shown = new Map<RemoteTrack, HTMLMediaElement>()
  const show = (wanted: RemoteTrack[]) => {
    for (const [track, media] of shown) {
      if (wanted.includes(track)) continue
      track.detach(media).remove()
      shown.delete(track)
    }
    for (const track of wanted.filter((t) => !shown.has(t))) {
      const media = track.attach(document.createElement(track.kind === Track.Kind.Video ? 'video' : 'audio'))
      media.dataset.source = track.source
      shown.set(track, media)
      screen.add(media)
    }
  }
  const follow = () => show([...room.remoteParticipants.values()].flatMap((p) => [...p.trackPublications.values()])
    .flatMap(({ track, isEncrypted, isMuted }) => (track && !isEncrypted && !(isMuted && track.kind === Track.Kind.Video) ? [track] : [])))
  for (const event of [RoomEvent.TrackSubscribed, RoomEvent.TrackUnsubscribed, RoomEvent.TrackMuted, RoomEvent.TrackUnmuted, RoomEvent.ParticipantDisconnected]) {
    room.on(event, () => queueMicrotask(follow)) // The library clears a publication's track after the event.
  }

  const edges = candidates(grant)
  let edge = edges[0]!
  const connect = () => room.connect(ownUrl(edge), grant.participant_token, {
    maxRetries: 0, websocketTimeout: 4000, peerConnectionTimeout: 6000,
  })
  await connect().catch((err: unknown) => {
    // Another edge helps only if this one is down, and HLS is quicker than a second timeout of ICE.
    if (!edges[1] || (err as { reasonName?: string }).reasonName !== 'ServerUnreachable') throw err
    edge = edges[1]
    return connect()
  })
  keepConnected(room, edge, edges, { onMove: (next) => (edge = next) })
  room.on(RoomEvent.Disconnected, lost)
  return {
    get region() {
      return edge.region
    },
    playing() {
      const videos = [...shown.values()].filter((media) => media instanceof HTMLVideoElement)
      const tracks = [...room.remoteParticipants.values()].some((p) => [...p.trackPublications.values()].some((t) => t.track))
      return room.state === ConnectionState.Connected && tracks && (videos.length === 0 || document.hidden || videos.some((v) => v.videoWidth > 0))
    },
    stop() {
      room.removeAllListeners()
      show([])
      void room.disconnect()
    },
  }
}
