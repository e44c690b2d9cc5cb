// Plays a live playlist: with hls.js, which is loaded only now, or by the browser itself where there are no Media Source Extensions.
import type { Player, Screen } from './screen'

/** Bits per second, from one player to the next. Without it hls.js would start at the playlist's first rendition, which is the largest. */
let bandwidth = 2_000_000

/** Throws if the browser can do neither, or hls.js does not load. */
export async function playHLS(url: string, screen: Screen, lost: () => void): Promise<Player> {
  const video = document.createElement('video')
  const release = (await withLibrary(url, video, lost)) ?? natively(url, video, lost)
  video.addEventListener('ended', lost)
  screen.add(video)
  let time = 0
  return {
    playing() {
      const before = time
      time = video.currentTime
      return video.readyState >= video.HAVE_CURRENT_DATA && (time !== before || video.paused)
    },
    offAir: () => isOffAir(video),
    stop() {
      video.removeEventListener('ended', lost)
      release()
      video.remove()
    },
  }
}

/** Seconds before a filler at which it counts. That covers the time to the next look, and rounding between two segments. */
const offAirLead = 0.6

/** Looks for the playlist's date ranges, which hls.js and Safari turn into cues of a metadata track. */
function isOffAir({ textTracks, currentTime }: HTMLVideoElement): boolean {
  return [...textTracks].some((track) => {
    if (track.kind !== 'metadata') return false
    track.mode = 'hidden' // A disabled track has no cues.
    return [...(track.cues ?? [])].some((cue: TextTrackCue & { value?: { key?: string } }) =>
      cue.value?.key === 'X-MERIDIAN-OFF-AIR' && cue.startTime - offAirLead <= currentTime && currentTime < cue.endTime)
  })
}

async function withLibrary(url: string, video: HTMLVideoElement, lost: () => void): Promise<(() => void) | undefined> {
  if (!('MediaSource' in window)) return undefined
  const { default: Hls } = await import('hls.js')
  if (!Hls.isSupported()) return undefined
  const hls = new Hls({
    enableWorker: false, // fMP4 goes to the browser as it is.
    lowLatencyMode: true, // Without it hls.js does not catch up by playing faster.
    liveSyncDurationCount: 2,
    liveMaxLatencyDurationCount: 8,
    maxLiveSyncPlaybackRate: 1.1,
    backBufferLength: 10,
    abrEwmaDefaultEstimate: bandwidth,
  })
  let wasLive = false
  hls.on(Hls.Events.LEVEL_LOADED, (_, { details }) => {
    wasLive ||= details.live
    if (!wasLive) queueMicrotask(lost) // It would replay a broadcast that is over.
  })
  hls.on(Hls.Events.ERROR, (_, { fatal }) => fatal && queueMicrotask(lost))
  hls.attachMedia(video)
  hls.loadSource(url)
  return () => {
    bandwidth = hls.bandwidthEstimate || bandwidth
    hls.destroy()
  }
}

function natively(url: string, video: HTMLVideoElement, lost: () => void): () => void {
  if (!video.canPlayType('application/vnd.apple.mpegurl')) throw new Error('this browser cannot play HLS')
  video.addEventListener('error', lost)
  video.src = url
  return () => {
    video.removeEventListener('error', lost)
    video.removeAttribute('src')
    video.load()
  }
}
