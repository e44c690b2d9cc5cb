// Calls in the app are encrypted end to end, and say so exactly while they are.
import assert from 'node:assert/strict'
import { createECDH } from 'node:crypto'
import { describe } from 'node:test'
import { allMeet, sleep, until, watch } from './people.mjs'
import { useMesh } from './scene.mjs'
import { watchConnections } from './sdkpage.mjs'
import { Spy, tokenOf, toneAndKeys } from './spy.mjs'
import { Device, withoutEncryption } from './users.mjs'

async function request(node, token, method, path, body) {
  const res = await fetch(node.http + path, { method, headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' }, body: body && JSON.stringify(body) })
  assert.ok(res.ok, `${method} ${path}: ${res.status} ${await res.clone().text()}`)
  return res.json()
}

const start = (browser, node, name, before = [toneAndKeys]) => Device.start(browser, node, { name, before, viewport: { width: 320, height: 480 } })
const allShow = (people, status) => Promise.all(people.map((p) => p.control('lock').and(p.page.locator(`[data-status=${status}]`)).waitFor()))
const allRead = (people, text) => Promise.all(people.map((p) => p.page.getByText(text).first().waitFor()))
const passphrasesOf = (person) => person.page.evaluate(() => window.passphrases)

/** Alice calls Bob through the mesh. Returns the call's room, and a function for her further requests. */
async function callOfTwo(node, alice, bob) {
  const asAlice = (...args) => request(node, tokenOf('alice'), ...args)
  await asAlice('PUT', '/v1/users/me', { direct: false })
  await alice.press('Video call Bob')
  await bob.rings(alice)
  await alice.connected()
  await bob.press('Answer with video')
  const [{ id, room }] = (await asAlice('GET', '/v1/calls?live=true')).calls
  return { room, act: (verb, body) => asAlice('POST', `/v1/calls/${id}/${verb}`, body) }
}

async function codeOf(person) {
  await person.control('lock').click()
  const code = await person.control('code').textContent()
  await person.control('close-sheet').click()
  return code.trim()
}

describe('encrypted calls', () => {
  const scene = useMesh('encrypted-mesh', { args: ['--regions', 'us-east,eu-west', '--delay', 'us-east:eu-west=40ms'] })

  scene('a stall is named, causes no reconnect, and its late audio is flushed', async ({ us, eu, browser }) => {
    const [alice, bob] = await Promise.all([start(browser, us, 'Alice'), start(browser, us, 'Bob', [watchConnections])])
    const { act } = await callOfTwo(us, alice, bob)
    const flushes = () => bob.page.evaluate(async () => {
      const reports = await Promise.all(window.connections.map((c) => c.getStats()))
      return reports.flatMap((r) => [...r.values()]).reduce((sum, s) => sum + (s.kind === 'audio' && s.packetsDiscarded || 0), 0)
    })
    try {
      await allShow([alice, bob], 'on')
      await allMeet([alice, bob])
      const [before, sockets] = [await flushes(), []]
      bob.page.on('websocket', (ws) => ws.url().includes('/rtc') && sockets.push(ws))
      for (const { pid } of [us, eu]) process.kill(pid, 'SIGSTOP') // to a client, that is its own network
      try {
        await allRead([bob], 'Your network is weak')
        await sleep(1000)
      } finally {
        for (const { pid } of [us, eu]) process.kill(pid, 'SIGCONT')
      }
      await until('a flush', async () => (await flushes()) > before)
      await allMeet([alice, bob])
      await allShow([alice, bob], 'on')
      assert.equal(sockets.length, 0)
    } finally {
      await act('end')
    }
  })

  scene('nobody else reads a call of three, nor one who was removed what follows', async ({ us, eu, browser }) => {
    const [alice, bob, chandra, spy] = await Promise.all([start(browser, us, 'Alice'), start(browser, eu, 'Bob'), start(browser, us, 'Chandra'), Spy.open(browser, eu)])
    const { room, act } = await callOfTwo(us, alice, bob)
    try {
      await allMeet([alice, bob])
      await act('invite', { to: ['chandra'] })
      await chandra.rings(alice)
      await chandra.press('Answer with video')
      const people = [alice, bob, chandra]
      await allShow(people, 'on')
      await allMeet(people)
      const codes = await Promise.all(people.map(codeOf))
      assert.match(codes[0], /^(\d{5} ){5}\d{5}$/)
      assert.equal(new Set(codes).size, 1)

      await spy.join(room)
      for (const t of await spy.examine(6)) assert.deepEqual([t.live, t.recorded], [false, false], `${t.kind} of ${t.name}`)
      await allShow(people, 'on')
      const keys = await passphrasesOf(chandra)
      for (const t of await spy.examine(6, keys)) assert.ok(t.recorded, `the same recording of the ${t.kind} of ${t.name} decodes with the keys of Chandra`)
      await spy.leave()

      await Promise.all([watch([alice, bob], 4), act('remove', { users: ['chandra'] })])
      await until('the code has changed', async () => (await codeOf(alice)) !== codes[0])
      await allShow([alice, bob], 'on')
      const hers = await passphrasesOf(chandra)
      await spy.join(room, 'chandra-again')
      await spy.examine(4) // A node begins with the latest keyframe, which may be from before.
      await spy.forget()
      for (const t of await spy.examine(4, hers)) assert.deepEqual([t.live, t.recorded, t.decrypted], [false, false, 0], `${t.kind} of ${t.name}`)
      for (const t of await spy.examine(4, await passphrasesOf(bob))) assert.ok(t.decrypted > 0, `${t.kind} of ${t.name} opens with the keys of Bob`)
    } finally {
      await act('end')
    }
  })

  scene('a recording turns it off for all to see, and plays without a key', async ({ us, eu, browser }) => {
    const [alice, bob, spy] = await Promise.all([start(browser, us, 'Alice'), start(browser, eu, 'Bob'), Spy.open(browser, us)])
    const { room, act } = await callOfTwo(us, alice, bob)
    const people = [alice, bob]
    const backend = (...args) => request(us, tokenOf('backend', { roomRecord: true }), ...args)
    try {
      await allShow(people, 'on')
      await allMeet(people)
      const egress = (method, body) => backend('POST', `/twirp/livekit.Egress/${method}`, body)
      const started = await egress('StartRoomCompositeEgress', { room_name: room, layout: 'single-speaker', file_outputs: [{ filepath: `${room}.webm` }], advanced: { width: 320, height: 180, framerate: 10 } })
      await allShow(people, 'off')
      await allRead(people, 'The call is being recorded, so the servers can see and hear it.')

      const sendsInClear = () => [...window.__meridian.room.localParticipant.trackPublications.values()].filter((p) => !p.isEncrypted).length === 2
      for (const p of people) await until(`${p.name} has published anew`, () => p.page.evaluate(sendsInClear))
      await allMeet(people)
      await spy.join(room)
      await until('the spy now sees and hears both', async () => (await spy.examine(4)).every((t) => t.live && t.recorded))
      await spy.leave()
      await allMeet(people)
      await egress('StopEgress', { egress_id: started.egress_id })
      await Promise.all([alice, bob].map((p) => p.page.getByText('The call is now encrypted end to end').waitFor()))
      await allShow(people, 'on')
      await allMeet(people)
      await spy.join(room)
      for (const t of await spy.examine(4)) assert.deepEqual([t.live, t.recorded], [false, false], `${t.kind} of ${t.name}`)
      await spy.leave()
    } finally {
      await act('end')
    }
    const recording = await until('the recording has ended', async () => {
      const { recordings: [r] } = await backend('GET', `/v1/recordings?room=${room}`)
      return ['complete', 'failed', 'aborted'].includes(r.state) && r
    })
    assert.equal(recording.state, 'complete', recording.error)
    await spy.plays(new URL(recording.files[0].url, us.http).href)
  })

  scene('a device that cannot encrypt turns it off while it is in the call', async ({ us, browser }) => {
    const [alice, bob, chandra] = await Promise.all([start(browser, us, 'Alice'), start(browser, us, 'Bob'), start(browser, us, 'Chandra', [withoutEncryption])])
    const { act } = await callOfTwo(us, alice, bob)
    try {
      await allShow([alice, bob], 'on')
      await act('invite', { to: ['chandra'] })
      await chandra.rings(alice)
      await chandra.press('Answer with video')
      await allShow([alice, bob, chandra], 'off')
      await allRead([alice, bob], 'Somebody’s device cannot encrypt')
      await allRead([chandra], 'This browser cannot encrypt')
      await Promise.all([chandra.seesAndHears(alice), alice.seesAndHears(chandra)])
      await act('remove', { users: ['chandra'] })
      await allShow([alice, bob], 'on')
      await allMeet([alice, bob])
    } finally {
      await act('end')
    }
  })

  scene('a key that was replaced on its way breaks the call visibly, and reveals nothing', async ({ us, browser }) => {
    /** Runs in Bob's page, which gets another public key for Alice. */
    const replace = (key) => {
      const parse = JSON.parse
      const reviver = (_, value) => (value?.user === 'alice' && value.public_key ? { ...value, public_key: key } : value)
      JSON.parse = (text, own = reviver) => parse(text, own)
      Response.prototype.json = async function () {
        return JSON.parse(await this.text())
      }
    }
    const [alice, bob] = await Promise.all([start(browser, us, 'Alice'), start(browser, us, 'Bob', [replace, createECDH('prime256v1').generateKeys('base64url')])])
    const { act } = await callOfTwo(us, alice, bob)
    try {
      await allShow([bob], 'broken')
      await allRead([bob], 'A key was replaced on its way.')
      assert.notEqual(await codeOf(alice), await codeOf(bob))
      await until('Bob receives what he cannot read', async () => (await bob.from(alice))?.video?.bytesReceived > 20_000)
      assert.equal((await bob.from(alice)).video.framesDecoded, 0)
      assert.equal((await alice.from(bob))?.video?.bytesReceived ?? 0, 0, 'Bob has no key, and sends nothing')
    } finally {
      await act('end')
    }
  })
})
