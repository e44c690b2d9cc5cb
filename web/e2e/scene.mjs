// The mesh and the browser of a test file. Each scene is a test with its own room.
import { randomBytes } from 'node:crypto'
import { after, before, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { chromiumPath } from './chromium.mjs'
import { startMesh } from './mesh.mjs'
import { openBrowser } from './people.mjs'

process.env.SCENES_CHROMIUM = chromiumPath

/** Options of useMesh for calls that fill the CPU: audio threads wake less often, and have no priority over the pages' scripts. */
export const busyMachine = { executablePath: fileURLToPath(new URL('scenes/chromium', import.meta.url)), flags: ['--audio-buffer-size=2048'] }

/**
 * Starts a mesh and a browser for all scenes of a file. name also names the mesh's log. flags and executablePath are the browser's, args are
 * those of `meridian dev`, and ownSession is that of launch.
 */
export function useMesh(name, { flags, executablePath, args, ownSession } = {}) {
  let mesh, browser
  before(async () => {
    const started = [startMesh(name, args, { ownSession }).then((m) => (mesh = m)), openBrowser(flags, executablePath).then((b) => (browser = b))]
    await Promise.allSettled(started) // if one fails, the other still has to be stopped
    await Promise.all(started)
  })
  after(() => Promise.all([browser?.close(), mesh?.stop()]))

  /**
   * f gets { mesh, us, eu, ap, room, browser, join(node, name, options) }. If it fails, screenshots and logs are saved. options are those of
   * node:test.
   */
  return function scene(title, f, options = {}) {
    it(title, options, async () => {
      const [us, eu, ap] = mesh.regions
      const room = `e2e-${randomBytes(4).toString('hex')}`
      let failed = title
      try {
        await f({ mesh, us, eu, ap, room, browser, join: (node, name, more = {}) => browser.join(node, { room, name, ...more }) })
        failed = undefined
      } finally {
        await browser.clear(failed)
      }
    })
  }
}
