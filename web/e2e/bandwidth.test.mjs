// Bandwidth estimation for browsers, with one peer connection and with two: they report received packets, and get a higher resolution
// once there is enough bandwidth.
import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { patience } from './mesh.mjs'
import { allMeet, sleep, until } from './people.mjs'
import { useMesh } from './scene.mjs'

/** What a node sends to a participant: { estimate_bps, sources: [{ encoding, limit, paused }] }. */
async function reception(node, room, person) {
  const res = await fetch(`${node.http}/debug/rooms/${room}`, { signal: AbortSignal.timeout(patience) })
  assert.ok(res.ok, `${res.status} ${await res.clone().text()}`)
  const { room: detail } = await res.json()
  return detail.participants.find((p) => p.name === person.name)?.reception
}

describe('bandwidth', () => {
  const scene = useMesh('bandwidth-mesh')

  for (const [codec, pc] of [['vp8', 'single'], ['h264', 'single'], ['h264', 'dual']]) {
    scene(`a larger picture for who has room: ${codec}, ${pc}`, async ({ us, eu, room, join }) => {
      const more = { codec }
      const [ada, grace] = await Promise.all([
        join(us, 'Ada', { pc, more }), join(eu, 'Grace', { pc, more, viewport: { width: 1280, height: 900 } }),
      ])
      await allMeet([ada, grace])
      await until('a large picture', async () => (await grace.from(ada)).video.frameWidth === 640)
      await sleep(4000) // a client without reports by now is assumed to send none, and has no estimate
      const known = await until('an estimate', async () => {
        const r = await reception(eu, room, grace)
        return r?.estimate_bps > 0 && r
      })
      assert.ok(known.sources.every((s) => !s.paused))
      await grace.seesAndHears(ada)
    })
  }
})
