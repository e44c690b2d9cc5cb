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
    stop() {
      video.removeEventListener('ended', lost)
      release()
      video.remove()
    },
  }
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
