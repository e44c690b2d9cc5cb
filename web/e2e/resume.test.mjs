// A browser with the unchanged SDK resumes on another node after its own was killed: same IDs, nobody sees it leave, no message is lost.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { freePorts } from './ports.mjs'
import { trial } from './resumer.mjs'

for (const how of ['takeover', 'drain']) {
  it(`resumes on another node: ${how}`, async () => {
    const result = await trial(how, await freePorts())
    console.log(`the other one saw no picture for ${Math.round(result.seen_gap_ms)} ms, she none for ${Math.round(result.sees_gap_ms)} ms`)
    assert.deepEqual({ kept: result.kept, left: result.left, lost: result.lost }, { kept: true, left: 0, lost: 0 })
    assert.equal(result.handedOver, how === 'drain', 'she keeps her keys if her node lives')
  })
}
