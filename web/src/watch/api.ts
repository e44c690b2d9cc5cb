// What a viewer asks the nodes. It has nothing but the code of a link.
import type { Grant } from '../edges'

export interface Status {
  title: string
  state: 'waiting' | 'live' | 'ended'
  /** A place for WebRTC is free. */
  webrtc: boolean
  /** A URL, or a path at any node. */
  hls_url?: string
  /** HLS was tried, and does not run. */
  hls_unavailable?: boolean
  /** A viewer of HLS reports if this divides its number. */
  sample: number
  nodes: string[]
}

const timeoutMs = 5000

export class WatchApi {
  /** The node that has served the page comes first, since it may be a CDN. */
  private bases = ['']
  /** The one that has last answered. */
  private base = ''
  private polls = 0

  constructor(
    private readonly code: string,
    private readonly query = '',
    private readonly fetcher: typeof fetch = (...args) => fetch(...args),
  ) {}

  /** Resolves to undefined if no node answers. */
  async status(): Promise<Status | 'wrong' | undefined> {
    const first = ++this.polls % 10 === 0 ? '' : this.base
    for (const base of new Set([first, ...this.bases])) {
      const res = await this.request(base, '')
      if (res?.status === 404) return 'wrong'
      const status = (res?.ok ? await res.json().catch(() => undefined) : undefined) as Status | undefined
      if (typeof status?.state !== 'string') continue
      this.base = base
      this.bases = ['', ...(status.nodes ?? []).filter((url) => /^https?:/.test(url)).map((url) => url.replace(/\/*$/, '/'))]
      return status
    }
  }

  /** Returns where to get a playlist now. */
  locate(playlist: string): string {
    return playlist.startsWith('/') ? this.base + playlist.slice(1) : playlist
  }

  /** Asks for a place for WebRTC. With 'later' there is nothing to watch. */
  async place(): Promise<Grant | 'refused' | 'later'> {
    const res = await this.request(this.base, `/webrtc${this.query}`, { method: 'POST' })
    const body = (await res?.json().catch(() => undefined)) as (Grant & { code?: string }) | undefined
    if (res?.ok && body?.participant_token) return body
    return body?.code === 'not_live' || body?.code === 'ended' ? 'later' : 'refused'
  }

  /** Says that this viewer plays HLS, or waits for it. Without a Content-Type of JSON it needs no preflight request. */
  report(viewer: number): void {
    void this.request(this.base, '/hls', { method: 'POST', body: JSON.stringify({ viewer }) })
  }

  private request(base: string, path: string, init?: RequestInit): Promise<Response | undefined> {
    return this.fetcher(`${base}v1/watch/${encodeURIComponent(this.code)}${path}`, { ...init, signal: AbortSignal.timeout(timeoutMs) }).catch(() => undefined)
  }
}
