// Publications that come and go do not grow a browser's offer, and one without an enabled codec fails at once. ROUNDS=150 passes the size at which
// a growing offer would be refused. Firefox runs only if ROUNDS is set: without a free core its page stalls until the SDK's pings time out.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { patience } from '../../web/e2e/mesh.mjs'
import { openChromium, openFirefox, servePages } from './browser.mjs'
import { eventually } from './people.mjs'
import { openMesh } from './server.mjs'

const rounds = Number(process.env.ROUNDS ?? 8)
const browsers = process.env.ROUNDS ? ['Chromium', 'Firefox'] : ['Chromium']
const folders = ['livekit-client', 'livekit-client-before']

describe('publishing', () => {
  let mesh, chromium
  before(async () => {
    ;[mesh, chromium] = await Promise.all([openMesh('sdk-republish'), openChromium()])
  })
  after(async () => {
    await chromium?.close()
    await mesh?.stop()
  })

  async function openPage(t, url) {
    const page = await chromium.newPage()
    t.after(() => page.close())
    page.on('console', (m) => process.env.VERBOSE && console.log(`page: ${m.text()}`))
    await page.goto(url, { timeout: patience })
    return page
  }

  for (const [browser, folder, single] of browsers.flatMap((b) => [[b, folders[0], true], [b, folders[1], false]])) {
    it(`over and over: ${browser}, ${single ? 'one peer connection' : 'two peer connections'}, ${folder}`, { timeout: patience * rounds }, async (t) => {
      const pages = await servePages()
      t.after(pages.close)
      const room = `${browser}-${folder}`
      const tokens = { alice: await mesh.token(room, 'alice'), bob: await mesh.token(room, 'bob') }
      const url = `${pages.url}/republish.html#${encodeURIComponent(JSON.stringify({ folder, single, rounds, urls: mesh.urls, tokens }))}`
      if (browser === 'Firefox') t.after(openFirefox(url))
      else await openPage(t, url)
      assert.equal(await pages.result, 'ok')
    })
  }

  // Last, because it changes the mesh.
  it('a microphone without an audio codec is refused by the SDK', { timeout: patience, skip: !!process.env.SDK_URL }, async (t) => {
    const patch = { method: 'PATCH', headers: { Authorization: 'Bearer devsecret-devsecret-devsecret-32ch' }, body: '{"settings":{"codecs":["video/VP8"]}}' }
    await eventually('the setting is stored', async () => (await fetch(`${mesh.urls[0].replace(/^ws/, 'http')}/v1/projects/default`, patch)).ok)
    const pages = await servePages()
    t.after(pages.close)
    const page = await openPage(t, pages.url)
    for (const folder of folders) {
      const outcome = await page.evaluate(async ({ folder, url, token }) => {
        const [lk, { camera, eventually, microphone }] = await Promise.all([import(`/node_modules/${folder}/dist/livekit-client.esm.mjs`), import('/people.mjs')])
        const me = await eventually('the node has the setting', async () => {
          const room = new lk.Room()
          await room.connect(url, token)
          return room.engine.latestJoinResponse.enabledPublishCodecs.length === 1 ? room.localParticipant : room.disconnect()
        })
        await me.publishTrack(camera(), { source: 'camera' })
        await me.publishTrack(camera()) // without a source
        return me.publishTrack(microphone(), { source: 'microphone' }).then(() => 'published', (err) => err.message)
      }, { folder, url: mesh.urls[0], token: await mesh.token(folder, 'alice') })
      assert.match(outcome, /insufficient permissions/)
    }
  })
})
