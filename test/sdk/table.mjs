// Prints the table of docs/apps/compatibility.md from the results of the suites.
import { readFileSync } from 'node:fs'
import { results } from './results.mjs'
import { scenarios } from './scenarios.mjs'

const sdks = ['livekit-client', 'livekit-client, a year old', 'livekit-client in Firefox', 'livekit-server-sdk', 'server-sdk-go']
const lines = readFileSync(results, 'utf8').trim().split('\n').map((line) => JSON.parse(line))
const usesAPI = new Set(scenarios.filter(([, run]) => `${run}`.includes('api(')).map(([feature]) => feature))

const rows = new Map()
for (const { feature, sdk, place, ok, test } of lines) { // later results replace earlier ones
  const row = rows.get(feature) ?? { tests: new Set() }
  rows.set(feature, row)
  row.tests.add(test || 'scenarios.mjs')
  for (const column of usesAPI.has(feature) && sdk === 'livekit-client' ? [sdk, 'livekit-server-sdk'] : [sdk]) (row[column] ??= {})[place] = ok
}

const cell = (places) => {
  if (!places) return ''
  const failed = Object.keys(places).filter((place) => !places[place])
  return failed.length ? `differs on ${failed.join(' and ')}` : 'works'
}

const groups = new Map() // features with the same results share a row
for (const [feature, row] of rows) {
  const cells = sdks.map((sdk) => cell(row[sdk])).join(' | ')
  const group = groups.get(cells) ?? { features: [], tests: new Set() }
  groups.set(cells, group)
  group.features.push(feature)
  for (const test of row.tests) group.tests.add(test)
}

console.log(`| features | ${sdks.map((s) => (s === 'livekit-client, a year old' ? s : `\`${s.split(' ')[0]}\`${s.slice(s.split(' ')[0].length)}`)).join(' | ')} | tests |`)
console.log(`|${'---|'.repeat(sdks.length + 2)}`)
for (const [cells, { features, tests }] of groups) console.log(`| ${features.join('; ')} | ${cells} | ${[...tests].map((t) => `\`${t}\``).join(', ')} |`)
