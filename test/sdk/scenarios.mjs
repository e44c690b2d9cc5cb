// What applications do with livekit-client. The scenarios run in a page (people.mjs) with three participants: on one node, and on three.
// The first item is a row of docs/apps/compatibility.md, whose text is the second.
import {
  awaitWidth, bytes, camera, eventually, expect, frames, microphone, never, next, sleep, sound, text,
} from './people.mjs'

/** Has alice's SDK simulate a failure, and waits until the others see and hear her again. */
async function reconnect({ lk, alice, bob, carol }, how) {
  const back = next(alice, lk.RoomEvent.Reconnected)
  await alice.simulateScenario(how)
  await back
  for (const who of [bob, carol]) {
    await frames(who, alice)
    await sound(who, alice)
  }
}

/** The statistics of the ICE candidate from which a participant sends its camera. */
async function localCandidate(who) {
  const stats = await who.localParticipant.getTrackPublication('camera').track.sender.getStats()
  const transport = [...stats.values()].find((s) => s.type === 'transport')
  return stats.get(stats.get(transport.selectedCandidatePairId).localCandidateId)
}

export const scenarios = [
  ['camera and microphone', async ({ alice, bob, carol }) => {
    for (const who of [bob, carol]) {
      await frames(who, alice)
      await sound(who, alice)
      const cam = who.getParticipantByIdentity('alice').getTrackPublicationByName('cam')
      expect(cam.source === 'camera' && cam.dimensions.width === 640 && cam.mimeType === 'video/VP8', `${cam.source} ${cam.dimensions?.width} ${cam.mimeType}`)
    }
  }],

  ['mute and unmute', async ({ lk, alice, bob, carol }) => {
    for (const source of ['microphone', 'camera']) {
      const mine = alice.localParticipant.getTrackPublication(source)
      const muted = [bob, carol].map((who) => next(who, lk.RoomEvent.TrackMuted, (pub, p) => p.identity === 'alice' && pub.source === source))
      await mine.mute()
      await Promise.all(muted)
      const unmuted = [bob, carol].map((who) => next(who, lk.RoomEvent.TrackUnmuted, (pub, p) => p.identity === 'alice' && pub.source === source))
      await mine.unmute()
      await Promise.all(unmuted)
    }
    for (const who of [bob, carol]) {
      await frames(who, alice)
      await sound(who, alice)
    }
  }],

  ['unpublish, and publish again', async ({ lk, alice, bob, carol }) => {
    for (let i = 0; i < 2; i++) {
      const track = new lk.LocalVideoTrack(camera())
      await alice.localParticipant.publishTrack(track, { source: lk.Track.Source.ScreenShare, name: `screen${i}`, simulcast: false })
      for (const who of [bob, carol]) await frames(who, alice, 'screen_share')
      const gone = [bob, carol].map((who) => next(who, lk.RoomEvent.TrackUnpublished, (pub) => pub.trackName === `screen${i}`))
      await alice.localParticipant.unpublishTrack(track)
      await Promise.all(gone)
    }
    await alice.localParticipant.republishAllTracks()
    for (const who of [bob, carol]) await frames(who, alice)
  }],

  ['name, metadata and attributes', async ({ lk, alice, bob, carol }) => {
    const seen = [bob, carol].map((who) => Promise.all([
      next(who, lk.RoomEvent.ParticipantNameChanged, (name, p) => name === 'Alice II' && p.identity === 'alice'),
      next(who, lk.RoomEvent.ParticipantMetadataChanged, (_, p) => p.metadata === 'from Oslo'),
      next(who, lk.RoomEvent.ParticipantAttributesChanged, (changed) => changed.hand === 'up'),
    ]))
    await alice.localParticipant.setName('Alice II')
    await alice.localParticipant.setMetadata('from Oslo')
    await alice.localParticipant.setAttributes({ hand: 'up', mood: 'good' })
    await Promise.all(seen)
    const removed = [bob, carol].map((who) => next(who, lk.RoomEvent.ParticipantAttributesChanged, (changed) => changed.hand === ''))
    await alice.localParticipant.setAttributes({ hand: '' })
    await Promise.all(removed)
    expect(bob.getParticipantByIdentity('alice').attributes.mood === 'good', 'the other attribute is lost')
  }],

  ['data to all or to some', async ({ lk, alice, bob, carol }) => {
    const got = (who, want) => next(who, lk.RoomEvent.DataReceived, (data, from, _, topic) => text(data) === want && from.identity === 'alice' && topic === 't')
    const others = never(carol, lk.RoomEvent.DataReceived, (data) => text(data) === 'secret')
    for (const reliable of [true, false]) {
      const all = [bob, carol].map((who) => got(who, `all ${reliable}`))
      const repeat = reliable ? undefined : setInterval(() => alice.localParticipant.publishData(bytes('all false'), { topic: 't' }), 200)
      await alice.localParticipant.publishData(bytes(`all ${reliable}`), { reliable, topic: 't' })
      await Promise.all(all).finally(() => clearInterval(repeat))
    }
    const one = got(bob, 'secret')
    await alice.localParticipant.publishData(bytes('secret'), { reliable: true, topic: 't', destinationIdentities: ['bob'] })
    await one
    await others()
  }],

  ['text and byte streams', async ({ alice, bob, carol }) => {
    const long = 'æøå '.repeat(20_000)
    const received = [bob, carol].map((who) => new Promise((resolve) => {
      who.registerTextStreamHandler('chat', async (reader, from) => resolve([from.identity, await reader.readAll()]))
    }))
    await alice.localParticipant.sendText(long, { topic: 'chat' })
    for (const [from, all] of await Promise.all(received)) expect(from === 'alice' && all === long, `${all.length} characters of ${long.length} from ${from}`)

    const files = [bob, carol].map((who) => new Promise((resolve) => {
      who.registerByteStreamHandler('files', async (reader) => {
        const parts = await reader.readAll()
        resolve([reader.info.name, parts.reduce((n, part) => n + part.byteLength, 0)])
      })
    }))
    await alice.localParticipant.sendFile(new File([new Uint8Array(300_000)], 'photo.jpg'), { topic: 'files' })
    for (const [name, size] of await Promise.all(files)) expect(name === 'photo.jpg' && size === 300_000, `${name} ${size}`)
    for (const who of [bob, carol]) {
      who.unregisterTextStreamHandler('chat')
      who.unregisterByteStreamHandler('files')
    }
  }],

  ['chat messages', async ({ lk, alice, bob, carol }) => {
    const got = [bob, carol].map((who) => next(who, lk.RoomEvent.ChatMessage, (message, from) => message.message === 'hello' && from.identity === 'alice'))
    await alice.localParticipant.sendChatMessage('hello')
    await Promise.all(got)
  }],

  ['remote procedure calls', async ({ lk, alice, bob, carol }) => {
    for (const who of [bob, carol]) {
      const register = who.registerRpcMethod?.bind(who) ?? who.localParticipant.registerRpcMethod.bind(who.localParticipant)
      register('greet', async (call) => `${who.localParticipant.identity} greets ${call.callerIdentity}: ${call.payload.length}`)
      register('fail', async () => { throw new lk.RpcError(1234, 'no', 'why') })
    }
    for (const destinationIdentity of ['bob', 'carol']) {
      const payload = 'x'.repeat(10_000)
      const answer = await alice.localParticipant.performRpc({ destinationIdentity, method: 'greet', payload })
      expect(answer === `${destinationIdentity} greets alice: 10000`, answer)
      const problem = await alice.localParticipant.performRpc({ destinationIdentity, method: 'fail', payload: '' }).catch((err) => err)
      expect(problem.code === 1234 && problem.data === 'why', `${problem.code} ${problem.message}`)
      const unknown = await alice.localParticipant.performRpc({ destinationIdentity, method: 'nothing', payload: '' }).catch((err) => err)
      expect(unknown.code === lk.RpcError.ErrorCode.UNSUPPORTED_METHOD, `${unknown.code}`)
    }
  }],

  ['subscriptions by hand', async ({ lk, alice, join }) => {
    const dora = await join('dora', 2, { connect: { autoSubscribe: false } })
    const cam = await eventually('the camera is listed', () => dora.getParticipantByIdentity('alice')?.getTrackPublication('camera'))
    expect(!cam.isSubscribed, 'subscribed at once')
    for (let i = 0; i < 2; i++) {
      const subscribed = next(dora, lk.RoomEvent.TrackSubscribed, (_, pub) => pub.source === 'camera')
      cam.setSubscribed(true)
      await subscribed
      await frames(dora, alice)
      const unsubscribed = next(dora, lk.RoomEvent.TrackUnsubscribed, (_, pub) => pub.source === 'camera')
      cam.setSubscribed(false)
      await unsubscribed
    }
    await dora.disconnect()
  }],

  ['permission to subscribe, by the publisher', async ({ lk, alice, bob, carol }) => {
    const sid = alice.localParticipant.getTrackPublication('camera').trackSid
    const refused = next(carol, lk.RoomEvent.TrackSubscriptionPermissionChanged, (pub, status) => pub.trackSid === sid && status === 'not_allowed')
    alice.localParticipant.setTrackSubscriptionPermissions(false, [{ participantIdentity: 'bob', allowAll: true }])
    await refused
    await frames(bob, alice)
    const allowed = next(carol, lk.RoomEvent.TrackSubscriptionPermissionChanged, (pub, status) => pub.trackSid === sid && status !== 'not_allowed')
    alice.localParticipant.setTrackSubscriptionPermissions(true)
    await allowed
    await frames(carol, alice)
  }],

  ['simulcast: choice of quality, and off', async ({ lk, alice, bob, carol }) => {
    for (const who of [bob, carol]) {
      const cam = who.getParticipantByIdentity('alice').getTrackPublication('camera')
      const width = (test) => awaitWidth(who, alice, test)
      cam.setVideoQuality(lk.VideoQuality.LOW)
      await width((w) => w > 0 && w < 640)
      cam.setVideoQuality(lk.VideoQuality.HIGH)
      await width((w) => w === 640)
      cam.setEnabled(false)
      await eventually('no frames', async () => {
        const was = (await who.stats(alice, 'camera')).framesDecoded
        await sleep(500)
        return (await who.stats(alice, 'camera')).framesDecoded === was
      })
      cam.setEnabled(true)
      await frames(who, alice)
    }
  }],

  ['adaptive stream', async ({ alice, join }) => {
    const erin = await join('erin', 1, { room: { adaptiveStream: { pixelDensity: 1 } } })
    const track = await eventually('the camera is subscribed', () => erin.getParticipantByIdentity('alice')?.getTrackPublication('camera')?.videoTrack)
    const view = track.attach()
    view.style.width = '160px'
    document.body.append(view)
    const width = (test) => awaitWidth(erin, alice, test)
    await width((w) => w > 0 && w < 640)
    view.style.width = '640px'
    await width((w) => w === 640)
    view.remove()
    await erin.disconnect()
  }],

  ['dynacast: layers nobody watches stop', async ({ lk, join }) => {
    const frank = await join('frank', 0, { room: { dynacast: true } })
    const gina = await join('gina', 2)
    const pub = await frank.localParticipant.publishTrack(camera(), { source: lk.Track.Source.Camera })
    await frames(gina, frank)
    const active = () => pub.videoTrack.sender.getParameters().encodings.filter((e) => e.active).length
    gina.getParticipantByIdentity('frank').getTrackPublication('camera').setVideoQuality(lk.VideoQuality.LOW)
    frank.localParticipant.setTrackSubscriptionPermissions(false, [{ participantIdentity: 'gina', allowAll: true }])
    await eventually('one layer is sent', () => active() === 1)
    gina.getParticipantByIdentity('frank').getTrackPublication('camera').setVideoQuality(lk.VideoQuality.HIGH)
    await eventually('all layers are sent', () => active() > 1)
    await frank.disconnect()
    await gina.disconnect()
  }],

  ['active speakers', async ({ alice, bob, carol }) => {
    for (const who of [alice, bob, carol]) {
      await eventually('alice speaks', () => who.activeSpeakers.some((p) => p.identity === 'alice' && p.audioLevel > 0 && p.isSpeaking))
    }
    await alice.localParticipant.getTrackPublication('microphone').mute()
    for (const who of [alice, bob, carol]) await eventually('alice is silent', () => !who.activeSpeakers.some((p) => p.identity === 'alice'))
    await alice.localParticipant.getTrackPublication('microphone').unmute()
  }],

  ['connection quality', async ({ alice, bob, carol }) => {
    for (const who of [alice, bob, carol]) {
      const all = [who.localParticipant, ...who.remoteParticipants.values()].filter((p) => ['alice', 'bob', 'carol'].includes(p.identity))
      await eventually(`${who.localParticipant.identity} knows all qualities`, () => all.length === 3 && all.every((p) => ['good', 'excellent'].includes(p.connectionQuality)))
    }
  }],

  ['room metadata, from the server API', async ({ lk, room, api, alice, bob, carol }) => {
    const seen = [alice, bob, carol].map((who) => next(who, lk.RoomEvent.RoomMetadataChanged, (metadata) => metadata === 'agenda'))
    await api('updateRoomMetadata', room, 'agenda')
    await Promise.all(seen)
    expect((await api('listRooms', [room]))[0].metadata === 'agenda', 'not in the list')
  }],

  ['participants, from the server API', async ({ lk, room, api, alice, bob, carol }) => {
    const list = await api('listParticipants', room)
    expect(['alice', 'bob', 'carol'].every((who) => list.some((p) => p.identity === who && p.state === 'ACTIVE')), list.map((p) => `${p.identity} ${p.state}`).join())
    const one = await api('getParticipant', room, 'alice')
    expect(one.sid === alice.localParticipant.sid && one.tracks.length === 2, `${one.sid} with ${one.tracks.length} tracks`)
    const seen = [alice, bob, carol].map((who) => next(who, lk.RoomEvent.ParticipantAttributesChanged, (changed, p) => changed.role === 'host' && p.identity === 'bob'))
    const changed = await api('updateParticipant', room, 'bob', { name: 'Bob', metadata: 'M', attributes: { role: 'host' } })
    expect(changed.name === 'Bob' && changed.attributes.role === 'host', JSON.stringify(changed))
    await Promise.all(seen)
    const unknown = await api('getParticipant', room, 'nobody').catch((err) => err.message)
    expect(/not.exist|not.found/i.test(unknown), unknown)
  }],

  ['data from the server API', async ({ lk, room, api, bob, carol }) => {
    const others = never(carol, lk.RoomEvent.DataReceived, (data) => text(data) === 'for bob')
    const got = [next(bob, lk.RoomEvent.DataReceived, (data, from, _, topic) => text(data) === 'for bob' && !from && topic === 'news')]
    await api('sendData', room, 'for bob', lk.DataPacket_Kind.RELIABLE, { destinationIdentities: ['bob'], topic: 'news' })
    await Promise.all(got)
    const all = [bob, carol].map((who) => next(who, lk.RoomEvent.DataReceived, (data) => text(data) === 'for all'))
    await api('sendData', room, 'for all', lk.DataPacket_Kind.RELIABLE, {})
    await Promise.all(all)
    await others()
  }],

  ['muted by the server API', async ({ lk, room, api, alice, bob, carol }) => {
    const mine = alice.localParticipant.getTrackPublication('microphone')
    const seen = [alice, bob, carol].map((who) => next(who, lk.RoomEvent.TrackMuted, (pub) => pub.trackSid === mine.trackSid))
    const info = await api('mutePublishedTrack', room, 'alice', mine.trackSid, true)
    expect(info.muted && info.sid === mine.trackSid, JSON.stringify(info))
    await Promise.all(seen)
    await mine.unmute()
    await sound(bob, alice)
  }],

  ['subscriptions, from the server API', async ({ lk, room, api, alice, carol }) => {
    const sid = alice.localParticipant.getTrackPublication('camera').trackSid
    const gone = next(carol, lk.RoomEvent.TrackUnsubscribed, (_, pub) => pub.trackSid === sid)
    await api('updateSubscriptions', room, 'carol', [sid], false)
    await gone
    await api('updateSubscriptions', room, 'carol', [sid], true)
    await frames(carol, alice)
  }],

  ['permissions change during a call', async ({ lk, room, api, bob, join }) => {
    const hans = await join('hans', 2)
    await hans.localParticipant.publishTrack(microphone(), { source: lk.Track.Source.Microphone })
    await sound(bob, hans)
    const withdrawn = next(hans, lk.RoomEvent.ParticipantPermissionsChanged, () => !hans.localParticipant.permissions.canPublish)
    const unpublished = [next(hans, lk.RoomEvent.LocalTrackUnpublished), next(bob, lk.RoomEvent.TrackUnpublished, (_, p) => p.identity === 'hans')]
    await api('updateParticipant', room, 'hans', { permission: { canPublish: false, canSubscribe: true, canPublishData: true } })
    await withdrawn
    await Promise.all(unpublished)
    const refused = await hans.localParticipant.publishTrack(microphone(), { source: lk.Track.Source.Microphone }).catch((err) => err)
    expect(refused instanceof Error, 'may still publish')
    const granted = next(hans, lk.RoomEvent.ParticipantPermissionsChanged, () => hans.localParticipant.permissions.canPublish)
    await api('updateParticipant', room, 'hans', { permission: { canPublish: true, canSubscribe: true, canPublishData: true } })
    await granted
    await hans.localParticipant.publishTrack(microphone(), { source: lk.Track.Source.Microphone })
    await sound(bob, hans)
    await hans.disconnect()
  }],

  ['hidden participants', async ({ alice, bob, join }) => {
    const ghost = await join('ghost', 1, { grant: { hidden: true } })
    await frames(ghost, alice)
    await sleep(300)
    expect(![alice, bob].some((who) => who.getParticipantByIdentity('ghost')), 'is seen')
    await ghost.disconnect()
  }],

  ['reasons for being disconnected', async ({ lk, room, api, alice, join }) => {
    const ended = (who, reason) => next(who, lk.RoomEvent.Disconnected, (why) => { expect(why === reason, `reason ${why}, not ${reason}`); return true })
    const first = await join('ida', 1)
    const replaced = ended(first, lk.DisconnectReason.DUPLICATE_IDENTITY)
    const second = await join('ida', 2)
    await replaced
    const removed = ended(second, lk.DisconnectReason.PARTICIPANT_REMOVED)
    const left = next(alice, lk.RoomEvent.ParticipantDisconnected, (p) => p.identity === 'ida')
    await api('removeParticipant', room, 'ida')
    await Promise.all([removed, left])
    const other = await join('ida', 2, { in: `${room}-short` })
    const deleted = ended(other, lk.DisconnectReason.ROOM_DELETED)
    await api('deleteRoom', `${room}-short`)
    await deleted
  }],

  ['limit of participants', async ({ room, api, join }) => {
    const made = await api('createRoom', { name: `${room}-small`, maxParticipants: 1, emptyTimeout: 60, metadata: 'for one' })
    expect(made.maxParticipants === 1 && made.metadata === 'for one', JSON.stringify(made))
    const only = await join('jan', 0, { in: `${room}-small` })
    expect(only.metadata === 'for one', `metadata ${only.metadata}`)
    const full = await join('kim', 2, { in: `${room}-small` }).catch((err) => err)
    expect(full instanceof Error, 'the room takes two')
    await only.disconnect()
  }],

  ['end-to-end encryption', async ({ lk, room, join, e2eeWorker }) => {
    const options = async (key) => {
      const keyProvider = new lk.ExternalE2EEKeyProvider()
      await keyProvider.setKey(key)
      return { room: { e2ee: { keyProvider, worker: e2eeWorker() } } }
    }
    const lena = await join('lena', 0, { ...(await options('open sesame')), in: `${room}-sealed` })
    await lena.setE2EEEnabled(true)
    const mats = await join('mats', 2, { ...(await options('open sesame')), in: `${room}-sealed` })
    await mats.setE2EEEnabled(true)
    await lena.localParticipant.publishTrack(camera(), { source: lk.Track.Source.Camera })
    await lena.localParticipant.publishTrack(microphone(), { source: lk.Track.Source.Microphone })
    await frames(mats, lena)
    await sound(mats, lena)
    expect(mats.getParticipantByIdentity('lena').isEncrypted, 'is not marked as encrypted')
    const got = next(mats, lk.RoomEvent.DataReceived, (data) => text(data) === 'sealed')
    await lena.localParticipant.publishData(bytes('sealed'), { reliable: true })
    await got
    await lena.disconnect()
    await mats.disconnect()
  }],

  ...['signal-reconnect', 'full-reconnect', 'resume-reconnect', 'disconnect-signal-on-resume', 'disconnect-signal-on-resume-no-messages', 'leave-full-reconnect', 'node-failure', 'migration'].map((how) => [
    `reconnection: ${how}`, (people) => reconnect(people, how),
  ]),

  ['media over TURN: force-tls', async (people) => {
    await reconnect(people, 'force-tls')
    const { candidateType } = await localCandidate(people.alice)
    expect(candidateType === 'relay', `the candidate is ${candidateType}`)
  }],

  ['media over TCP: force-tcp', async (people) => {
    await reconnect(people, 'force-tcp')
    const { protocol } = await localCandidate(people.alice)
    expect(protocol === 'tcp', `the protocol is ${protocol}`)
  }],

  ['who and what is in a room, known after joining', async ({ room, api, join }) => {
    for (let i = 0; i < 3; i++) {
      const at = { in: `${room}-known-${i}` }
      await api('createRoom', { name: at.in, metadata: 'agenda' })
      const nina = await join('nina', i, at)
      await nina.localParticipant.setAttributes({ hand: 'up' })
      await nina.localParticipant.publishTrack(microphone(), { name: 'mic' })
      const olaf = await join('olaf', (i + 1) % 3, at)
      const seen = await eventually(`${i}: nina is there`, () => olaf.getParticipantByIdentity('nina'))
      expect(olaf.metadata === 'agenda', `${i}: metadata ${olaf.metadata}`)
      expect(seen.attributes.hand === 'up', `${i}: attributes ${JSON.stringify(seen.attributes)}`)
      expect(seen.getTrackPublicationByName('mic'), `${i}: her microphone is missing`)
      expect(await nina.getSid() === await olaf.getSid(), `${i}: different rooms`)
      await Promise.all([nina.disconnect(), olaf.disconnect()])
    }
  }],

  ['calls at once after joining', async ({ room, join }) => {
    for (let i = 0; i < 3; i++) {
      const at = { in: `${room}-rpc-${i}` }
      const nina = await join('nina', i, at)
      const register = nina.registerRpcMethod?.bind(nina) ?? nina.localParticipant.registerRpcMethod.bind(nina.localParticipant)
      register('greet', async () => 'hi')
      const olaf = await join('olaf', (i + 1) % 3, at)
      const answer = await olaf.localParticipant.performRpc({ destinationIdentity: 'nina', method: 'greet', payload: '' })
      expect(answer === 'hi', answer)
      await Promise.all([nina.disconnect(), olaf.disconnect()])
    }
  }],

  ['the server API at once after a change', async ({ lk, room, api, join }) => {
    for (let i = 0; i < 3; i++) {
      const at = { in: `${room}-api-${i}` }
      const step = (what, promise) => promise.catch((err) => expect(false, `${i}: ${what}: ${err.message}`))
      const nina = await join('nina', i, at)
      expect((await step('list', api('listParticipants', at.in))).some((p) => p.identity === 'nina'), `${i}: she is not in the list`)
      expect((await step('rooms', api('listRooms', [at.in]))).length === 1, `${i}: her room is not in the list`)
      await step('update', api('updateParticipant', at.in, 'nina', { attributes: { role: 'host' } }))
      expect((await step('get', api('getParticipant', at.in, 'nina'))).attributes.role === 'host', `${i}: her role is not there`)
      const pub = await nina.localParticipant.publishTrack(microphone(), { source: lk.Track.Source.Microphone })
      expect((await step('mute', api('mutePublishedTrack', at.in, 'nina', pub.trackSid, true))).muted, `${i}: not muted`)
      expect((await step('get', api('getParticipant', at.in, 'nina'))).tracks[0].muted, `${i}: not muted in the list`)
      await step('metadata', api('updateRoomMetadata', at.in, 'agenda'))
      expect((await step('rooms', api('listRooms', [at.in])))[0].metadata === 'agenda', `${i}: metadata is not there`)
      const got = next(nina, lk.RoomEvent.DataReceived, (data) => text(data) === 'news')
      await step('data', api('sendData', at.in, 'news', lk.DataPacket_Kind.RELIABLE, {}))
      await got
      await step('remove', api('removeParticipant', at.in, 'nina'))
      expect((await step('list', api('listParticipants', at.in))).length === 0, `${i}: she is still in the list`)
      await step('delete', api('deleteRoom', at.in))
      expect((await step('rooms', api('listRooms', [at.in]))).length === 0, `${i}: the room is still in the list`)
    }
  }],

  ['leaving', async ({ lk, bob, carol }) => {
    const left = next(carol, lk.RoomEvent.ParticipantDisconnected, (p) => p.identity === 'bob')
    await bob.disconnect()
    await left
  }],
]
