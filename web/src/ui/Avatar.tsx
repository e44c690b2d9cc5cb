import { createContext, type CSSProperties, useContext, useEffect, useRef, useState } from 'react'
import { hue, initials } from '../names'

export interface PhotoSource {
  /** Changes with a user's photo; undefined if there is none. */
  versionOf(user: string): string | undefined
  /** Resolves to the photo's URL, or to undefined. */
  load(user: string, version: string): Promise<string | undefined>
}

/** Without a provider, avatars have no photos. */
export const PhotoContext = createContext<PhotoSource | undefined>(undefined)

/** A user's photo, or the initials of a name in a colour that depends on the ID. status adds a dot, which the text beside it must explain. */
export function Avatar({ id, name, status }: { id: string; name: string; status?: string }) {
  const photos = useContext(PhotoContext)
  const [version, load] = [photos?.versionOf(id), photos?.load]
  const ref = useRef<HTMLSpanElement>(null)
  const [loaded, setLoaded] = useState<{ id: string; url?: string }>()
  useEffect(() => {
    if (!version || !load) return
    let wanted = true
    // A long list asks only for the photos in view.
    const observer = new IntersectionObserver((entries) => {
      if (entries.some((e) => e.isIntersecting)) void load(id, version).then((url) => wanted && setLoaded({ id, url }))
    })
    observer.observe(ref.current!)
    return () => {
      wanted = false
      observer.disconnect()
    }
  }, [id, version, load])
  const url = version && loaded?.id === id ? loaded.url : undefined
  return <span ref={ref} className="avatar" data-status={status} style={{ '--hue': hue(id) } as CSSProperties} aria-hidden="true">{url ? <img src={url} alt="" /> : <b>{initials(name)}</b>}</span>
}
