// A broadcast from the encoder, or from a meeting, to the page to watch.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { asBackend, makeBroadcast, makeStreamKey, startEncoder, Viewer } from './broadcast.mjs'
import { press } from './controls.mjs'
import { makeLink, userToken } from './meeting.mjs'
import { sleep, until } from './people.mjs'
import { useMesh } from './scene.mjs'
import { Device, isAccessible } from './users.mjs'

/** After this time OBS connects again. */
const obsRetryMs = 2000
/** After this time a room that everybody has left closes. */
const departureMs = 20_000

const loadedHLSjs = (viewer) => viewer.requests.some((r) => /\/assets\/hls-.*\.js$/.test(r.url()))
const loads = (viewer) => viewer.requests.filter((r) => r.isNavigationRequest()).length

/** Runs in a page before all other scripts, and makes it a browser whose network passes no WebRTC. */
function withoutUDP() {
  const Real = window.RTCPeerConnection
  window.RTCPeerConnection = class extends Real {
    constructor(config) {
      super({ ...config, iceServers: [], iceTransportPolicy: 'relay' })
    }

    setConfiguration() {}
  }
}

describe('a broadcast', () => {
  const scene = useMesh('broadcast-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  scene('from OBS plays by WebRTC up to the number, and by HLS beyond it', async ({ us, eu, room, browser }) => {
    const link = await makeBroadcast(us, room, { title: 'Keynote', webrtc_viewers: 1 })
    const ada = await Viewer.open(browser, eu, link.code, 'Ada')
    await ada.is('waiting')
    await ada.page.getByRole('heading', { name: 'Keynote' }).waitFor()
    await isAccessible(ada.page)

    const encoder = startEncoder(us, await makeStreamKey(us, room))
    try {
      await ada.plays('webrtc')
      assert.equal(await ada.control('watch').getAttribute('data-region'), 'eu-west')
      await isAccessible(ada.page)
      await ada.hears()
      await ada.page.keyboard.press('f')
      await until('the player fills the screen', () => ada.page.evaluate(() => Boolean(document.fullscreenElement?.querySelector('video'))))
      await ada.press('Leave full screen')
      assert.ok(!loadedHLSjs(ada))

      const grace = await Viewer.open(browser, eu, link.code, 'Grace')
      await grace.plays('hls')
      await grace.hears()
      assert.ok(loadedHLSjs(grace))
      await until('the host sees who watches how', async () => {
        const { watching } = (await asBackend(eu, room, 'GET', '/v1/broadcasts')).broadcasts[0]
        return watching.webrtc === 1 && watching.hls === 1
      })

      await asBackend(eu, room, 'DELETE', `/v1/broadcasts/${link.id}`)
      for (const viewer of [ada, grace]) {
        await viewer.is('ended')
        assert.equal(await viewer.page.locator('video, audio').count(), 0)
      }
      const playlist = grace.requests.findLast((r) => r.url().endsWith('.m3u8')).url()
      await until('the playlist ends', async () => (await (await fetch(playlist)).text()).includes('#EXT-X-ENDLIST'))
    } finally {
      await encoder.stop()
    }
  })

  scene('falls back to HLS where WebRTC fails, and changes rendition when bandwidth drops', async ({ us, eu, room, browser }) => {
    const link = await makeBroadcast(us, room, { webrtc_viewers: 100 })
    const encoder = startEncoder(us, await makeStreamKey(us, room))
    try {
      const ada = await Viewer.open(browser, eu, link.code, 'Ada', { before: [withoutUDP] })
      await ada.plays('hls')
      const master = await (await fetch(ada.requests.find((r) => r.url().endsWith('.m3u8')).url())).text()
      const [lowest] = [...master.matchAll(/[:,]BANDWIDTH=(\d+).*RESOLUTION=\d+x(\d+)/g)].map((m) => ({ rate: Number(m[1]), height: Number(m[2]) })).sort((a, b) => a.rate - b.rate)
      await until('it plays more than the lowest rendition', async () => (await ada.height()) > lowest.height)
      const network = await ada.context.newCDPSession(ada.page)
      await network.send('Network.enable')
      await network.send('Network.emulateNetworkConditions', { offline: false, latency: 20, downloadThroughput: (1.5 * lowest.rate) / 8, uploadThroughput: -1 })
      await until('it plays the lowest rendition', async () => (await ada.height()) === lowest.height)
      await ada.plays('hls')
    } finally {
      await encoder.stop()
    }
  })

  scene('tells HLS viewers by the playlist that its encoder is away, and ends with its room', async ({ us, eu, room, browser }) => {
    const [link, key] = [await makeBroadcast(us, room, { webrtc_viewers: 0 }), await makeStreamKey(us, room)]
    let encoder = startEncoder(us, key, { height: 180, zerolatency: true })
    try {
      const ada = await Viewer.open(browser, eu, link.code, 'Ada')
      await ada.plays('hls')
      await ada.page.route('**/v1/watch/**', (route) => route.abort()) // Its last status stays "live".
      await encoder.stop()
      await ada.is('interrupted', 'hls')
      assert.ok(await ada.page.evaluate(() => document.querySelector('video').readyState > HTMLMediaElement.HAVE_CURRENT_DATA), 'the filler plays')
      encoder = startEncoder(us, key, { height: 180, zerolatency: true })
      await ada.plays('hls')

      await encoder.stop()
      const playlist = ada.requests.findLast((r) => r.url().endsWith('.m3u8')).url()
      await sleep(departureMs)
      await until('the playlist ends with the room', async () => (await (await fetch(playlist)).text()).includes('#EXT-X-ENDLIST'))
      const replay = await fetch(new URL('index.m3u8', playlist))
      assert.equal(replay.status, 404, 'a link without a recording leaves nothing to replay')
    } finally {
      await encoder.stop()
    }
  })

  scene('plays although the download of its player has failed', async ({ us, eu, room, browser }) => {
    const link = await makeBroadcast(us, room, { webrtc_viewers: 0 })
    const ada = await Viewer.open(browser, eu, link.code, 'Ada')
    await ada.is('waiting')
    await ada.page.route('**/assets/hls-*.js', (route) => route.abort(), { times: 1 })
    const encoder = startEncoder(us, await makeStreamKey(us, room), { height: 180, zerolatency: true })
    try {
      await ada.is('full')
      await ada.plays('hls')
    } finally {
      await encoder.stop()
    }
  })

  scene('of a meeting is started and ended by its host, and everybody in it is told', async ({ us, eu, browser }) => {
    const meeting = await makeLink(us, userToken('alice', 'Alice'), 'Town hall')
    const alice = await Device.start(browser, us, { name: 'Alice' })
    await alice.page.evaluate((hash) => void (location.hash = hash), new URL(meeting).hash)
    await alice.press(/^Join with video/)
    await alice.connected()
    await press(alice.page, 'broadcast')
    await alice.control('broadcast-panel').getByText('turns end-to-end encryption off').waitFor()
    const room = await alice.page.evaluate(() => window.__meridian.room.name)
    await assert.rejects(asBackend(us, room, 'POST', '/v1/broadcasts', {}), /409.*encrypted end to end/)
    await alice.page.getByLabel('Title').fill('Town hall')
    await alice.control('webrtc-viewers').fill('20')
    await alice.page.getByRole('switch', { name: 'Keep a recording' }).check()
    await alice.press('Start the broadcast')
    await alice.page.getByRole('alertdialog', { name: 'This call is being broadcast' }).waitFor()
    await isAccessible(alice.page)

    const code = new URLSearchParams(new URL(await alice.control('watch-link').inputValue()).hash.slice(1)).get('watch')
    const gil = await Viewer.open(browser, eu, code, 'Gil')
    await gil.is('live', 'webrtc')
    await until('Gil sees Alice', () => gil.page.evaluate(() => document.querySelector('video')?.getVideoPlaybackQuality().totalVideoFrames > 5))
    await alice.control('watching-webrtc').getByText('1 of 20').waitFor()
    await alice.page.getByRole('alertdialog', { name: 'This call is being recorded' }).waitFor()

    const change = alice.page.waitForRequest((r) => r.method() === 'PATCH')
    await alice.control('webrtc-viewers').fill('30')
    await alice.press('Save')
    assert.deepEqual((await change).postDataJSON(), { webrtc_viewers: 30 }, 'it would undo another host’s title')
    await alice.control('watching-webrtc').getByText('1 of 30').waitFor()
    await alice.press('End the broadcast')
    await gil.is('ended')
    await alice.control('recording-sign').waitFor({ state: 'detached' })
  })

  scene('with a wrong link says so', async ({ us, browser }) => {
    const ada = await Viewer.open(browser, us, 'A'.repeat(26), 'Ada', { locale: 'ar', colorScheme: 'dark' })
    await ada.is('wrong')
    await isAccessible(ada.page)
  })
})

describe("a broadcast whose encoder's node is killed", () => {
  const scene = useMesh('broadcast-failover-mesh')

  scene('goes on in both kinds of players without a reload', async ({ us, eu, room, browser }) => {
    const [link, key] = [await makeBroadcast(us, room, { webrtc_viewers: 1 }), await makeStreamKey(us, room)]
    let encoder = startEncoder(us, key, { height: 180 })
    try {
      const viewers = {} // They have their page from the node that dies.
      for (const via of ['webrtc', 'hls']) await (viewers[via] = await Viewer.open(browser, us, link.code, via)).plays(via)
      process.kill(us.pid, 'SIGKILL')
      await encoder.exited
      await sleep(obsRetryMs)
      encoder = startEncoder(eu, key, { height: 180 })
      await Promise.all(Object.entries(viewers).map(([via, viewer]) => viewer.plays(via)))
      assert.deepEqual(Object.values(viewers).map(loads), [1, 1])
    } finally {
      await encoder.stop()
    }
  })
})
