import { existsSync } from 'node:fs'

/**
 * The browser of all tests and benchmarks. The headless shell is Chromium without its user interface, which takes two fifths of the processor time
 * of a test even when it is not shown. scripts/need and `meridian bench` look in the same places.
 */
export const chromiumPath = process.env.CHROMIUM ?? ['/usr/bin/chromium-headless-shell'].find(existsSync) ?? '/usr/bin/chromium'

/** The headless shell has no notifications and no picture in picture. */
export const fullChromiumPath = process.env.CHROMIUM ?? '/usr/bin/chromium'
