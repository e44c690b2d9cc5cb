// Claims of an access token from the link. The page uses them without checking the signature; nodes check it.

export interface Access {
  /** The token itself. */
  token: string
  room?: string
  identity?: string
  name?: string
  /** The user may choose a name. */
  mayRename: boolean
  /** It allows joining a room. */
  mayJoin: boolean
  /** It has roomAdmin. */
  mayBroadcast?: true
  camera: boolean
  microphone: boolean
}

/** Parses an access token. Returns undefined if it is malformed. */
export function readAccess(token: string): Access | undefined {
  const claims = payload(token)
  if (!claims) return undefined
  const video = record(claims.video)
  const identity = text(claims.sub) ?? text(claims.identity) ?? text(claims.jti)
  const name = text(claims.name)
  const sources = Array.isArray(video.canPublishSources) ? video.canPublishSources.map((s) => String(s).trim().toLowerCase()) : []
  const may = (source: string) => video.canPublish !== false && (sources.length === 0 || sources.includes(source))
  return {
    token,
    room: text(video.room),
    identity,
    name,
    mayRename: video.canUpdateOwnMetadata === true || (!identity && !name),
    mayJoin: video.roomJoin === true,
    mayBroadcast: video.roomAdmin === true || undefined,
    camera: may('camera'),
    microphone: may('microphone'),
  }
}

/** Returns the user's name in the call, given the name typed in the lobby. */
export function nameOf(access: Access | undefined, typed: string): string {
  if (access && !access.mayRename) return access.name ?? access.identity ?? 'Guest'
  return typed.trim() || access?.name || access?.identity || 'Guest'
}

/** Returns the claims of a JWT, or undefined if it is malformed. */
export function payload(token: string): Record<string, unknown> | undefined {
  try {
    const part = token.split('.')[1]!.replace(/-/g, '+').replace(/_/g, '/')
    const claims: unknown = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(part), (c) => c.charCodeAt(0))))
    return claims && typeof claims === 'object' ? (claims as Record<string, unknown>) : undefined
  } catch {
    return undefined
  }
}

const record = (v: unknown) => (v && typeof v === 'object' ? (v as Record<string, unknown>) : {})
const text = (v: unknown) => (typeof v === 'string' && v !== '' ? v : undefined)
