// The bytes that each user's latest calls took in this browser.
import { scoped } from '../project'

const key = scoped('meridian.data')
const maxKept = 200

type Kept = [user: string, call: string, bytes: number]

function load(): Kept[] {
  try {
    return (JSON.parse(localStorage.getItem(key) ?? '[]') as Kept[]).filter((kept) => typeof kept[2] === 'number')
  } catch {
    return [] // blocked or damaged
  }
}

function store(list: Kept[]): void {
  try {
    localStorage.setItem(key, JSON.stringify(list.slice(0, maxKept)))
  } catch {
    // blocked or full
  }
}

export const dataOf = (user: string, call: string): number | undefined => load().find(([u, c]) => u === user && c === call)?.[2]

export const keepData = (user: string, call: string, bytes: number): void => store([[user, call, bytes], ...load().filter(([u, c]) => u !== user || c !== call)])

export const forgetData = (user: string): void => store(load().filter(([u]) => u !== user))
