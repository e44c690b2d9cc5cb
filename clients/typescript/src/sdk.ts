// All that the helper uses of livekit-client beyond its documented API. The SDK has no option for resuming at another URL, and none for
// asking whether its server is alive (src/api/SignalClient.ts, src/room/RTCEngine.ts).
import type { LocalTrack, LocalTrackPublication, ReconnectPolicy, RemoteTrackPublication, Room, TrackPublishOptions } from 'livekit-client'
import { clock, quietMs } from './silence.js'

type Open = (url: string, ...rest: unknown[]) => Promise<unknown>

export interface Signalling {
  join: Open
  reconnect: Open
  sendPing(): Promise<unknown>
  /** Of the latest ping, in milliseconds. */
  rtt: number
  /** A timer that every message of the edge replaces. */
  pingTimeout?: unknown
  /** Its length in seconds. */
  pingTimeoutDuration?: number
  ws?: { close(): void }
}

/** Undefined if this release of the SDK lacks any of it. */
export function signallingOf(room: Room): Signalling | undefined {
  const client = room.engine?.client as unknown as Partial<Signalling> | undefined
  return client?.join && client.reconnect && client.sendPing && client.pingTimeout ? (client as Signalling) : undefined
}

/**
 * Lets choose name the URL whenever the SDK resumes or joins again, until the returned function is called. The first attempt is made at once:
 * by default it waits up to half a second, to spare a single server.
 */
export function redirect(room: Room, client: Signalling, choose: () => Promise<string>): () => void {
  const engine = room.engine as unknown as { reconnectPolicy?: ReconnectPolicy }
  const { reconnectPolicy } = engine
  const { join, reconnect } = client
  engine.reconnectPolicy = reconnectPolicy && {
    nextRetryDelayInMs(context) {
      const delay = reconnectPolicy.nextRetryDelayInMs(context)
      return context.retryCount === 0 && delay !== null ? 0 : delay
    },
  }
  const at = (open: Open): Open => async (_, ...rest) => open.call(client, await choose(), ...rest)
  client.join = at(join)
  client.reconnect = at(reconnect)
  return () => {
    client.join = join
    client.reconnect = reconnect
    engine.reconnectPolicy = reconnectPolicy
  }
}

/** Returns the newest access token, which the edge renews during the call. */
export function tokenOf(room: Room): string | undefined {
  return (room.engine as unknown as { token?: string } | undefined)?.token
}

/** Makes the SDK resume now, as it does when its WebSocket closes. */
export function resume(room: Room, client: Signalling): Promise<void> {
  client.ws?.close()
  client.ws = undefined // or the SDK would wait 250 ms for the silent edge to confirm that
  return room.simulateScenario('signal-reconnect')
}

/** Reports whether any received track has just been played. */
export function receivesMedia(room: Room): boolean {
  const now = performance.timeOrigin + clock()
  for (const { trackPublications } of room.remoteParticipants.values()) {
    for (const { track } of trackPublications.values()) {
      if (track?.receiver?.getSynchronizationSources?.().some((s) => Math.abs(now - s.timestamp) < quietMs)) return true
    }
  }
  return false
}

/** Reports whether the app has restricted who may subscribe to its tracks. */
export function limitsSubscribers(room: Room): boolean {
  return (room.localParticipant as unknown as { allParticipantsAllowedToSubscribe?: boolean }).allParticipantsAllowedToSubscribe === false
}

/** Returns the room's STUN servers. A TURN server on UDP is one too (RFC 8656). */
export function stunServers({ engine }: Room): RTCIceServer[] {
  const servers: { urls: string | string[] }[] = engine.rtcConfig.iceServers ?? engine.latestJoinResponse?.iceServers ?? []
  const urls = servers.flatMap((s) => s.urls).filter((u) => /^(stun|turn):/.test(u) && !u.includes('transport=tcp'))
  return urls.map((u) => ({ urls: u.replace(/^turn/, 'stun').replace(/\?.*/, '') }))
}

/** Disables a track at the edge until the returned function is called. After setEnabled(true), adaptive stream would never pause it again. */
export function disable(publication: RemoteTrackPublication): () => void {
  const own = publication as unknown as { requestedDisabled?: boolean; emitTrackUpdate?(): void }
  const was = own.requestedDisabled
  publication.setEnabled(false)
  return () => {
    if (!publication.isDesired) return
    if (own.requestedDisabled !== true || !own.emitTrackUpdate) return publication.setEnabled(true)
    own.requestedDisabled = was
    own.emitTrackUpdate()
  }
}

/**
 * Publishes one track anew, as republishAllTracks does all. The SDK holds back setCameraEnabled meanwhile, which would otherwise find no camera to
 * turn off.
 */
export async function republish(room: Room, track: LocalTrack, options: TrackPublishOptions): Promise<LocalTrackPublication> {
  const own = room.localParticipant as unknown as {
    republishPromise?: Promise<unknown>
    publishOrRepublishTrack(track: LocalTrack, options: TrackPublishOptions, again: boolean): Promise<LocalTrackPublication>
  }
  await own.republishPromise
  const published = room.localParticipant.unpublishTrack(track, false).then(() => own.publishOrRepublishTrack(track, options, true))
  const over = (own.republishPromise = published.catch(() => track.stop()).finally(() => {
    if (own.republishPromise === over) own.republishPromise = undefined
  }))
  return published
}
