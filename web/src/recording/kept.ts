// The recordings of a guest's last room, which the tab keeps so that they are still listed after a reload. Users find theirs among the recent calls.
import { scoped } from '../project'
import { type Listing, type Pass, RecordingApi } from './api'
import { Recordings } from './recordings'

/** The links in a list work for at least this long. The pass may expire sooner, and then the list stays as it was. */
const keepMs = 6 * 3600_000

export interface Recorded {
  title: string
  recordings: Recordings
}

interface Kept {
  title: string
  pass: Pass
  listing?: Listing
  at: number
}

/** One place in the browser's storage. If that is full or blocked, the list lasts until a reload. */
export class KeptRecordings {
  /** Only this list may write: an earlier one can still get an answer. */
  private current?: Recordings

  private constructor(
    private readonly storage: () => Storage,
    private readonly key: string,
  ) {}

  /** A guest cannot sign out, so the list ends with the tab. */
  static ofRoom(room: string): KeptRecordings {
    return new KeptRecordings(() => sessionStorage, scoped(`meridian.recorded.${room}`))
  }

  keep(title: string, pass: Pass): Recorded {
    const kept = { title, pass, at: Date.now() }
    this.write(kept)
    return this.open(kept)
  }

  restore(): Recorded | undefined {
    try {
      const kept = JSON.parse(this.storage().getItem(this.key) ?? '') as Kept
      const whole = [kept.title, kept.pass.url, kept.pass.token].every((text) => typeof text === 'string') && (!kept.listing || Array.isArray(kept.listing.recordings))
      if (whole && Date.now() - kept.at < keepMs) return this.open(kept)
    } catch {
      // none, or damaged
    }
    this.forget()
    return undefined
  }

  forget(): void {
    this.current = undefined
    this.write(undefined)
  }

  private open(kept: Kept): Recorded {
    const loaded = (listing: Listing) => this.current === recordings && this.write({ ...kept, listing, at: Date.now() })
    const recordings: Recordings = new Recordings(new RecordingApi(() => kept.pass), kept.listing, loaded)
    this.current = recordings
    return { title: kept.title, recordings }
  }

  private write(kept: Kept | undefined): void {
    try {
      if (kept) this.storage().setItem(this.key, JSON.stringify(kept))
      else this.storage().removeItem(this.key)
    } catch {
      // full or blocked
    }
  }
}
