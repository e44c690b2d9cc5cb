// /v1/projects and the routes below it. The types have those fields of internal/project and node/api that the console uses.
import { asText } from '../format'
import type { Missing } from '../people/answers'

export const defaultId = 'default'
/** Stands for all projects in the route of usage. */
export const allId = '-'

export interface Key {
  id: string
  /** Only the answer that makes a key has it. */
  secret?: string
  name?: string
  created?: string
  /** It is a key of the configuration files. */
  configured?: boolean
}

/** An absent limit is none. */
export type Limits = Partial<Record<'participants' | 'rooms' | 'recordings' | 'requests' | 'mbit', number>>

export interface Webhook {
  url: string
  key?: string
}

export interface Project {
  id: string
  name?: string
  state: 'active' | 'suspended' | 'deleting' | 'deleted'
  created?: string
  version: number
  keys: Key[]
  admin_token?: string
  limits: Limits
  /** fields.ts names its parts. */
  settings: object
  /** About settings that are valid, but will hardly do what is meant. */
  warnings?: string[]
}

export interface List {
  projects: Project[]
  operator: boolean
}

export interface Detail {
  project: Project
  /** Absent if the node cannot tell. */
  now?: Omit<Limits, 'requests'>
  /** The nodes that now lacks, or that may still have the data of a deleted project. */
  missing?: Missing[]
}

export interface Created {
  project: Project
  key: Key
  admin_token: string
}

export interface Room {
  name: string
  participants: number
  publishers: number
  created: string
  /** The regions to which it is pinned. */
  regions: string[]
  recording: boolean
}

export type Figures = Record<'participant_minutes' | 'bytes_in' | 'bytes_out' | 'recordings' | 'recording_minutes' | 'pushes' | 'direct_minutes', number>

export interface UsageRow extends Figures {
  project: string
  name?: string
  day: string
  region: string
}

export interface Used {
  /** Every node has flushed its counters. */
  complete: boolean
  usage: UsageRow[]
  missing?: Missing[]
}

export interface Activity {
  /** When each key was last used. */
  keys_used: Record<string, string | undefined>
  deliveries: { time: string; id: string; event: string; receiver: string; attempts: number; problem?: string }[]
  waiting: number
  missing?: Missing[]
}

export interface Recording {
  id: string
  room: string
  state: string
  started_at: string
  duration_ms: number
  error?: string
  url?: string
  files?: { path: string; url: string }[]
}

export const pathOf = (id: string, ...below: string[]) => `v1/projects/${[id, ...below].map(encodeURIComponent).join('/')}`

export const titleOf = (p: { id: string; name?: string }) => asText(p.name || p.id)

export const isGone = (p: Project) => p.state === 'deleting' || p.state === 'deleted'

/** Reports whether a token has the form of those that the mesh makes for a project's administrator. */
export const isOfProject = (token: string) => token.startsWith('mpa_')
