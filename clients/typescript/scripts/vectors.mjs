// Writes clients/scenarios/vectors.json from docs/apps/encryption.md and RFC 9180, with node:crypto alone. It shares no code with any library, and its
// keys are fixed, so that it always writes the same.
import { createCipheriv, createECDH, createHash, createHmac } from 'node:crypto'
import { writeFileSync } from 'node:fs'

const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)))
const sha256 = (...parts) => createHash('sha256').update(join(...parts)).digest()
const hmac = (key, ...parts) => createHmac('sha256', key).update(join(...parts)).digest()
const text = (bytes) => Buffer.from(bytes).toString('base64url')

function pairOf(seed) {
  const pair = createECDH('prime256v1')
  pair.setPrivateKey(sha256(seed))
  return pair
}

/** RFC 9180, sections 4, 4.1, 5.1 and 5.2, for mode_auth and outputs of one block. */
function seal(sender, recipient, ephemeral, info, plain) {
  const [kem, hpke] = [join('KEM', [0, 0x10]), join('HPKE', [0, 0x10, 0, 1, 0, 1])]
  const extract = (suite, salt, label, ikm) => hmac(salt, 'HPKE-v1', suite, label, ikm)
  const expand = (suite, prk, label, context, length) => hmac(prk, [0, length], 'HPKE-v1', suite, label, context, [1]).subarray(0, length)
  const [enc, to] = [ephemeral.getPublicKey(), recipient.getPublicKey()]
  const prk = extract(kem, '', 'eae_prk', join(ephemeral.computeSecret(to), sender.computeSecret(to)))
  const secret = extract(hpke, expand(kem, prk, 'shared_secret', join(enc, to, sender.getPublicKey()), 32), 'secret', '')
  const context = join([2], extract(hpke, '', 'psk_id_hash', ''), extract(hpke, '', 'info_hash', info))
  const cipher = createCipheriv('aes-128-gcm', expand(hpke, secret, 'key', context, 16), expand(hpke, secret, 'base_nonce', context, 12))
  return join(enc, cipher.update(plain), cipher.final(), cipher.getAuthTag())
}

const users = ['alice', 'bob', 'Zoë Müller', 'محمد', '山田 🙂']
const pairs = new Map(users.map((user) => [user, pairOf(`device of ${user}`)]))
const publicKey = (user) => text(pairs.get(user).getPublicKey())
const devices = users.map((user) => {
  const [point, d] = [pairs.get(user).getPublicKey(), text(sha256(`device of ${user}`))]
  return { user, private_key: d, public_key: text(point), jwk: { kty: 'EC', crv: 'P-256', d, x: text(point.subarray(1, 33)), y: text(point.subarray(33)) } }
})

function vector({ name, id, members, others = [], epoch, by, newcomer }) {
  const invitations = [...others, ...members.map((user) => ({ user, state: 'accepted', public_key: publicKey(user) }))]
  const roster = members.map((user) => `${publicKey(user)} ${text(user)}\n`).sort().join('')
  const digest = sha256('meridian roster 1\n', roster)
  const code = [0, 1, 2, 3, 4, 5].map((n) => String(digest.readUIntBE(5 * n, 5) % 100_000).padStart(5, '0')).join(' ')
  const info = join(`meridian call key 1\n${id.toLowerCase()}\n${epoch}\n`, digest)
  const frameKey = (n) => ({ index: n % 16, passphrase: text(sha256(`key ${n} of ${id}`)) })
  const sealed = members.map((user) => {
    const previous = user === newcomer ? frameKey(epoch - 1) : undefined
    const plain = join(Buffer.from(frameKey(epoch).passphrase, 'base64url'), previous ? join([previous.index], Buffer.from(previous.passphrase, 'base64url')) : '')
    const ephemeral = `ephemeral for ${user} in ${id}`
    return { user, ephemeral_private_key: text(sha256(ephemeral)), plain: text(plain), sealed: text(seal(pairs.get(by), pairs.get(user), pairOf(ephemeral), info, plain)), previous }
  })
  return { name, call: { id, invitations }, roster, digest: text(digest), code, epoch, by, info: text(info), key: frameKey(epoch), sealed }
}

const calls = [
  { name: 'the caller alone', id: '01940000-0000-7000-8000-000000000001', members: ['alice'], others: [{ user: 'bob', state: 'ringing' }], epoch: 1, by: 'alice' },
  { name: 'an answer, with the previous key', id: '01940000-0000-7000-8000-000000000002', members: ['bob', 'alice'], epoch: 2, by: 'alice', newcomer: 'bob' },
  {
    name: 'IDs beyond ASCII, somebody who has left, a call ID in upper case, and an epoch beyond the key ring', id: '0194ABCD-EF00-7000-8000-00000000000A',
    members: ['山田 🙂', 'Zoë Müller', 'محمد', 'alice'], epoch: 32, by: 'محمد', newcomer: '山田 🙂',
    others: [{ user: 'bob', state: 'accepted', public_key: publicKey('bob'), left_at: '2026-01-01T00:00:00Z' }],
  },
].map(vector)

const about = 'Test vectors of docs/apps/encryption.md, written by clients/typescript/scripts/vectors.mjs. Bytes are in base64url. These keys are public: use them in tests only.'
writeFileSync(new URL('../../scenarios/vectors.json', import.meta.url), `${JSON.stringify({ about, devices, calls }, null, 2)}\n`)
