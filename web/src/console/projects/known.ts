// The projects that the token opens, which all views share.
import { createContext, useContext } from 'react'
import type { Me } from '../operator'
import type { View } from '../route'
import type { Project } from './answers'

export interface Known {
  /** It is empty until the node has answered. */
  projects: Project[]
  /** The names of the projects, which is all that support gets. */
  choices: Me['projects']
  /** The ID of the only project that the token opens. */
  own?: string
  /** The named operator who has signed in. */
  me?: Me
  /** The token may do all. */
  administers?: boolean
  reload(): void
}

export const KnownProjects = createContext<Known | undefined>(undefined)

export const useKnown = () => useContext(KnownProjects)!

/** Returns the views that a token opens. The first is shown in place of any other. */
export function viewsOf({ own, me, administers }: Known): View[] {
  const account: View[] = me ? ['account'] : []
  if (me?.role === 'support') return ['sessions', ...account]
  if (own) return me ? ['projects', 'sessions', 'users', ...account] : ['projects', 'sessions']
  return administers ? ['mesh', 'sessions', 'projects', 'users', 'operators', 'audit', ...account] : ['mesh', 'sessions', 'projects']
}
