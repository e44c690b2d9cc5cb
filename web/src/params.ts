// Parameters of the page's URL. All are optional; see README.md.
export interface Params {
  /** Exactly as in the URL, because applications choose names of rooms. */
  room?: string
  name?: string
  /** Region to join through, unless its edges cannot be reached. */
  region?: string
  /** Address that the node uses instead of the real one. Only nodes in dev mode accept it. */
  clientIp?: string
  /** From the fragment (#token=…), which browsers never send: an access token for a mesh that does not issue tokens itself. */
  token?: string
  /** From the fragment (#key=…): the key for end-to-end encryption. Nodes never get it. */
  key?: string
  /** From the fragment (#join=…): the code of a link to a meeting. */
  join?: string
  /** From the fragment (#watch=…): the code of a link to watch a broadcast. */
  watch?: string
  /** From the fragment (#invite=…): the code of an invitation, or of a link that adds a device. */
  invite?: string
  /** Shows the app, with the account of this user if it is not empty. */
  app?: string
  /** Shows the lobby even if somebody is signed in. */
  guest: boolean
  /** From the fragment (#user=…): a user's token, which signs in. */
  userToken?: string
  /** An identity provider has sent the user back. */
  fromProvider: boolean
  autojoin: boolean
  /** One peer connection for both directions, or one for each; undefined leaves it to the client library. */
  singlePeerConnection?: boolean
  /** Height of the published video in pixels, at 15 frames/s below 540. */
  video: 360 | 540 | 720
  /** Codec of the camera; undefined: the best that all devices handle well. Named here, VP9 and AV1 use one stream with three spatial layers. */
  codec?: Codec
}

const codecs = ['vp8', 'vp9', 'av1', 'h264'] as const
export type Codec = (typeof codecs)[number]

export function parseParams(search: string, hash = ''): Params {
  const q = new URLSearchParams(search)
  const secret = new URLSearchParams(hash.replace(/^#/, ''))
  const text = (key: string, max = 64) => q.get(key)?.trim().slice(0, max) || undefined
  // A link with a wrong value still opens its call: whoever follows it cannot correct it.
  const oneOf = <T extends string | number>(key: string, values: readonly T[]) => {
    const given = text(key)
    const value = values.find((v) => v === (typeof v === 'number' ? Number(given) : given?.toLowerCase()))
    if (given && value === undefined) console.warn(`Meridian ignores ${key}=${JSON.stringify(given)} in this link: use one of ${values.join(', ')}.`)
    return value
  }
  const pc = oneOf('pc', ['single', 'dual'])
  return {
    room: q.get('room') || undefined,
    name: text('name'),
    region: text('region'),
    clientIp: text('client_ip'),
    token: secret.get('token')?.trim() || undefined,
    key: secret.get('key') || undefined,
    join: secret.get('join')?.trim() || undefined,
    watch: secret.get('watch')?.trim() || undefined,
    invite: secret.get('invite')?.trim() || undefined,
    app: q.get('app') ?? undefined,
    guest: q.has('guest'),
    userToken: secret.get('user')?.trim() || undefined,
    fromProvider: q.has('state') && (q.has('code') || q.has('error')),
    autojoin: q.get('autojoin') === '1',
    singlePeerConnection: pc && pc === 'single',
    video: oneOf('video', [360, 540, 720] as const) ?? 720,
    codec: oneOf('codec', codecs),
  }
}

/** Returns a link to the room for other people. It contains the encryption key, but no other parameters. */
export function inviteLink(href: string, room: string, key?: string): string {
  const url = new URL(href)
  url.hash = key ? new URLSearchParams({ key }).toString() : ''
  url.search = new URLSearchParams({ room }).toString()
  return url.toString()
}
