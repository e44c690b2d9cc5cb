// LiveKit's SDK for Node.js resumes at other nodes. It is the Rust SDK on libwebrtc, as is the one for Python.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import * as lk from '@livekit/rtc-node'
import { oneAddress } from './balancer.mjs'
import { openMesh } from './server.mjs'

let mesh
before(async () => (mesh = await openMesh('rust')))
after(() => mesh.stop())

/** Joins with a tone, a camera and data messages, and counts what arrives. */
async function join(t, url, token) {
  const room = new lk.Room()
  const got = { audio: 0, video: 0, data: 0 }
  const person = { room, got, losses: 0, reconnections: 0 }
  room.on(lk.RoomEvent.DataReceived, () => got.data++)
  room.on(lk.RoomEvent.Reconnected, () => person.reconnections++)
  room.on(lk.RoomEvent.TrackUnsubscribed, () => person.losses++)
  room.on(lk.RoomEvent.TrackSubscribed, async (track) => {
    const video = track.kind === lk.TrackKind.KIND_VIDEO
    for await (const frame of video ? new lk.VideoStream(track) : new lk.AudioStream(track)) {
      if (video) got.video++
      else if (frame.data.some((sample) => Math.abs(sample) > 1000)) got.audio++
    }
  })
  await room.connect(url, token, { autoSubscribe: true, dynacast: false })
  const [microphone, camera] = [new lk.AudioSource(48000, 1), new lk.VideoSource(160, 120)]
  const publish = (track, source) => room.localParticipant.publishTrack(track, new lk.TrackPublishOptions({ source, dtx: false }))
  await publish(lk.LocalAudioTrack.createAudioTrack('microphone', microphone), lk.TrackSource.SOURCE_MICROPHONE)
  await publish(lk.LocalVideoTrack.createVideoTrack('camera', camera), lk.TrackSource.SOURCE_CAMERA)
  let [samples, frames] = [0, 0]
  const sending = setInterval(() => {
    microphone.captureFrame(new lk.AudioFrame(Int16Array.from({ length: 4800 }, () => 9000 * Math.sin(samples++ / 15)), 48000, 1, 4800)).catch(() => {})
    camera.captureFrame(new lk.VideoFrame(new Uint8Array(160 * 180).fill(frames++), 160, 120, lk.VideoBufferType.I420))
    room.localParticipant.publishData(new Uint8Array(1), { reliable: true }).catch(() => {})
  }, 100)
  t.after(async () => {
    clearInterval(sending)
    await room.disconnect()
  })
  return person
}

async function until(what, holds) {
  for (const end = Date.now() + 120_000; !holds(); await sleep(50)) assert.ok(Date.now() < end, what)
}

async function receive(...people) {
  for (const { got } of people) {
    const from = { ...got }
    for (const kind of Object.keys(got)) await until(`no ${kind} arrives`, () => got[kind] > from[kind] + 20)
  }
}

for (const connections of [1, 2]) {
  test(`a client with ${connections} peer connections resumes at other nodes`, async (t) => {
    const room = `resume-${connections}`
    const address = await oneAddress(t, mesh.urls[1], connections)
    const alice = await join(t, address.url, await mesh.token(room, 'alice'))
    const bob = await join(t, mesh.urls[0], await mesh.token(room, 'bob'))
    await receive(alice, bob)
    for (const [n, url] of [mesh.urls[2], mesh.urls[0]].entries()) {
      address.moveTo(url)
      await until('the client does not return', () => alice.reconnections > n)
      await receive(alice, bob)
      assert.deepEqual([alice.losses, bob.losses], [0, 0], 'tracks that ended')
    }
  })
}
