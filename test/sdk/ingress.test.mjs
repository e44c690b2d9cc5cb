// A backend manages ingresses with livekit-server-sdk. ffmpeg sends by RTMP, a browser by WHIP, and a native SDK at another node decodes both.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { after, before, test } from 'node:test'
import * as lk from '@livekit/rtc-node'
import { IngressInput, TrackSource } from 'livekit-server-sdk'
import { stopperOf } from '../../web/e2e/mesh.mjs'
import { openBrowser, until } from '../../web/e2e/people.mjs'
import { openMesh } from './server.mjs'

let mesh, backend
before(async () => {
  mesh = await openMesh('ingress')
  backend = mesh.ingresses(0)
})
after(() => mesh.stop())

/** Joins at the last node, and counts the decoded frames of video and of audible audio by track name. */
async function watch(t, roomName) {
  const [room, got] = [new lk.Room(), {}]
  room.on(lk.RoomEvent.TrackSubscribed, async (track, { name }) => {
    const video = track.kind === lk.TrackKind.KIND_VIDEO
    for await (const frame of video ? new lk.VideoStream(track) : new lk.AudioStream(track)) {
      if (video || frame.data.some((sample) => Math.abs(sample) > 1000)) got[name] = (got[name] ?? 0) + 1
    }
  })
  await room.connect(mesh.urls[2], await mesh.token(roomName, 'viewer'), { autoSubscribe: true })
  t.after(() => room.disconnect())
  return { room, got }
}

const stateOf = async ({ ingressId }) => (await backend.listIngress({ ingressId }))[0].state.toJson({ emitDefaultValues: true })

async function sendByRTMP(t, { url, streamKey }) {
  const args = '-v error -re -f lavfi -i testsrc=s=160x90:r=15 -f lavfi -i sine=r=48000 -pix_fmt yuv420p -c:v libx264 -g 15 -c:a aac -f flv'.split(' ')
  t.after(stopperOf(spawn('ffmpeg', [...args, `${url}/${streamKey}`], { stdio: 'ignore' })))
}

async function sendByWHIP(t, { url, streamKey }) {
  const { browser } = await openBrowser()
  t.after(() => browser.close())
  const page = await browser.newPage()
  await page.goto(new URL('/', url).href)
  const status = await page.evaluate(async ([url, streamKey]) => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 160, height: 90 })
    setInterval(() => Object.assign(canvas.getContext('2d'), { fillStyle: `hsl(${Date.now() % 360} 90% 50%)` }).fillRect(0, 0, 160, 90), 60)
    const audio = new AudioContext()
    const [tone, out] = [new OscillatorNode(audio), audio.createMediaStreamDestination()]
    tone.connect(out)
    tone.start()
    const pc = (window.encoder = new RTCPeerConnection())
    for (const stream of [canvas.captureStream(), out.stream]) pc.addTransceiver(stream.getTracks()[0], { direction: 'sendonly' })
    await pc.setLocalDescription()
    const headers = { Authorization: `Bearer ${streamKey}`, 'Content-Type': 'application/sdp' }
    const response = await fetch(url, { method: 'POST', headers, body: pc.localDescription.sdp })
    if (response.ok) await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() })
    return response.status
  }, [url, streamKey])
  assert.equal(status, 201)
}

for (const [name, input, options, send, codec] of [
  ['RTMP', IngressInput.RTMP_INPUT, {}, sendByRTMP, 'video/H264'],
  ['WHIP', IngressInput.WHIP_INPUT, {}, sendByWHIP, 'video/VP8'],
  ['WHIP with transcoding', IngressInput.WHIP_INPUT, { enableTranscoding: true }, sendByWHIP, 'video/H264'],
]) {
  test(`an ingress for ${name} is created, updated, played and deleted`, async (t) => {
    const roomName = name.replaceAll(' ', '-')
    const made = await backend.createIngress(input, {
      name, roomName, participantIdentity: 'studio', video: { name: 'slides', source: TrackSource.SCREEN_SHARE }, audio: { name: 'desk' }, ...options,
    })
    assert.equal((await stateOf(made)).status, 'ENDPOINT_INACTIVE')
    const ingress = await mesh.ingresses(1).updateIngress(made.ingressId, { participantName: 'Studio' })
    assert.deepEqual([ingress.name, ingress.streamKey], [name, made.streamKey])
    assert.deepEqual((await mesh.ingresses(2).listIngress({ roomName })).map((i) => i.participantName), ['Studio'])

    const { room, got } = await watch(t, roomName)
    await send(t, ingress)
    await until('video and audio are decoded', () => got.slides > 20 && got.desk > 100)
    const studio = room.remoteParticipants.get('studio')
    assert.deepEqual([studio.name, studio.kind, studio.attributes['ingress.ingressID']], ['Studio', lk.ParticipantKind.INGRESS, made.ingressId])
    assert.equal([...studio.trackPublications.values()].find((p) => p.name === 'slides').mimeType, codec)
    await until('the state has the size', async () => {
      const { status, video } = await stateOf(made)
      return status === 'ENDPOINT_PUBLISHING' && video?.width === 160
    })

    await backend.deleteIngress(made.ingressId)
    await until('the participant has left', () => !room.remoteParticipants.has('studio'))
    await assert.rejects(backend.deleteIngress(made.ingressId), /ingress does not exist/)
  })
}
