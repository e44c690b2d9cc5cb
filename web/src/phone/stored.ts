import { useState } from 'react'

/** A text that the browser keeps, if it may. */
export function useStored(key: string): [string, (value: string) => void] {
  const [value, setValue] = useState(() => {
    try {
      return localStorage.getItem(key) ?? ''
    } catch {
      return ''
    }
  })
  const store = (next: string) => {
    setValue(next)
    try {
      localStorage.setItem(key, next)
    } catch {
      // full or blocked
    }
  }
  return [value, store]
}
