// Sessions, events and causes in words. A node of a later release may name kinds that are unknown here; they are shown as they come.
import { sentence } from '../../edges'
import { asText, percent, sourceLabel } from '../format'
import type { Figures, SessionEvent, Summary } from './answers'
import { lengthText, minute } from './time'

const plain = (word: string) => asText(word.replaceAll('_', ' '))
const lookUp = (words: Record<string, string>, key: string) => (Object.hasOwn(words, key) ? words[key]! : plain(key))

const reasons = {
  left: 'Left', connection_lost: 'Connection lost', never_connected: 'Media never connected', replaced: 'Replaced by a new join', removed: 'Removed',
  room_ended: 'The room ended', node_stopped: 'The node stopped', moved: 'Moved', failed: 'Failed', suspended: 'The project was suspended', refused: 'Refused',
  node_failed: 'The node failed',
}

const causes = {
  upload: 'Upload', download: 'Download', connection: 'Connection', device: 'Device', network_change: 'Network change', link: 'Inter-region link',
  busy_node: 'Overloaded node', failed_node: 'Failed node', limit: 'Project quota', refused: 'Refused join', unknown: 'Unknown cause',
}

export const causeText = (cause: string) => lookUp(causes, cause)
export const nameOf = (s: Summary) => asText(s.name || s.identity)
export const mosText = (mos: number) => (mos > 0 ? mos.toFixed(1) : '–')
export const regionsOf = (s: Summary) => [...new Set(s.stays.map((stay) => stay.region))].join(', ')

/** A node stores what it has far more often than this. So a session without an end that is silent for longer was on a node that failed. */
const silenceMs = 3 * minute

const reasonOf = (s: Summary) => s.reason ?? (s.stays.at(-1)?.node_failed ? 'node_failed' : undefined)

export const goesOn = (s: Summary, now: number) => !reasonOf(s) && now - Date.parse(s.until) < silenceMs

export function endText(s: Summary, now: number): string {
  const reason = reasonOf(s)
  return reason ? lookUp(reasons, reason) : goesOn(s, now) ? 'Still in the room' : 'No end was recorded'
}

/** Returns the failures of a session that neither its end nor its score shows. */
export function failureNotes(s: Summary): string[] {
  const failedOver = s.failures?.node_failed && !['node_failed', 'node_stopped'].includes(reasonOf(s) ?? '')
  return [...(failedOver ? ['failover'] : []), ...(s.failures?.limited ? ['limited'] : [])]
}

/** Returns the share and the number of the admitted joins whose media never connected. */
export function failedText({ sessions, refused = 0, never_connected: failed = 0 }: Figures): string {
  return sessions > refused ? `${percent(failed / (sessions - refused))}${failed > 0 ? ` (${countText(failed)})` : ''}` : '–'
}

export const countText = (n = 0) => n.toLocaleString('en')

export const failureFigures: [label: string, text: (f: Figures) => string][] = [
  ['Refused joins', (f) => countText(f.refused)],
  ['Failed connections', failedText],
  ['Paused by a limit', (f) => countText(f.limited)],
  ['On a failed node', (f) => countText(f.node_failed)],
]

/** Says why a session may be missing. */
export const missingText = (notStored?: string) => (notStored ? sentence(notStored) : 'A new session takes a moment to appear, and old ones are deleted.')

export function clientText({ client: c }: Summary): string {
  return [[c.sdk, c.version].filter(Boolean).join(' '), c.browser, c.os, c.network].flatMap((part) => (part ? [asText(part)] : [])).join(' · ')
}

export function eventText({ kind, detail = '', lasted_ms = 0 }: SessionEvent): string {
  const source = sourceLabel(detail, plain(detail))
  switch (kind) {
    case 'joined': return 'Joined'
    case 'connected': return `Media connected${detail && ` over ${plain(detail.toUpperCase())}`}`
    case 'published': return `Published the ${source}`
    case 'unpublished': return `Unpublished the ${source}`
    case 'muted': return `Muted the ${source}`
    case 'muted_by_server': return `A host or the server API muted the ${source}`
    case 'refusal': return `Refused: ${asText(detail)}`
    case 'unmuted': return `Unmuted the ${source}`
    case 'disconnected': return 'Disconnected'
    case 'reconnected': return 'Reconnected'
    case 'network_changed': return 'Network changed'
    case 'moved': return `Moved to another node${detail && `, from ${asText(detail)}`}`
    case 'paused': return `Video paused ${detail === 'project_limit' ? "at the project's bitrate limit" : detail === 'ceiling' ? 'at the bitrate ceiling' : 'for lack of bandwidth'}`
    case 'direct': return 'Receives the other participant on a direct path'
    case 'direct_ended': return 'Back on the mesh'
    case 'within_ceiling': return 'Within the bitrate ceiling again'
    case 'over_ceiling': return 'Sent more than the bitrate ceiling: video is dropped'
    case 'resumed': return 'Video resumed'
    case 'node_lost': return `The node ${asText(detail)} failed`
    case 'node_unreachable': return `The node ${asText(detail)} was unreachable for ${lengthText(lasted_ms)}`
    case 'no_codec': return `No ${asText(detail)} codec is enabled`
    case 'publish_refused': return `Could not publish the ${plain(detail)}`
    case 'stall': return `The ${detail} stalled for ${lengthText(lasted_ms)}`
    case 'outage': return `No packets for ${lengthText(lasted_ms)}${detail && ` (${plain(detail)})`}`
    case 'ended': return lookUp(reasons, detail)
    case 'dropped': return 'Too many events: some that follow are missing'
    default: return `${plain(kind)}${detail && `: ${asText(detail)}`}`
  }
}

const troubles = ['disconnected', 'reconnected', 'network_changed', 'paused', 'over_ceiling', 'node_lost', 'outage', 'stall', 'dropped', 'refusal', 'publish_refused']
const badEnds = ['connection_lost', 'never_connected', 'node_stopped', 'node_failed', 'failed']

export const isTrouble = (e: SessionEvent) => (e.kind === 'ended' ? badEnds.includes(e.detail ?? '') : troubles.includes(e.kind))
