// A viewer's way through a broadcast: it polls the link's status, chooses a player, and replaces one that fails.
import type { Grant } from '../edges'
import type { Status, WatchApi } from './api'
import type { Player } from './screen'

/** 'ended' and 'wrong' are final. After 'over' the same link may go live again. */
export type Phase = 'loading' | 'offline' | 'waiting' | 'connecting' | 'live' | 'interrupted' | 'full' | 'over' | 'ended' | 'wrong'
export type Via = 'webrtc' | 'hls'

export interface View {
  phase: Phase
  title: string
  via?: Via
  region?: string
}

export interface Players {
  webrtc(grant: Grant, lost: () => void): Promise<Player>
  hls(url: string, lost: () => void): Promise<Player>
}

const tickMs = 500
/** Pauses between polls. Each is the mean of a random one, so that an audience does not ask in step. */
const pollMs = { first: 1000, eager: 3000, waiting: 10_000, playing: 15_000 }
const reportMs = 10_000
/** A gap in the media that the page does not mention. */
const stallMs = 2000
/** A player that has shown nothing of a live room for so long is replaced. Without transcoding, a keyframe may take 8 s. */
const giveUpMs = { webrtc: 12_000, hls: 8000 }
/** A gap after which the broadcast counts as over. */
const overMs = 30_000

export class Viewing {
  private view: View = { phase: 'loading', title: '' }
  private status?: Status | 'wrong'
  private offline = false
  private current?: { via: Via; url?: string; player: Player; since: number }
  /** When a player has last played. */
  private playedAt?: number
  private liveSince = 0
  private webrtcFailed = false
  private hlsFailed = false
  private reportedAt = -Infinity
  private pause = pollMs.first
  private polling = false
  private stopped = false
  private next?: ReturnType<typeof setTimeout>
  private readonly ticker = setInterval(() => this.tick(), tickMs)
  private readonly number: number

  constructor(
    private readonly api: Pick<WatchApi, 'status' | 'place' | 'report'>,
    private readonly players: Players,
    private readonly changed: (view: View) => void,
    private readonly random = Math.random,
  ) {
    this.number = Math.floor(random() * 2 ** 32)
    void this.poll()
  }

  stop(): void {
    this.stopped = true
    clearInterval(this.ticker)
    clearTimeout(this.next)
    this.drop()
  }

  private async poll(): Promise<void> {
    this.polling = true
    const status = await this.api.status()
    if (this.stopped) return
    this.offline = !status
    if (status) await this.follow(status)
    this.polling = false
    this.tick()
    this.schedule()
  }

  private schedule(): void {
    if (this.polling || this.stopped) return
    const { phase } = this.view
    const ms = phase === 'live' ? pollMs.playing : this.pause
    this.pause = Math.min(1.3 * this.pause, phase === 'connecting' || phase === 'interrupted' ? pollMs.eager : pollMs.waiting)
    clearTimeout(this.next)
    this.next = setTimeout(() => void this.poll(), ms * (0.5 + this.random()))
  }

  private async follow(status: Status | 'wrong'): Promise<void> {
    const now = Date.now()
    if (!this.isLive()) this.liveSince = now
    this.status = status
    if (status === 'wrong' || status.state === 'ended') return this.stop()
    const { current } = this
    const silentMs = now - Math.max(this.playedAt ?? 0, current?.since ?? 0, this.liveSince)
    if (current && status.state === 'live' && silentMs > giveUpMs[current.via]) {
      this.webrtcFailed ||= current.via === 'webrtc'
      this.drop()
    } else if (current?.url && (status.hls_url ? status.hls_url !== current.url : this.view.phase === 'over')) {
      this.drop()
    }
    if (!this.current && status.state === 'live') await this.start(status)
    else if (current?.via === 'hls') this.report(status)
  }

  private async start(status: Status): Promise<void> {
    this.tick()
    if (status.webrtc && (!this.webrtcFailed || status.hls_unavailable || this.hlsFailed)) {
      const grant = await this.api.place()
      if (grant === 'later' || this.stopped) return
      if (grant !== 'refused' && (await this.play('webrtc', undefined, (lost) => this.players.webrtc(grant, lost)))) return
      this.webrtcFailed = grant !== 'refused'
    }
    this.report(status)
    const url = status.hls_url
    if (url && !this.stopped) this.hlsFailed = !(await this.play('hls', url, (lost) => this.players.hls(url, lost)))
  }

  private async play(via: Via, url: string | undefined, open: (lost: () => void) => Promise<Player>): Promise<boolean> {
    const player: Player | undefined = await open(() => {
      if (!player || this.current?.player !== player) return
      // A player that is lost before it has played would be lost again.
      if (via === 'webrtc') this.webrtcFailed = (this.playedAt ?? 0) < this.current.since
      this.drop()
      this.tick()
    }).catch(() => undefined)
    if (player) this.current = { via, url, player, since: Date.now() }
    if (this.stopped) this.drop()
    return Boolean(player)
  }

  private drop(): void {
    this.current?.player.stop()
    this.current = undefined
  }

  private report({ sample }: Status): void {
    if (this.number % sample !== 0 || Date.now() - this.reportedAt < reportMs) return
    this.reportedAt = Date.now()
    this.api.report(this.number)
  }

  private isLive(): boolean {
    return typeof this.status === 'object' && this.status.state === 'live'
  }

  private tick(): void {
    // HLS goes on with a filler while nobody publishes. The status tells a browser that does not show the playlist's marks.
    const offAir = this.current?.via === 'hls' && (!this.isLive() || Boolean(this.current.player.offAir?.()))
    if (this.current?.player.playing() && !offAir) this.playedAt = Date.now()
    const before = this.view
    const view = { phase: this.phase(offAir), title: typeof this.status === 'object' ? this.status.title : '', via: this.current?.via, region: this.current?.player.region }
    if (JSON.stringify(view) === JSON.stringify(before)) return
    this.view = view
    if (view.phase !== before.phase && [view.phase, before.phase].some((p) => p === 'live')) {
      this.pause = pollMs.first
      this.schedule()
    }
    this.changed(view)
  }

  private phase(offAir: boolean): Phase {
    const { status } = this
    if (status === 'wrong') return 'wrong'
    if (status?.state === 'ended') return 'ended'
    const gap = Date.now() - (this.playedAt ?? -Infinity)
    if (this.current && !offAir && gap < stallMs) return 'live'
    if (gap < overMs) return 'interrupted'
    if (this.offline) return 'offline'
    if (!status) return 'loading'
    if (status.state !== 'live') return this.playedAt === undefined ? 'waiting' : 'over'
    return !this.current && (status.hls_unavailable || this.hlsFailed) && (!status.webrtc || this.webrtcFailed) ? 'full' : 'connecting'
  }
}
