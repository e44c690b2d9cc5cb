// The push messages of a mesh, as each service hands them to an app.

export interface Push {
  type: 'ring' | 'answered' | 'ended' | 'missed'
  /** A UUID, as CallKit wants it. */
  callId: string
  /** The same in a ring and its end. */
  ringId?: string
  /** Who is called. */
  user: string
  caller: string
  callerName: string
  video: boolean
}

const types: unknown[] = ['ring', 'answered', 'ended', 'missed']

/** Reads the payload of APNs, the data of FCM, or the body of Web Push or UnifiedPush, as an object or as JSON. Anything else gives undefined. */
export function readPush(payload: unknown): Push | undefined {
  const outer = objectIn(payload)
  const fields = objectIn(outer?.meridian) ?? objectIn(outer?.data) ?? outer
  const text = (name: string) => (typeof fields?.[name] === 'string' ? fields[name] : '')
  if (!fields || !types.includes(fields.type) || !text('call_id') || !text('user')) return undefined
  return {
    type: fields.type as Push['type'], callId: text('call_id').toLowerCase(), ringId: text('ring_id') || undefined, user: text('user'), caller: text('caller'),
    callerName: text('caller_name') || text('caller'), video: fields.video === true || fields.video === 'true',
  }
}

function objectIn(value: unknown): Record<string, unknown> | undefined {
  try {
    const parsed: unknown = typeof value === 'string' ? JSON.parse(value) : value
    return typeof parsed === 'object' && parsed !== null ? (parsed as Record<string, unknown>) : undefined
  } catch {
    return undefined
  }
}
