// The projects that the token opens, which all views share.
import { createContext, useContext } from 'react'
import type { Project } from './answers'

export interface Known {
  /** It is empty until the node has answered. */
  projects: Project[]
  /** The ID of the project whose administrator has signed in. The operator has none. */
  own?: string
  reload(): void
}

export const KnownProjects = createContext<Known | undefined>(undefined)

export const useKnown = () => useContext(KnownProjects)!
