// Collects the results of all suites for docs/apps/compatibility.md.
import { appendFileSync, mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const folder = fileURLToPath(new URL('../../web/test-results/', import.meta.url))

export const results = `${folder}sdks.jsonl`

/** Runs a test and notes whether it passed. */
export async function note(feature, sdk, place, run, test = '') {
  let ok = false
  try {
    await run()
    ok = true
  } finally {
    mkdirSync(folder, { recursive: true })
    appendFileSync(results, `${JSON.stringify({ feature, sdk, place, ok, test })}\n`)
  }
}
