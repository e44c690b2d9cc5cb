// `meridian chaos` checks that the call recovers and nothing is lost. Its caller with the helper knows only the node that is killed, so this also
// tests the helper with the real SDK.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { binary, patience, results } from './mesh.mjs'

const skip = process.env.MERIDIAN_NO_NETNS === '1' && 'no network namespaces here (MERIDIAN_NO_NETNS=1)'

it('a call, its recording, a ring and all events survive a killed node', { skip }, () => {
  const web = fileURLToPath(new URL('..', import.meta.url))
  const run = spawnSync(binary, ['chaos', 'kill', '--trials', '1', '--web', web, '--logs', `${results}chaos`], { encoding: 'utf8', timeout: 2 * patience, killSignal: 'SIGKILL' })
  console.log(run.stdout)
  assert.equal(run.status, 0, run.stderr)
  assert.match(run.stdout, /1 egress_ended, 4 participant_joined, 4 participant_left, (1 ring, )?1 upload/)
})
