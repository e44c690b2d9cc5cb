import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const skip = process.env.MERIDIAN_NO_NETNS === '1' && 'no network namespaces here (MERIDIAN_NO_NETNS=1)'

test('from meridian init to an encrypted call, and signed in after a month, a restart and a restore', { skip }, async () => {
  await promisify(execFile)('unshare', ['--net', process.execPath, fileURLToPath(new URL('founded.mjs', import.meta.url))])
})
