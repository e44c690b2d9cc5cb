/**
 * Stamps every encoded frame that a page sends with its sender and a number, and notes for each pair of callers when sound arrives and pictures
 * are decoded. A worker does this, so that a busy page does not falsify the times. A page function: evaluate it before rooms are created.
 *
 * A room needs rtcConfig: { caller: NUMBER, encodedInsertableStreams: true }, or Chromium bypasses the transforms. With discards: true it decodes nothing.
 * window.watchPictures(to, from, track) observes a received video. window.streams(restart) returns
 * [{ to, from, kind, gap, outages, age, twice }]: the longest time between two frames since the last restart, the start and end of each gap over 2 s,
 * the time since the latest frame, and the number of frames that came again under another timestamp, except runs of pictures, which nodes
 * replay to restore a video. window.forgetStreams() clears the list.
 */
export function defineStamps() {
  const worker = new Worker(URL.createObjectURL(new Blob([`(${work})()`], { type: 'text/javascript' })))
  const Native = window.RTCPeerConnection
  window.RTCPeerConnection = class extends Native {
    constructor(config) {
      super(config)
      this.caller = config?.caller
      this.discards = config?.discards
      this.addEventListener('track', ({ receiver }) => (receiver.transform ??= this.stamper(receiver.track.kind, false)))
    }

    addTransceiver(...args) {
      const transceiver = super.addTransceiver(...args)
      transceiver.sender.transform = this.stamper(transceiver.receiver.track.kind, true)
      return transceiver
    }

    stamper(kind, sends) {
      return new window.RTCRtpScriptTransform(worker, { caller: this.caller, discards: this.discards, kind, sends })
    }
  }

  const ask = (message) => new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel()
    port1.onmessage = ({ data }) => resolve(data)
    worker.postMessage(message, [port2])
  })
  window.streams = (restart) => ask({ restart })
  window.forgetStreams = () => ask({ forget: true })
  window.watchPictures = (to, from, track) => {
    const { readable } = new window.MediaStreamTrackProcessor({ track })
    worker.postMessage({ to, from, pictures: readable }, [readable])
  }

  function work() {
    const mark = 0x4d72
    const stampBytes = 8 // mark, sender, number
    const replayMs = 1000 // after its keyframe, within which a replay has arrived
    const streams = new Map()
    let sent = 0
    const stream = (to, from, kind) => {
      const key = `${to} ${from} ${kind}`
      if (!streams.has(key)) streams.set(key, { to, from, kind, gap: 0, outages: [], twice: 0, repeated: 0, seen: new Set(), copies: new Set() })
      return streams.get(key)
    }
    const outage = (gap) => (gap > 2000 ? [[Date.now() - gap, Date.now()]] : [])
    const arrived = (s) => {
      const now = performance.now()
      s.gap = Math.max(s.gap, now - (s.last ?? now))
      s.outages.push(...outage(now - (s.last ?? now)))
      s.last = now
    }

    self.onrtctransform = ({ transformer: { readable, writable, options: { caller, discards, kind, sends } } }) => {
      const stamp = (frame) => {
        const data = new Uint8Array(frame.data.byteLength + stampBytes)
        data.set(new Uint8Array(frame.data))
        const end = new DataView(data.buffer, frame.data.byteLength)
        end.setUint16(0, mark)
        end.setUint16(2, caller)
        end.setUint32(4, sent++)
        frame.data = data.buffer
      }
      const read = (frame) => {
        const length = frame.data.byteLength - stampBytes
        const end = length >= 0 && new DataView(frame.data, length)
        if (!end || end.getUint16(0) !== mark) return // made up by the server
        const s = stream(caller, end.getUint16(2), kind)
        const number = end.getUint32(4)
        const copy = `${number} ${frame.timestamp}`
        if (frame.type === 'key') Object.assign(s, { keyframeAt: performance.now(), keyframe: frame.timestamp })
        if (!s.copies.has(copy)) { // or it is a retransmission, which the browser discards
          // A replay has new timestamps, and may overtake the retransmission of an original.
          const replayed = kind === 'video' && (performance.now() - s.keyframeAt <= replayMs || ((frame.timestamp - s.keyframe) | 0) < 0)
          const again = s.seen.has(number)
          const lonePicture = !again && s.repeated === 1 && !s.replayed
          if (kind === 'audio' ? again : lonePicture) s.twice++
          Object.assign(s, { repeated: again ? s.repeated + 1 : 0, replayed })
          if (kind === 'audio') arrived(s)
          s.seen.add(number)
          s.copies.add(copy)
        }
        frame.data = frame.data.slice(0, length)
      }
      const transform = (frame, out) => {
        ;(sends ? stamp : read)(frame)
        if (!discards) out.enqueue(frame)
      }
      readable.pipeThrough(new TransformStream({ transform })).pipeTo(writable).catch(() => undefined) // fails when the connection closes
    }

    self.onmessage = async ({ data: { to, from, pictures, restart, forget }, ports: [reply] }) => {
      for await (const frame of pictures ?? []) {
        frame.close()
        arrived(stream(to, from, 'video'))
      }
      if (pictures) return
      if (forget) streams.clear()
      const flowing = [...streams.values()].filter((s) => s.last)
      const age = (s) => performance.now() - s.last
      reply.postMessage(flowing.map((s) => ({ to: s.to, from: s.from, kind: s.kind, gap: Math.max(s.gap, age(s)), outages: [...s.outages, ...outage(age(s))], age: age(s), twice: s.twice })))
      if (restart) for (const s of flowing) Object.assign(s, { gap: 0, outages: [], twice: 0 })
    }
  }
}
