// The media elements of a viewer's players, and whether they are heard.

export class Screen {
  /** Browsers start only muted media by themselves. */
  muted = true
  /** The browser does not even start that. */
  blocked = false

  constructor(
    readonly element: HTMLElement,
    private readonly changed: () => void,
  ) {}

  add(media: HTMLMediaElement): void {
    media.setAttribute('playsinline', '')
    this.element.append(media)
    void this.play(media)
  }

  /** It has to follow a gesture of the user. */
  setMuted(muted: boolean): void {
    ;[this.muted, this.blocked] = [muted, false]
    for (const media of this.element.querySelectorAll<HTMLMediaElement>('video, audio')) void this.play(media)
    this.changed()
  }

  private async play(media: HTMLMediaElement): Promise<void> {
    media.muted = this.muted
    try {
      await media.play()
    } catch (err) {
      if ((err as Error).name !== 'NotAllowedError') return // Its source has been replaced.
      if (!this.muted) return this.setMuted(true)
      if (media.tagName !== 'VIDEO') return // Chromium starts no muted audio by itself, which nobody misses.
      this.blocked = true
      this.changed()
    }
  }
}

/** A way to watch. It ends by stop, or by calling the function lost that it was given. */
export interface Player {
  /** Reports whether it has played since the last call. */
  playing(): boolean
  /** Reports whether it plays a filler, because nobody publishes. */
  offAir?(): boolean
  /** The region of its edge. */
  readonly region?: string
  stop(): void
}
