// Codecs other than VP8, between browsers with one peer connection and with two. VP9 and AV1 use one stream with spatial layers
// (L3T3_KEY): a browser with a small element receives the lower ones, and more when the element grows.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { asPhone, chooses } from './devices.mjs'
import { allMeet, until } from './people.mjs'
import { useMesh } from './scene.mjs'

/** Statistics of the other's camera, or screen_share, at the person's browser: { codec, width, frames, lost, keyframes }. */
async function received(person, other, source = 'camera') {
  const { remotes } = await person.stats()
  const identity = remotes.find((r) => r.name === other.name)?.identity
  return person.page.evaluate(async ([who, what]) => {
    const publication = window.__meridian.room.remoteParticipants.get(who)?.getTrackPublication(what)
    const report = await publication?.track?.getRTCStatsReport?.()
    if (!report) return undefined
    const inbound = [...report.values()].find((s) => s.type === 'inbound-rtp' && s.kind === 'video')
    if (!inbound) return undefined
    return {
      codec: report.get(inbound.codecId)?.mimeType, width: inbound.frameWidth, frames: inbound.framesDecoded, dropped: inbound.framesDropped,
      lost: inbound.packetsLost, keyframes: inbound.keyFramesDecoded, freezes: inbound.freezeCount, bytes: inbound.bytesReceived,
    }
  }, [identity, source])
}

/** The scalability mode of each stream that the person's browser sends of its camera, or screen_share. */
function sent(person, source = 'camera') {
  return person.page.evaluate(async (what) => {
    const track = window.__meridian.room.localParticipant.getTrackPublication(what)?.track
    return track?.sender?.getParameters().encodings.map((e) => e.scalabilityMode)
  }, source)
}

/** Runs in a page before all other scripts: its browser appears unable to decode VP9, like some phones. */
function withoutVP9() {
  const set = RTCPeerConnection.prototype.setRemoteDescription
  RTCPeerConnection.prototype.setRemoteDescription = function (description) {
    const sections = description.sdp.split(/(?=^m=)/m).map((section) => {
      const known = [...section.matchAll(/^a=rtpmap:(\d+) VP9\//gm)].map((m) => m[1])
      const repairs = [...section.matchAll(/^a=fmtp:(\d+) apt=(\d+)/gm)].filter((m) => known.includes(m[2])).map((m) => m[1])
      const gone = new Set([...known, ...repairs])
      return section.split('\r\n').filter((line) => !gone.has(/^a=(?:rtpmap|fmtp|rtcp-fb):(\d+)/.exec(line)?.[1]))
        .map((line) => (line.startsWith('m=video') ? line.split(' ').filter((word, i) => i < 3 || !gone.has(word)).join(' ') : line)).join('\r\n')
    })
    return set.call(this, { type: description.type, sdp: sections.join('') })
  }
}

async function seesIn(person, other, codec) {
  const first = await until(`${person.name} sees ${other.name} in ${codec}`, async () => {
    const now = await received(person, other)
    return now?.frames > 0 && now.codec.toLowerCase() === `video/${codec}` && now
  })
  await until(`${person.name} sees more of ${other.name}`, async () => (await received(person, other)).frames >= first.frames + 20)
}

const small = { width: 280, height: 420 }
const large = { width: 1280, height: 900 }

/** Checks that the person, whose window is small, receives small frames, larger ones when the window grows, and small ones again. */
async function followsSize(person, other, codec) {
  const first = await until(`${person.name} gets a small picture`, async () => {
    const now = await received(person, other)
    return now?.width > 0 && now.width < 640 && now
  })
  assert.equal(first.codec.toLowerCase(), `video/${codec}`)
  await person.page.setViewportSize(large)
  const grown = await until(`${person.name} gets a large picture`, async () => {
    const now = await received(person, other)
    return now?.width === 640 && now
  })
  await person.page.setViewportSize(small)
  await until(`${person.name} gets a small picture again`, async () => (await received(person, other)).width < 640)
  const end = await received(person, other)
  assert.ok(end.frames > grown.frames)
  console.log(codec, { first, grown, end })
}

describe('codecs', () => {
  const scene = useMesh('codecs-mesh')

  scene('the page chooses vp9 as simulcast, also encrypted, and vp8 while a phone is there', async ({ us, eu, join }) => {
    const key = 'a key of this test'
    const [ada, grace] = await Promise.all([join(us, 'Ada', { ...chooses(), key, viewport: small }), join(eu, 'Grace', { ...chooses(), key, viewport: small })])
    await allMeet([ada, grace])
    assert.deepEqual(await sent(ada), ['L1T3', 'L1T3'])
    await followsSize(grace, ada, 'vp9')
    const linus = await join(eu, 'Linus', { ...asPhone, key, viewport: small })
    for (const [person, other] of [[linus, ada], [grace, ada], [ada, grace], [ada, linus]]) await seesIn(person, other, 'vp8')
    await linus.page.evaluate(() => window.__meridian.room.disconnect())
    await sleep(30_000) // Cameras wait that long with a better codec.
    for (const [person, other] of [[grace, ada], [ada, grace]]) await seesIn(person, other, 'vp9')
  })

  scene('the page chooses vp8 for a device that claims vp9 and decodes none', async ({ us, eu, join }) => {
    const [ada, grace] = await Promise.all([join(us, 'Ada', { ...chooses(), viewport: small }), join(eu, 'Grace', { ...chooses(true), viewport: small })])
    await seesIn(grace, ada, 'vp8')
    await seesIn(ada, grace, 'vp9')
  })

  scene('av1 in spatial layers, by what is shown', async ({ us, eu, join }) => {
    const more = { codec: 'av1' }
    const [ada, grace] = await Promise.all([
      join(us, 'Ada', { pc: 'dual', more, viewport: small }),
      join(eu, 'Grace', { pc: 'single', more, viewport: small }),
    ])
    await allMeet([ada, grace])
    assert.deepEqual(await sent(ada), ['L3T3_KEY'])
    await followsSize(grace, ada, 'av1')
    await followsSize(ada, grace, 'av1')
  })

  scene('a screen in av1, with temporal layers alone', async ({ us, eu, join }) => {
    const [ada, grace] = await Promise.all([
      join(us, 'Ada', { pc: 'dual', more: { codec: 'av1' }, viewport: small }),
      join(eu, 'Grace', { pc: 'single', viewport: large }),
    ])
    await allMeet([ada, grace])
    // smaller than the page's default: two processors cannot encode and decode a full screen besides two cameras
    const share = (on) => ada.page.evaluate((want) => window.__meridian.room.localParticipant.setScreenShareEnabled(want, { resolution: { width: 640, height: 360, frameRate: 10 } }), on)
    await share(true)
    const first = await until('Grace sees the screen', async () => {
      const now = await received(grace, ada, 'screen_share')
      return now?.frames > 0 && now
    })
    assert.equal(first.codec.toLowerCase(), 'video/av1')
    const modes = await sent(ada, 'screen_share') // of one size or two
    assert.ok(modes.length > 0 && modes.every((m) => m === 'L1T3'), `${modes}`)
    const more = await until('Grace sees more of it', async () => {
      const now = await received(grace, ada, 'screen_share')
      return now.frames >= first.frames + 20 && now
    })
    console.log('screen', { first, more })
    await share(false)
    await until('it is over', async () => !(await received(grace, ada, 'screen_share')))
  })

  scene('vp9 in spatial layers, and h264', async ({ us, eu, join }) => {
    const [ada, grace] = await Promise.all([
      join(us, 'Ada', { pc: 'dual', more: { codec: 'h264' }, viewport: small }),
      join(eu, 'Grace', { pc: 'single', more: { codec: 'vp9' } }),
    ])
    await allMeet([ada, grace])
    assert.equal((await received(grace, ada)).codec.toLowerCase(), 'video/h264')
    assert.deepEqual(await sent(grace), ['L3T3_KEY'])
    await followsSize(ada, grace, 'vp9')
  })

  scene('vp8 for everybody when somebody cannot decode vp9', async ({ us, eu, join }) => {
    const [ada, grace] = await Promise.all([
      join(us, 'Ada', { pc: 'dual', more: { codec: 'vp9' }, viewport: small }),
      join(eu, 'Grace', { pc: 'single', viewport: small }),
    ])
    await allMeet([ada, grace])
    assert.equal((await received(grace, ada)).codec.toLowerCase(), 'video/vp9')
    const linus = await join(eu, 'Linus', { pc: 'dual', viewport: small, before: [withoutVP9] })
    for (const person of [linus, grace]) await seesIn(person, ada, 'vp8')
    await until('Ada sends no vp9 any more', () => ada.page.evaluate(() => {
      const track = window.__meridian.room.localParticipant.getTrackPublication('camera').track
      return track.sender.getParameters().encodings.every((e) => !e.active)
    }))
  })
})
