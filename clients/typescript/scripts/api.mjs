// Lints the OpenAPI description of the calls API, and generates the types of the library from it. With --check it only compares them.
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { createConfig, lint } from '@redocly/openapi-core'
import generate, { astToString } from 'openapi-typescript'

const description = new URL('../../../services/calls/api/openapi.yaml', import.meta.url)
const types = new URL('../src/schema.ts', import.meta.url)

// The inbox answers 101, which that rule takes for no success.
const config = await createConfig({ extends: ['recommended-strict'], rules: { 'operation-2xx-response': 'off' } })
const problems = await lint({ ref: fileURLToPath(description), config })
for (const p of problems) console.error(`services/calls/api/openapi.yaml ${p.location[0]?.pointer}: ${p.message} (${p.ruleId})`)
if (problems.length > 0) process.exit(1)

const text = `// Code generated from services/calls/api/openapi.yaml by 'npm run api'. DO NOT EDIT.\n${astToString(await generate(description))}`
if (!process.argv.includes('--check')) writeFileSync(types, text)
else if (readFileSync(types, 'utf8') !== text) {
  console.error("src/schema.ts is stale: run 'npm run api' in clients/typescript")
  process.exit(1)
}
