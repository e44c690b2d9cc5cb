// The keys that the devices of a call make also work in a native SDK: a program on the TypeScript library answers the app, and listens.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as lk from '@livekit/rtc-node'
import { importHelper } from '../../web/e2e/helper.mjs'
import { startMesh } from '../../web/e2e/mesh.mjs'
import { openBrowser, until } from '../../web/e2e/people.mjs'
import { tokenOf, toneAndKeys } from '../../web/e2e/spy.mjs'
import { Device } from '../../web/e2e/users.mjs'

/** Reports whether a frame of sound is mostly the tone of 1 kHz. */
function isTone({ data, sampleRate }) {
  const sum = (f) => data.reduce((total, x, n) => total + x * f((2 * Math.PI * 1000 * n) / sampleRate, x), 0)
  const energy = sum((_, x) => x)
  return energy > 1e5 * data.length && (2 * (sum(Math.cos) ** 2 + sum(Math.sin) ** 2)) / data.length > 0.98 * energy
}

test('a native SDK decrypts a call, also after its key has changed', async (t) => {
  const mesh = await startMesh('native-keys', ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'])
  t.after(() => mesh.stop())
  const [browser, { Phone }] = await Promise.all([openBrowser(), importHelper()])
  t.after(() => browser.close())
  const [us, eu] = mesh.regions
  const alice = await Device.start(browser, us, { name: 'Alice', before: [toneAndKeys] })
  const phone = new Phone({ urls: eu.http, token: () => tokenOf('bob'), user: 'bob' })
  t.after(() => phone.stop())
  await phone.start()
  await until('Bob is online', () => phone.state.status === 'online')
  await alice.press('Video call Bob')
  await until('it rings', () => phone.state.call?.phase === 'incoming')
  await phone.answer()

  const room = new lk.Room()
  const got = { tones: 0, pictures: 0 }
  room.on(lk.RoomEvent.TrackSubscribed, async (track) => {
    if (track.kind === lk.TrackKind.KIND_VIDEO) for await (const { frame } of new lk.VideoStream(track)) got.pictures += Number(frame.width > 0)
    else for await (const frame of new lk.AudioStream(track)) got.tones += Number(isTone(frame))
  })
  const { url, token } = phone.state.call.connection
  const keyProviderOptions = { ...lk.defaultKeyProviderOptions, sharedKey: crypto.getRandomValues(new Uint8Array(32)), ratchetWindowSize: 0 }
  await room.connect(url, token, { autoSubscribe: true, encryption: { keyProviderOptions } })
  t.after(() => room.disconnect())
  const giveKeys = () => {
    for (const { index, passphrase } of phone.state.call?.encryption.keys ?? []) room.e2eeManager.keyProvider.setSharedKey(new TextEncoder().encode(passphrase), index)
  }
  const seesAndHears = (from = { ...got }) => until('the tone and pictures arrive', () => {
    assert.ok(got.tones > from.tones + 100 && got.pictures > from.pictures + 10, JSON.stringify({ from, got, sendWith: phone.state.call.encryption.sendWith }))
    return true
  })

  await until('both tracks are subscribed', () => [...room.remoteParticipants.values()].flatMap((p) => [...p.trackPublications.values()]).filter((p) => p.track).length === 2)
  await until('the call has its key', () => phone.state.call.encryption.status === 'on')
  assert.deepEqual(got, { tones: 0, pictures: 0 })
  giveKeys()
  phone.subscribe(giveKeys) // A slow device may make another key after the first.
  await seesAndHears()

  const { sendWith } = phone.state.call.encryption
  await phone.invite('chandra')
  await until('the key has changed for the ring', () => phone.state.call.encryption.sendWith !== sendWith)
  await seesAndHears()
  await alice.control('lock').and(alice.page.locator('[data-status=on]')).waitFor()
  await phone.hangUp()
})
