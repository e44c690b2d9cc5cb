// What a person says, hears and sees, for `meridian bench call --trace`.
import { execFileSync } from 'node:child_process'

const text = `hello I am on my way to the station and the traffic is moving slowly today so please start the meeting without me
we should go through the budget for next year before anyone books a flight because prices have changed a great deal since June
could you also ask the workshop whether the blue chairs are finished and which day would suit them for delivery`

const staccatoText = `pack six cups put fifty peaches at the back check that ticket stop to pick up a packet of biscuits fetch the thick socks
keep a copy of each sketch fix the top step cut the cake to pieces stack the sixty boxes get a cheap taxi at eight`

/**
 * Returns 10 to 20 s of synthesized speech, as WAV in base64. Ordinary speech has up to a second of pauses and voiced sounds, in which
 * bench/call recognises nothing. Staccato speech has no such stretch.
 */
export function speech(staccato) {
  const source = staccato ? staccatoText + ',silenceremove=start_periods=1:start_threshold=-30dB,areverse'.repeat(2) : text
  const args = ['-v', 'error', '-f', 'lavfi', '-i', `flite=voice=slt:text=${source.replaceAll('\n', ' ')}`, '-f', 'wav', '-']
  try {
    return execFileSync('ffmpeg', args, { maxBuffer: 1 << 24 }).toString('base64')
  } catch (cause) {
    throw new Error('speech needs an ffmpeg with the filter flite, such as that of Debian', { cause })
  }
}

/**
 * Defines window.perceive(room, lines, wav), which returns the track of a microphone, and a function to pass to window.watch as age. Its
 * function report returns what has happened since the last call, in the format of perception in bench/call. A page function.
 */
export function definePerceive() {
  const rate = 16000
  const bands = Array.from({ length: 16 }, (_, i) => (2 * Math.PI * 200 * 1.22 ** i) / rate) // 200 Hz to 4 kHz

  /** Calls take with the level in each band, in half decibels, for each 10 ms of a track. */
  async function analyse(track, take) {
    const filters = bands.map((w) => ({ a: 2 * (1 - w / 12) * Math.cos(w), b: (1 - w / 12) ** 2, gain: w / 12, y1: 0, y2: 0, energy: 0 }))
    let [x1, x2, sum, count] = [0, 0, 0, 0]
    for await (const chunk of new window.MediaStreamTrackProcessor({ track, maxBufferSize: 500 }).readable) {
      const [samples, thinning] = [new Float32Array(chunk.numberOfFrames), chunk.sampleRate / rate]
      chunk.copyTo(samples, { planeIndex: 0, format: 'f32-planar' })
      chunk.close()
      for (const sample of samples) {
        sum += sample / thinning
        if (++count % thinning) continue
        for (const f of filters) {
          const y = f.gain * (sum - x2) + f.a * f.y1 - f.b * f.y2 + 1e-12 // denormals are slow
          f.y2 = f.y1
          f.y1 = y
          f.energy += y * y
        }
        x2 = x1
        x1 = sum
        sum = 0
        if (count < (thinning * rate) / 100) continue
        count = 0
        take(filters.map((f) => Math.round(20 * Math.log10(1 + f.energy * 1e4))))
        for (const f of filters) f.energy = 0
      }
    }
  }

  window.perceive = async (room, lines, wav) => {
    let news = { voices: {}, frames: [], reconnects: 0 }
    const listen = (who, track) => analyse(track, (levels) => {
      const voice = (news.voices[who] ??= { at: Infinity, levels: [] })
      voice.at = Math.min(voice.at, Date.now() - 10 * voice.levels.push(levels)) // by the chunk that has waited least
    })
    room.on('trackSubscribed', (track, _, from) => track.kind === 'audio' && listen(from.identity, track.mediaStreamTrack))
    room.on('signalReconnecting', () => news.reconnects++).on('reconnecting', () => news.reconnects++)

    const audio = new AudioContext({ sampleRate: 48000 })
    const buffer = await audio.decodeAudioData(Uint8Array.from(atob(wav), (c) => c.charCodeAt(0)).buffer)
    const [mouth, out] = [new AudioBufferSourceNode(audio, { buffer, loop: true }), new MediaStreamAudioDestinationNode(audio, { channelCount: 1 })]
    mouth.connect(out)
    mouth.start()
    await audio.resume()
    const [microphone] = out.stream.getAudioTracks()
    listen('', microphone.clone())

    const comparedAt = {}
    const age = async (video, who) => {
      const [at, frame] = [Date.now(), new window.VideoFrame(video)]
      const ms = await window.age(frame, at)
      if (ms !== undefined) {
        const seen = { who, at, age: ms, width: frame.displayWidth }
        if (at - (comparedAt[who] ?? 0) >= 1000) {
          comparedAt[who] = at
          seen.ssim = await window.ssim(frame, at - ms, lines)
        }
        news.frames.push(seen)
      }
      frame.close()
      return ms
    }
    const report = () => {
      const was = news
      news = { voices: {}, frames: [], reconnects: 0 }
      return JSON.stringify(was) // Playwright takes long to pass many numbers.
    }
    return { microphone, age, report }
  }
}
