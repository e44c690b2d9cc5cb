import { existsSync } from 'node:fs'

/**
 * The browser of all tests and benchmarks. The headless shell is Chromium without its user interface, which takes two fifths of the processor time
 * of a test even when it is not shown. scripts/need and `meridian bench` look in the same places.
 */
export const chromiumPath = process.env.CHROMIUM ?? ['/usr/bin/chromium-headless-shell'].find(existsSync) ?? '/usr/bin/chromium'

/** The headless shell has no notifications and no picture in picture. */
export const fullChromiumPath = process.env.CHROMIUM ?? '/usr/bin/chromium'

const offline = ['--no-sandbox', '--disable-background-networking', '--disable-component-update', '--disable-sync']
const unrestricted = [
  '--autoplay-policy=no-user-gesture-required', '--disable-backgrounding-occluded-windows', '--disable-renderer-backgrounding',
  '--disable-background-timer-throttling', '--disable-features=WebRtcHideLocalIpsWithMdns',
]

/**
 * Launches a headless Chromium. chromium is Playwright's, which each npm package imports from its own node_modules. cameraFps adds a fake camera
 * and microphone. stock keeps the policies of a user's browser for autoplay, background tabs and mDNS. Other options are Playwright's.
 */
export function launchChromium(chromium, { executablePath = chromiumPath, cameraFps, stock = false, args = [], env = process.env, ...options } = {}) {
  const devices = cameraFps ? [`--use-fake-device-for-media-stream=fps=${cameraFps}`, '--use-fake-ui-for-media-stream'] : []
  // Chromium sets this variable while its other threads call getenv, which can crash if the environment has to grow for it.
  env = { FC_FONTATIONS: '1', ...env }
  return chromium.launch({ executablePath, headless: true, env, args: [...offline, ...(stock ? [] : unrestricted), ...devices, ...args], ...options })
}
