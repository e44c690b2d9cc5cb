// The three scenes of `make test`: a call, a ring and a recording in Chromium, over one mesh of three regions.
// They wait for conditions and judge no duration, frame rate or picture size, so they pass on a slow or busy machine too.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { describe } from 'node:test'
import { press } from '../controls.mjs'
import { results } from '../mesh.mjs'
import { allMeet, until } from '../people.mjs'
import { busyMachine, useMesh } from '../scene.mjs'
import { Device } from '../users.mjs'
import { hasColour, looks, prepared } from './page.mjs'
import { hasFFmpeg, openVideo } from './video.mjs'

const dir = mkdtempSync(joinPath(tmpdir(), 'meridian-scenes-'))
process.once('exit', () => rmSync(dir, { recursive: true, force: true }))

describe('scenes', () => {
  const scene = useMesh('scenes-mesh', { ...busyMachine, args: ['--dir', dir], ownSession: true })

  scene('three people in three regions see and hear each other', async ({ mesh, join }) => {
    const people = await Promise.all(['Ada', 'Grace', 'Raman'].map((name, i) => join(mesh.regions[i], name, prepared(mesh.regions[i], looks[i]))))
    await allMeet(people)
    for (const [i, person] of people.entries()) {
      for (const [j, other] of people.entries()) if (i !== j) await shows(person, other, looks[j])
      const node = mesh.regions[i]
      assert.equal((await person.stats()).url, node.url, `the node of ${person.name}`)
      await until(`${node.node} has sent video to other nodes and received video from them`, async () => {
        const { links } = await mesh.status(node)
        return links.some((l) => l.video_bytes_sent > 0) && links.some((l) => l.video_bytes_received > 0)
      })
    }
  })

  scene('a ring is answered, and hanging up ends the call', async ({ us, eu, browser }) => {
    await forbidDirectCalls(eu, 'bob')
    const [alice, bob] = await Promise.all([
      Device.start(browser, us, { name: 'Alice', ...prepared(us, looks[0]) }),
      Device.start(browser, eu, { name: 'Bob', ...prepared(eu, looks[1]) }),
    ])
    await alice.contact(bob).getByText('Online').waitFor()

    // A call rings for 45 s, so nothing else happens between the ring and its answer.
    await Promise.all([alice.press('Video call Bob'), bob.press('Answer with video')])
    await allMeet([alice, bob])
    await shows(alice, bob, looks[1])
    await shows(bob, alice, looks[0])

    await alice.press('Hang up')
    await Promise.all([alice.isHome(), bob.isHome()])
    await bob.newestCall(/Alice Incoming · \d+:\d\d/)
  })

  scene('a recording has the picture and the sound of two people', async ({ us, eu, join }) => {
    const [ada, grace] = await Promise.all([join(us, 'Ada', prepared(us, looks[0])), join(eu, 'Grace', prepared(eu, looks[1]))])
    await allMeet([ada, grace])
    await press(ada.page, 'record')
    await ada.press('Start recording')
    await grace.control('recording-sign').waitFor()
    await sourcesGrow(4)
    await ada.press('Stop recording')
    await grace.control('recording-sign').waitFor({ state: 'detached' })
    await grace.close()
    await ada.leave()

    const row = ada.control('recordings').locator('[data-state=complete], [data-state=failed], [data-state=aborted]')
    assert.match(await row.innerText(), /Ready/)
    const download = await fetch(await row.getByRole('link', { name: /^Download/ }).getAttribute('href'))
    assert.equal(download.status, 200)
    const file = `${results}scenes-recording.mp4`
    writeFileSync(file, Buffer.from(await download.arrayBuffer()))

    const video = await openVideo(file)
    const found = looks.map(({ colour, tone }) => ({ picture: video.shows(colour), sound: video.sounds(tone) }))
    const [there, absent] = [{ picture: true, sound: true }, { picture: false, sound: false }]
    assert.deepEqual(found, [there, there, absent]) // nobody in this room has the third look
  }, { skip: !hasFFmpeg() && 'needs ffmpeg: apt-get install ffmpeg' })
})

/** Waits until the other's tile on a person's page shows the other's colour. */
function shows(person, other, { colour }) {
  const middle = () => person.tile(other).locator('video').evaluate((video) => {
    const pen = new OffscreenCanvas(3, 3).getContext('2d', { willReadFrequently: true })
    pen.drawImage(video, 0, 0, 3, 3)
    return [...pen.getImageData(1, 1, 1, 1).data]
  })
  return until(`${person.name}'s page shows ${other.name}`, async () => {
    const pixel = await middle()
    assert.ok(hasColour(pixel, colour), `the tile has the colour ${pixel}`)
    return true
  })
}

/**
 * Keeps the calls of a demo user in the mesh; otherwise measured round trips would decide their path. It succeeds once the mesh has chosen
 * the node that keeps its database, which the app needs too.
 */
function forbidDirectCalls(node, user) {
  const send = async (method, path, body, token) => {
    const res = await fetch(node.http + path, { method, body: JSON.stringify(body), headers: { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) } })
    if (!res.ok) throw new Error(`${path}: ${res.status} ${await res.text()}`)
    return res.json()
  }
  return until('the calls database answers', async () => {
    const { token } = await send('POST', '/v1/app/demo', { user })
    return send('PUT', '/v1/users/me', { direct: false, where: 'test' }, token)
  })
}

/** Waits until the storage has the files of that many cameras and microphones, and each has grown by two more uploads. */
async function sourcesGrow(count) {
  const folder = joinPath(dir, 'recordings')
  const sizes = new Map() // all that each file has had
  await until(`${count} sources are being recorded`, () => {
    for (const name of readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.webm'))) {
      sizes.set(name, (sizes.get(name) ?? new Set()).add(statSync(joinPath(folder, name)).size))
    }
    return [...sizes.values()].filter((seen) => seen.size >= 3).length >= count
  })
}
