// Makes frames.json with the encryption worker of livekit-client itself, and the key provider that an app would use:
//
//	node encrypt.mjs ../../../../../web/node_modules/livekit-client > frames.json
import { resolve } from 'node:path'

const dist = resolve(process.argv[2], 'dist')
const passphrase = 'pässword + 1'
const hex = (b) => Buffer.from(b).toString('hex')
const body = 'aa000003bb000000cc' + '5a'.repeat(24)
const frames = [
  ['audio/opus', undefined, undefined, 'f8' + body],
  ['video/VP8', 'vp8', 'key', '5002009d012a40002400' + body],
  ['video/VP8', 'vp8', 'delta', '510200' + body],
  ['video/VP9', 'vp9', 'key', '824983420003f0' + body],
  ['video/H264', 'h264', 'key', '000000016742c00a0000000168ce0fc8000000016588840a' + '5a'.repeat(24) + '00000001654e5a5a'],
  ['video/H264', 'h264', 'delta', '00000001419a20' + '5a'.repeat(24)],
  ['video/H265', 'h265', 'key', '0000000140010c01000000012601af' + '5a'.repeat(24)],
]

console.log = console.info = console.debug = () => {}
const { ExternalE2EEKeyProvider } = await import(`${dist}/livekit-client.esm.mjs`)
const provider = new ExternalE2EEKeyProvider()
await provider.setKey(passphrase)

Object.assign(globalThis, { self: globalThis, onmessage: null, postMessage() {} })
await import(`${dist}/livekit-client.e2ee.worker.mjs`)
const tell = async (kind, data) => {
  globalThis.onmessage({ data: { kind, data } })
  await new Promise((done) => setTimeout(done, 500))
}
await tell('init', { keyProviderOptions: provider.getOptions(), loglevel: 'silent' })
await tell('setKey', { key: provider.getKeys()[0].key, keyIndex: 0, updateCurrentKeyIndex: true })
await tell('enable', { enabled: true, participantIdentity: 'ada' })

const out = []
for (const [i, [mime, codec, type, plain]] of frames.entries()) {
  const frame = { data: Uint8Array.from(Buffer.from(plain, 'hex')).buffer, timestamp: i, getMetadata: () => ({ synchronizationSource: 1 }), ...(type && { type }) }
  const readableStream = new ReadableStream({ start: (c) => c.enqueue(frame) })
  const writableStream = new WritableStream({ write: (f) => void out.push({ codec: mime, plain, encrypted: hex(f.data) }) })
  const packetTrailer = i === 2 ? { timestamp: true, frameId: true } : undefined
  await tell('encode', { readableStream, writableStream, trackId: `t${i}`, participantIdentity: 'ada', codec, packetTrailer })
}
process.stdout.write(JSON.stringify({ passphrase, frames: out }, null, 1) + '\n')
process.exit(0)
