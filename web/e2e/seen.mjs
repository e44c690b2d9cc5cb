// Measures the media that a page with the SDK receives, for scripts of `meridian bench`. A page function: evaluate it before others.

/**
 * Defines window.element(width, height), which adds a video to the page, and window.watch(room, place, age), which shows and measures the room's
 * media. place(participant) returns the video elements of a camera, of which the first is measured. age(video, who), if given, returns the age in
 * milliseconds of the frame on screen. window.sample() returns the statistics since its last call, in the format of stage.Sample in bench/stage.
 */
export function defineWatch() {
  window.element = (width, height) => {
    const video = Object.assign(document.createElement('video'), { muted: true, autoplay: true })
    video.style.cssText = `display:inline-block;width:${width}px;height:${height}px`
    document.body.append(video)
    return video
  }
  window.watch = (room, place, age = () => undefined) => {
    const { RoomEvent, Track } = window.LivekitClient
    const sources = new Map() // by the browser's ID of the track
    room.on(RoomEvent.TrackSubscribed, (track, publication, participant) => {
      const source = { who: participant.identity, kind: track.kind, publication, frames: [], delays: [] }
      sources.set(track.mediaStreamTrack.id, source)
      if (track.kind !== Track.Kind.Video) {
        document.body.append(track.attach())
        return
      }
      const [video, ...more] = place(participant)
      for (const v of [video, ...more]) track.attach(v)
      const shown = async () => {
        source.frames.push(Date.now())
        video.requestVideoFrameCallback(shown)
        const ms = await age(video, source.who)
        if (ms !== undefined) source.delays.push(ms)
      }
      video.requestVideoFrameCallback(shown)
    })
    let stall = 0
    let last = performance.now()
    setInterval(() => {
      const now = performance.now()
      stall = Math.max(stall, now - last - 50)
      last = now
    }, 50)
    window.sample = async () => {
      const out = { at: Date.now(), state: room.state, stall_ms: Math.round(stall), cpu_limited_s: 0, sources: [] }
      stall = 0
      const reports = await Promise.all(window.connections.filter((c) => c.connectionState === 'connected').map((c) => c.getStats()))
      for (const s of reports.flatMap((r) => [...r.values()])) {
        if (s.type === 'outbound-rtp') out.cpu_limited_s = Math.max(out.cpu_limited_s, s.qualityLimitationDurations?.cpu ?? 0)
        if (s.type === 'candidate-pair' && s.availableOutgoingBitrate) out.estimate = Math.round(s.availableOutgoingBitrate)
        const source = s.type === 'inbound-rtp' && sources.get(s.trackIdentifier)
        if (!source) continue
        out.sources.push({
          who: source.who, kind: source.kind, shown: source.frames.splice(0), delays: source.delays.splice(0), paused: source.publication.track?.streamState === 'paused',
          packets: s.packetsReceived, bytes: s.bytesReceived + s.headerBytesReceived, lost: s.packetsLost, nacks: s.nackCount ?? 0, plis: s.pliCount ?? 0,
          decoded: s.framesDecoded ?? 0, width: s.frameWidth ?? 0, freezes: s.freezeCount ?? 0, frozen_s: s.totalFreezesDuration ?? 0,
          samples: s.totalSamplesReceived ?? 0, concealed: (s.concealedSamples ?? 0) - (s.silentConcealedSamples ?? 0), silent: s.silentConcealedSamples ?? 0,
          kept_ms: Math.round(1000 * (s.jitterBufferDelay ?? 0)), played: s.jitterBufferEmittedCount ?? 0,
        })
      }
      return out
    }
  }
}
