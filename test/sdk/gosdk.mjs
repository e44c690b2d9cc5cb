// Builds the Go SDK's own integration tests, unchanged from the module cache. `npm test` runs this file first, so that the compiler does not
// take the processors from the browsers.
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Go builds it again only if it is out of date. */
export const program = fileURLToPath(new URL('node_modules/.cache/go-sdk.test', import.meta.url))

execFileSync('go', ['test', '-c', '-vet=off', '-ldflags=-w', '-o', program, 'github.com/livekit/server-sdk-go/v2'], { cwd: new URL('../..', import.meta.url), stdio: 'inherit' })
