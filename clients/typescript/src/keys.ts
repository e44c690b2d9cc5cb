// The format of docs/apps/encryption.md: a device's key, the roster of a call with its code, and the sealing of a call's key.
import type { CipherSuite } from '@hpke/core'
import type { Slot } from './storage.js'
import { type Call, type Invitation, isIn } from './types.js'

type Bytes = Uint8Array<ArrayBuffer>

const keyBytes = 32
const encBytes = 65
const curve = { name: 'ECDH', namedCurve: 'P-256' }

/** The number of keys in the key ring of LiveKit's SDKs. */
export const ringSize = 16

/** A key for the SDK's key provider: passphrase is the text of a shared key. */
export interface FrameKey {
  index: number
  passphrase: string
}

/** What a device finds in a sealed key. */
export interface Secret {
  key: FrameKey
  previous?: FrameKey
  /** Devices that ring have the key too. A caller that has restarted learns it from this. */
  early?: boolean
}

const utf8 = (text: string) => new TextEncoder().encode(text) as Bytes
const join = (...parts: ArrayLike<number>[]): Bytes => Uint8Array.from(parts.flatMap((part) => Array.from(part)))
const encode = (bytes: Bytes) => btoa(String.fromCharCode(...bytes)).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '')
const decode = (text: string): Bytes => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), (c) => c.charCodeAt(0))

export const randomKey = (index: number): FrameKey => ({ index: index % ringSize, passphrase: encode(crypto.getRandomValues(new Uint8Array(keyBytes))) })

/** Those who are in a call. */
export class Roster {
  readonly members: Invitation[]
  readonly text: string
  private readonly lines: string[]

  constructor(call: Call) {
    this.members = call.invitations.filter(isIn)
    this.lines = this.members.map((i) => `${i.public_key ?? ''} ${encode(utf8(i.user))}\n`).sort()
    this.text = this.lines.join('')
  }

  /** Reports whether every device of this roster is in the other. */
  within(other: Roster): boolean {
    return this.lines.every((line) => other.lines.includes(line))
  }

  of(user: string | undefined): Invitation | undefined {
    return this.members.find((i) => i.user === user)
  }

  async digest(): Promise<Bytes> {
    return new Uint8Array(await crypto.subtle.digest('SHA-256', utf8(`meridian roster 1\n${this.text}`)))
  }
}

/** Returns the thirty digits that people compare. */
export function codeOf(digest: Bytes): string {
  const group = (n: number) => digest.subarray(5 * n, 5 * n + 5).reduce((sum, b) => sum * 256 + b, 0) % 100_000
  return [0, 1, 2, 3, 4, 5].map((n) => String(group(n)).padStart(5, '0')).join(' ')
}

/** What binds a sealed key to its call, its epoch and its roster. */
export interface Context {
  call: string
  epoch: number
  digest: Bytes
}

const infoOf = ({ call, epoch, digest }: Context) => join(utf8(`meridian call key 1\n${call.toLowerCase()}\n${epoch}\n`), digest)

export class DeviceKey {
  private constructor(readonly publicKey: string, private readonly pair: CryptoKeyPair, private readonly suite: CipherSuite) {}

  /** Returns the key in a slot, or else a new one, which it keeps there. Undefined on a platform without Web Crypto. */
  static async load(slot: Slot<JsonWebKey>): Promise<DeviceKey | undefined> {
    if (!globalThis.crypto?.subtle) return undefined
    const kept = await slot.read()
    const key = kept && (await DeviceKey.from(kept).catch(() => undefined))
    if (key) return key
    const made = await crypto.subtle.exportKey('jwk', (await crypto.subtle.generateKey(curve, true, ['deriveBits'])).privateKey)
    await slot.write(made)
    return DeviceKey.from(made)
  }

  static async from({ d, x = '', y = '' }: JsonWebKey): Promise<DeviceKey> {
    const point = join([4], decode(x), decode(y))
    const [hpke, privateKey, publicKey] = await Promise.all([
      import('@hpke/core'), crypto.subtle.importKey('jwk', { kty: 'EC', crv: 'P-256', d, x, y }, curve, false, ['deriveBits']), importPublic(point),
    ])
    const suite = new hpke.CipherSuite({ kem: new hpke.DhkemP256HkdfSha256(), kdf: new hpke.HkdfSha256(), aead: new hpke.Aes128Gcm() })
    return new DeviceKey(encode(point), { privateKey, publicKey }, suite)
  }

  /** Seals a secret for the device with a public key. */
  async seal({ key, previous, early }: Secret, to: string, context: Context): Promise<string> {
    const plain = join(decode(key.passphrase), ...(previous ? [[previous.index], decode(previous.passphrase)] : early ? [[1]] : []))
    const { enc, ct } = await this.suite.seal({ recipientPublicKey: await importPublic(decode(to)), senderKey: this.pair, info: infoOf(context) }, plain)
    return encode(join(new Uint8Array(enc), new Uint8Array(ct)))
  }

  /** Opens what the device with a public key has sealed for this one. Throws if anything differs from what that device saw. */
  async open(sealed: string, from: string, context: Context): Promise<Secret> {
    const bytes = decode(sealed)
    const params = { recipientKey: this.pair, senderPublicKey: await importPublic(decode(from)), enc: bytes.slice(0, encBytes), info: infoOf(context) }
    const plain = new Uint8Array(await this.suite.open(params, bytes.slice(encBytes)))
    const key = { index: context.epoch % ringSize, passphrase: encode(plain.slice(0, keyBytes)) }
    if (plain.length === keyBytes) return { key }
    if (plain.length === keyBytes + 1) return { key, early: true }
    if (plain.length !== 2 * keyBytes + 1) throw new Error('the sealed key has a wrong length')
    return { key, previous: { index: plain[keyBytes]! % ringSize, passphrase: encode(plain.slice(keyBytes + 1)) } }
  }
}

const importPublic = (point: Bytes) => crypto.subtle.importKey('raw', point, curve, true, [])

const maxKnownDevices = 2000

/** The public keys that this device has seen of each user, newest first. */
export class KnownDevices {
  constructor(private readonly slot: Slot<[user: string, key: string][]>) {}

  /** Remembers the keys of members, and returns the users who were known only by other keys. Guests are new in every call, and are left out. */
  async meet(members: Invitation[]): Promise<string[]> {
    const known = await this.read()
    const unknown = members.filter((i) => !i.guest && !known.some(([user, key]) => user === i.user && key === i.public_key))
    if (unknown[0]) await this.slot.write([...unknown.map((i): [string, string] => [i.user, i.public_key!]), ...known].slice(0, maxKnownDevices))
    return unknown.map((i) => i.user).filter((user) => known.some(([other]) => other === user))
  }

  /** Returns the devices that are known, or whose users are not. It remembers nothing. */
  async plausible<T extends { user: string; public_key: string }>(devices: T[]): Promise<T[]> {
    const known = await this.read()
    return devices.filter((d) => known.some(([user, key]) => user === d.user && key === d.public_key) || !known.some(([user]) => user === d.user))
  }

  private async read(): Promise<[user: string, key: string][]> {
    const kept = await this.slot.read()
    return Array.isArray(kept) ? kept.filter(Array.isArray) : []
  }
}
