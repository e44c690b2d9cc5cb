// A browser does not ask again for a module that has failed to load, and after an upgrade the nodes no longer have it. Only a reload helps.
import { useEffect, useState } from 'react'

/** The mean of a random pause, so that an audience does not reload in step. */
const pauseMs = 6000

/** Reloads the page if a script is missing, while that is harmless, and only once its server answers. */
export function useReloadForScripts(harmless: boolean): void {
  const [missing, setMissing] = useState(false)
  useEffect(() => {
    const failed = () => setMissing(true)
    addEventListener('vite:preloadError', failed)
    return () => removeEventListener('vite:preloadError', failed)
  }, [])

  useEffect(() => {
    if (!missing || !harmless) return
    const stop = new AbortController()
    const timer = setInterval(() => {
      fetch(location.href, { cache: 'no-store', signal: stop.signal }).then((res) => res.ok && location.reload(), () => undefined)
    }, pauseMs * (0.5 + Math.random()))
    return () => {
      clearInterval(timer)
      stop.abort()
    }
  }, [missing, harmless])
}
