// Decodes a composed recording with ffmpeg, and looks for people in it.
import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'
import { hasColour } from './page.mjs'

export const hasFFmpeg = () => spawnSync('ffmpeg', ['-version']).status === 0

const [width, height] = [32, 18]
const sampleRate = 8000
const windowSamples = sampleRate / 25

/** Returns shows(colour) and sounds(tone), which report whether the file has that colour or that tone at any moment. */
export async function openVideo(file) {
  const decode = async (...output) => (await promisify(execFile)('ffmpeg', ['-v', 'error', '-i', file, ...output, '-'], { encoding: 'buffer', maxBuffer: Infinity })).stdout
  const [pictures, sound] = await Promise.all([
    decode('-map', '0:v', '-vf', `fps=5,scale=${width}:${height}:flags=neighbor`, '-pix_fmt', 'rgb24', '-f', 'rawvideo'),
    decode('-map', '0:a', '-ac', '1', '-ar', String(sampleRate), '-f', 'f32le'),
  ])
  return {
    // The tile of one of two people fills a quarter of the picture.
    shows: (colour) => split(pictures, width * height * 3).some((picture) => shareOf(colour, picture) > 0.1),
    // A microphone's tone has an amplitude of 0.2.
    sounds: (tone) => split(sound, windowSamples * 4).some((samples) => amplitudeOf(tone, samples) > 0.05),
  }
}

/** Splits a buffer into pieces of that size, and leaves out the rest. */
function split(buffer, size) {
  return Array.from({ length: Math.floor(buffer.length / size) }, (_, i) => buffer.subarray(i * size, (i + 1) * size))
}

/** The share of a picture's pixels that have about that colour. */
function shareOf(colour, picture) {
  return split(picture, 3).filter((pixel) => hasColour(pixel, colour)).length / (width * height)
}

/** The amplitude of one frequency in a window of samples, by the discrete Fourier transform. */
function amplitudeOf(hertz, samples) {
  let [real, imaginary] = [0, 0]
  for (let i = 0; i < windowSamples; i++) {
    const angle = (2 * Math.PI * hertz * i) / sampleRate
    real += samples.readFloatLE(4 * i) * Math.cos(angle)
    imaginary += samples.readFloatLE(4 * i) * Math.sin(angle)
  }
  return (2 * Math.hypot(real, imaginary)) / windowSamples
}
