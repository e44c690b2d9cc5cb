// Months in UTC, such as 2026-12, and the sums of usage in them.
import type { Figures, UsageRow } from './answers'

const startOf = (month: string, later = 0) => new Date(Date.UTC(Number(month.slice(0, 4)), Number(month.slice(5)) - 1 + later))

/** Returns the month of a route, or the present one if the route has none that is valid. */
export function monthOf(text: string | undefined, now: number): string {
  return text && /^2\d{3}-(0[1-9]|1[0-2])$/.test(text) ? text : new Date(now).toISOString().slice(0, 7)
}

export const monthAfter = (month: string, months: number) => startOf(month, months).toISOString().slice(0, 7)

export const monthText = (month: string) => startOf(month).toLocaleDateString('en', { month: 'long', year: 'numeric', timeZone: 'UTC' })

export function daysOf(month: string): string[] {
  const length = new Date(startOf(month, 1).getTime() - 1).getUTCDate()
  return Array.from({ length }, (_, i) => `${month}-${String(i + 1).padStart(2, '0')}`)
}

const amount = (n: number) => n.toLocaleString('en', { maximumFractionDigits: n < 100 ? 1 : 0 })

export function bytes(n: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']
  const power = Math.min(Math.floor(Math.log10(Math.max(n, 1)) / 3), units.length - 1)
  return `${amount(n / 1000 ** power)} ${units[power]}`
}

export const figures: { key: keyof Figures; label: string; text(n: number): string }[] = [
  { key: 'participant_minutes', label: 'Participant minutes', text: amount },
  { key: 'direct_minutes', label: 'Direct minutes', text: amount },
  { key: 'bytes_in', label: 'Ingress', text: bytes },
  { key: 'bytes_out', label: 'Egress', text: bytes },
  { key: 'recordings', label: 'Recordings', text: amount },
  { key: 'recording_minutes', label: 'Recorded minutes', text: amount },
  { key: 'pushes', label: 'Pushes', text: amount },
]

export const sum = (rows: UsageRow[], key: keyof Figures) => rows.reduce((total, row) => total + row[key], 0)

export const directShare = (rows: UsageRow[]) => `${amount((100 * sum(rows, 'direct_minutes')) / (sum(rows, 'participant_minutes') || 1))} %`

/** Returns the rows that have the same name, in the order of the names. */
export function grouped(rows: UsageRow[], nameOf: (row: UsageRow) => string): [string, UsageRow[]][] {
  const groups = new Map<string, UsageRow[]>()
  for (const row of rows) {
    const group = groups.get(nameOf(row)) ?? []
    group.push(row)
    groups.set(nameOf(row), group)
  }
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Returns a figure for each day of the month. */
export function byDay(rows: UsageRow[], month: string, key: keyof Figures): number[] {
  const days = new Map(grouped(rows, (row) => row.day))
  return daysOf(month).map((day) => sum(days.get(day) ?? [], key))
}
