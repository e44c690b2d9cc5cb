// An authenticator in software: it makes passkeys on P-256 without attestation, and always verifies its user.
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto'

const sha256 = (data) => createHash('sha256').update(data).digest()
const encoded = (parts) => Object.fromEntries(Object.entries(parts).map(([name, bytes]) => [name, bytes.toString('base64url')]))
const [present, verified, attested] = [0x01, 0x04, 0x40]

/** Encodes small integers, short texts and bytes, and Maps of them (RFC 8949). */
function cbor(value) {
  const head = (major, n) => Buffer.from(n < 24 ? [(major << 5) | n] : [(major << 5) | 24, n])
  if (typeof value === 'number') return value < 0 ? head(1, -1 - value) : head(0, value)
  if (value instanceof Map) return Buffer.concat([head(5, value.size), ...[...value].flat().map(cbor)])
  return Buffer.concat([head(typeof value === 'string' ? 3 : 2, value.length), Buffer.from(value)])
}

export class Authenticator {
  #id = randomBytes(16)
  #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  #user

  constructor(origin) {
    this.origin = origin
  }

  /** Returns the credential for WebAuthn's options, both as JSON. It has one passkey. */
  answer({ challenge, rp, rpId, user }) {
    const clientDataJSON = Buffer.from(JSON.stringify({ type: user ? 'webauthn.create' : 'webauthn.get', challenge, origin: this.origin }))
    const head = Buffer.concat([sha256(rp?.id ?? rpId), Buffer.of(present | verified | (user ? attested : 0), 0, 0, 0, 0)])
    const response = user ? this.#create(head, user) : this.#get(head, clientDataJSON)
    return { ...encoded({ id: this.#id, rawId: this.#id }), type: 'public-key', response: encoded({ clientDataJSON, ...response }) }
  }

  #create(head, user) {
    this.#user = Buffer.from(user.id, 'base64url')
    const { x, y } = this.#keys.publicKey.export({ format: 'jwk' })
    const key = cbor(new Map([[1, 2], [3, -7], [-1, 1], [-2, Buffer.from(x, 'base64url')], [-3, Buffer.from(y, 'base64url')]]))
    const authData = Buffer.concat([head, Buffer.alloc(16), Buffer.of(0, this.#id.length), this.#id, key])
    return { attestationObject: cbor(new Map([['fmt', 'none'], ['attStmt', new Map()], ['authData', authData]])) }
  }

  #get(authenticatorData, clientDataJSON) {
    return { authenticatorData, signature: sign('sha256', Buffer.concat([authenticatorData, sha256(clientDataJSON)]), this.#keys.privateKey), userHandle: this.#user }
  }
}
