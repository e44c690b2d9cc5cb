// Immutable data for the components, copied from the library's objects.
import type { DirectVideo } from '@meridian/client'
import { ConnectionQuality, type Participant, Track, type VideoTrack } from 'livekit-client'
import { regionOf } from './inspect'
import { isGuest } from './speaker'

export type Quality = 'excellent' | 'good' | 'poor' | 'lost' | 'unknown'

export interface Tile {
  key: string
  identity: string
  name: string
  local: boolean
  agent: boolean
  guest: boolean
  screen: boolean
  track?: VideoTrack
  /** The same camera on a direct path. It covers track, which is needed only while that path is being left. */
  direct?: MediaStream
  mirrored: boolean
  /** The video waits for more bandwidth. */
  paused: boolean
  /** What its colour depends on. */
  person: string
  micOn: boolean
  speaking: boolean
  quality: Quality
  region?: string
}

export interface ChatEntry {
  id: number
  from: string
  local: boolean
  text: string
  at: Date
}

/** The local participant. The page has this data even before the edge does. */
export interface Self {
  identity: string
  name: string
  region?: string
  inCall: boolean
  backCamera: boolean
  videoPaused: boolean
}

/** The camera tile of a participant, and one more while a screen is shared. */
export function tilesOf(p: Participant, me: Self, direct?: DirectVideo): Tile[] {
  const video = (source: Track.Source) => {
    const pub = p.getTrackPublication(source)
    return pub?.track && !pub.isMuted ? (pub.track as VideoTrack) : undefined
  }
  const identity = p.isLocal ? me.identity : p.identity
  const base = {
    identity,
    name: (p.isLocal ? me.name : p.name) || identity,
    person: p.attributes['meridian.user'] ?? identity,
    local: p.isLocal,
    agent: p.isAgent,
    guest: !p.isLocal && isGuest(p, me.inCall),
    micOn: p.isMicrophoneEnabled,
    speaking: p.isSpeaking,
    quality: quality(p.connectionQuality),
    region: regionOf(p) ?? (p.isLocal ? me.region : undefined),
  }
  const camera = video(Track.Source.Camera)
  const covered = camera && direct?.identity === identity ? direct : undefined
  const out: Tile[] = [{
    ...base, key: `${identity}/camera`, screen: false, track: covered && !covered.leaving ? undefined : camera, direct: covered?.stream,
    mirrored: p.isLocal && !me.backCamera, paused: p.isLocal ? me.videoPaused : !covered && camera !== undefined && camera.streamState === Track.StreamState.Paused,
  }]
  const screen = video(Track.Source.ScreenShare)
  if (screen) out.push({ ...base, key: `${identity}/screen`, screen: true, speaking: false, mirrored: false, paused: false, track: screen })
  return out
}

function quality(q: ConnectionQuality): Quality {
  switch (q) {
    case ConnectionQuality.Excellent: return 'excellent'
    case ConnectionQuality.Good: return 'good'
    case ConnectionQuality.Poor: return 'poor'
    case ConnectionQuality.Lost: return 'lost'
    default: return 'unknown'
  }
}
