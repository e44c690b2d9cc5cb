// Whether the node lets in guests who have no token, so that the page offers no link that would be refused.
import { useEffect, useState } from 'react'
import { hasOpenTokens } from './edges'
import { project } from './project'

const askAgainMs = 5000

/** The tokens that a node gives to anybody are of the default project. */
let known: boolean | undefined = project ? false : undefined

/** Undefined until the node has answered. */
export function useOpenTokens(): boolean | undefined {
  const [open, setOpen] = useState(known)
  useEffect(() => {
    if (open !== undefined) return
    let unmounted = false
    let timer: ReturnType<typeof setTimeout>
    const ask = () => void hasOpenTokens().then(
      (answer) => setOpen((known = answer)),
      () => unmounted || (timer = setTimeout(ask, askAgainMs)),
    )
    ask()
    return () => {
      unmounted = true
      clearTimeout(timer)
    }
  }, [open])
  return open
}
