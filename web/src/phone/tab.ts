// What a page hands to the next one in its tab, so that a reload returns to the call.
import type { Storage } from '@meridian/client'
import { scoped } from '../project'

const key = scoped('meridian.tab')

let items: Map<string, string> | undefined

/** The items are in sessionStorage only between two pages, because a tab that is duplicated gets a copy of that, and would take the call away. */
function open(): Map<string, string> {
  if (items) return items
  const opened = (items = new Map<string, string>())
  const guarded = (step: () => void) => () => {
    try {
      step()
    } catch {
      // The storage is blocked, full or damaged.
    }
  }
  const clear = guarded(() => sessionStorage.removeItem(key))
  guarded(() => (JSON.parse(sessionStorage.getItem(key) ?? '[]') as [string, string][]).forEach(([name, value]) => opened.set(name, value)))()
  clear()
  addEventListener('pagehide', guarded(() => sessionStorage.setItem(key, JSON.stringify([...opened]))))
  addEventListener('pageshow', clear)
  return opened
}

export const tabStorage = {
  getItem: (name: string) => open().get(name),
  setItem: (name: string, value: string) => open().set(name, value),
  removeItem: (name: string) => open().delete(name),
} satisfies Storage
