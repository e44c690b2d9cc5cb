// Remembers the round trips to regions for each network of this device: in localStorage, or else until the page closes.

/** rtt is in milliseconds, and 0 if the region has not answered. at is in milliseconds since 1970. */
type Figure = [network: string, region: string, rtt: number, at: number]

const key = 'meridian.edges'
const maxFigures = 128
const expiryMs = 7 * 24 * 3600_000

let figures: Figure[] | undefined

/** A clock that was set back does not keep a figure young. */
export const ageOf = (f: Figure) => Math.abs(Date.now() - f[3])

/** Returns the figures that are valid and have not expired, newest first. */
function current(): Figure[] {
  try {
    return (figures ??= JSON.parse(localStorage.getItem(key)!) as Figure[]).filter((f) => f[2] === Math.abs(f[2]) && ageOf(f) < expiryMs)
  } catch {
    return (figures = []) // the storage is missing, forbidden or empty, or holds something else
  }
}

export function recall(network?: string, region?: string): Figure | undefined {
  return current().find((f) => f[0] === network && f[1] === region)
}

export function remember(network: string, region: string, rtt: number): void {
  const old = recall(network, region)
  figures = [[network, region, rtt, Date.now()] as Figure, ...current().filter((f) => f !== old)].slice(0, maxFigures)
  try {
    localStorage.setItem(key, JSON.stringify(figures))
  } catch {
    // The storage is missing or full.
  }
}
