// A host's links to watch a room, over HTTP with a participant's token.
import { t } from '../i18n'
import { askNode, type Pass, reason, RecordingError } from '../recording/api'

export interface Broadcast {
  id: string
  code: string
  title: string
  webrtc_viewers: number
  record?: boolean
  recording_problem?: string
  problem?: string
  hls_problem?: string
  watching: { webrtc: number; hls: number; hls_estimated?: boolean }
}

export type Terms = Pick<Broadcast, 'title' | 'webrtc_viewers'>

/** Returns the terms that differ from a link's. Only they are sent, so that another host's change of the others stays. */
export function changedTerms(link: Terms, edited: Partial<Terms>): Partial<Terms> {
  const { title, webrtc_viewers } = { ...link, ...edited }
  return { ...(title !== link.title && { title }), ...(webrtc_viewers !== link.webrtc_viewers && { webrtc_viewers }) }
}

/** All methods throw RecordingError. */
export class BroadcastApi {
  constructor(private readonly pass: () => Pass | undefined) {}

  async list(): Promise<Broadcast[]> {
    return ((await (await this.request('GET', '')).json()) as { broadcasts: Broadcast[] }).broadcasts
  }

  async create(terms: Terms, endEncryption: boolean, record: boolean): Promise<void> {
    await this.request('POST', '', { ...terms, end_encryption: endEncryption, ...(record && { record }) })
  }

  async change(id: string, terms: Partial<Terms>): Promise<void> {
    await this.request('PATCH', `/${id}`, terms)
  }

  async withdraw(id: string): Promise<void> {
    await this.request('DELETE', `/${id}`)
  }

  private async request(method: string, path: string, body?: object): Promise<Response> {
    const res = await askNode(this.pass(), method, `/v1/broadcasts${path}`, body)
    if (res.ok) return res
    const { code } = (await res.clone().json().catch(() => ({}))) as { code?: string }
    throw new RecordingError(code === 'encrypted' ? encryptedText() : await reason(res), res.status)
  }
}

export const encryptedText = () => t('This call is encrypted end to end, so viewers could not play it.')

/** Returns the link of a code, at the address of this page. */
export function watchLink(href: string, code: string): string {
  const url = new URL(href)
  url.search = ''
  url.hash = new URLSearchParams({ watch: code }).toString()
  return url.href
}
