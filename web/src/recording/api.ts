// The recordings of a room over HTTP, with a participant's token. This folder must not import livekit-client, which the lobby loads later.
import { sentence } from '../edges'
import { t } from '../i18n'

export type Layout = 'grid' | 'speaker' | 'presentation'

export interface Recording {
  id: string
  state: 'starting' | 'active' | 'ending' | 'complete' | 'limit_reached' | 'failed' | 'aborted'
  started_at: string
  duration_ms?: number
  /** Of the video, in bytes. */
  size?: number
  /** From 0 to 1, in state 'ending'. */
  progress?: number
  error?: string
  /** What it lacks without having failed. */
  warning?: string
  /** Of the video. It is signed, and may differ in each answer. */
  url?: string
  files?: { path: string }[]
}

export interface Listing {
  policy?: string
  may_record: boolean
  why_not?: string
  /** Newest first. */
  recordings: Recording[]
}

/** A node's signalling URL, and a token for the room. */
export interface Pass {
  url: string
  token: string
}

/** Its message is for the user. The status is 0 if the node did not answer. */
export class RecordingError extends Error {
  constructor(
    message: string,
    readonly status = 0,
  ) {
    super(message)
    this.name = 'RecordingError'
  }
}

const timeoutMs = 20_000

/** All methods throw RecordingError. */
export class RecordingApi {
  constructor(
    private readonly pass: () => Pass | undefined,
    private readonly fetcher: typeof fetch = (...args) => fetch(...args),
  ) {}

  async list(): Promise<Listing> {
    const body = (await (await this.request('GET', '')).json().catch(() => null)) as Partial<Listing> | null
    if (typeof body?.may_record !== 'boolean') throw new RecordingError(t('The server does not offer recordings.'), 404)
    const recordings = (Array.isArray(body.recordings) ? body.recordings : []).filter((r) => typeof r?.id === 'string')
    return { ...body, may_record: body.may_record, recordings: recordings.map((r) => ({ ...r, url: /^https?:\/\//.test(r.url ?? '') ? r.url : undefined })) }
  }

  async start(layout: Layout): Promise<void> {
    await this.request('POST', '', { layout })
  }

  async stop(id: string): Promise<void> {
    await this.request('POST', `/${encodeURIComponent(id)}/stop`)
  }

  async delete(id: string): Promise<void> {
    await this.request('DELETE', `/${encodeURIComponent(id)}`)
  }

  async consent(consent: boolean): Promise<void> {
    await this.request('PUT', '/consent', { consent })
  }

  private async request(method: string, path: string, body?: object): Promise<Response> {
    const res = await askNode(this.pass(), method, `/v1/recordings${path}`, body, this.fetcher)
    if (!res.ok) throw new RecordingError(res.status === 409 ? t('This call is being recorded already.') : await reason(res), res.status)
    return res
  }
}

/** Sends a participant's request to its node. Throws RecordingError if that does not answer. */
export async function askNode(pass: Pass | undefined, method: string, path: string, body?: object, fetcher: typeof fetch = fetch): Promise<Response> {
  if (!pass) throw new RecordingError(t('You are not connected yet.'))
  return fetcher(`${pass.url.replace(/^ws/, 'http').replace(/\/+$/, '')}${path}`, {
    method,
    headers: { Authorization: `Bearer ${pass.token}`, ...(body && { 'Content-Type': 'application/json' }) },
    body: body && JSON.stringify(body),
    cache: 'no-store',
    signal: AbortSignal.timeout(timeoutMs),
  }).catch(() => {
    throw new RecordingError(t('The server cannot be reached. Check your connection.'))
  })
}

/** Returns why a node has refused a request, for the user. */
export async function reason(res: Response): Promise<string> {
  if (res.status === 401) return t('Your pass for this room is no longer valid. Join the call again.')
  const { error } = ((await res.json().catch(() => null)) ?? {}) as { error?: unknown } // its hint is for programmers
  return typeof error === 'string' && error ? sentence(error.slice(0, 400)) : t('The server answered with status {status}. Try again.', { status: res.status })
}
