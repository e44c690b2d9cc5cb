// The WebSocket of this device. It connects again at the best node that answers, acknowledges events, and passes each on once.
import { type Mesh, queryOf } from './mesh.js'
import type { InboxMessage } from './types.js'

/** The part of a browser's WebSocket that is used. The package ws has it too. */
export type SocketClass = new (url: string) => { readonly readyState: number; send(text: string): void; close(): void } & Record<'onopen' | 'onmessage' | 'onclose' | 'onerror', unknown>

export interface InboxEvents {
  message(m: InboxMessage): void
  /** 'refused' follows a connection that never opened. A WebSocket does not say why. */
  state(state: 'open' | 'closed' | 'refused' | 'signed_out' | 'erased'): void
}

const pingEveryMs = 20_000
const answerWithinMs = 5000
const maxRemembered = 1000
const open = 1
const tokenExpired = 4401
/** The close codes after which the device must not connect again. */
const finalCodes: Partial<Record<number, 'signed_out' | 'erased'>> = { 4403: 'signed_out', 4410: 'erased' }

/** Returns the pause after some failures in a row. It is spread, so that the devices of a failed node do not return together. */
export const pauseAfter = (failures: number): number => Math.min(100 * 2 ** failures, 15_000) * (1 + Math.random())

export class Inbox {
  /** The user has turned away from the device. */
  away = false
  private socket?: InstanceType<SocketClass>
  private readonly seen = new Set<string>()
  private failures = 0
  private timer?: ReturnType<typeof setTimeout>
  /** Grows with every connection that is given up, which ends what was under way for it. */
  private attempt = 0
  private stopped = false

  constructor(private readonly mesh: Mesh, private readonly device: string, private readonly Socket: SocketClass, private readonly on: InboxEvents) {
    void this.connect()
  }

  stop(): void {
    this.stopped = true
    this.drop()
  }

  /** Tells whether the user has turned away from the device, and makes sure that the node still answers. */
  setAway(away: boolean): void {
    this.away = away
    if (this.socket) this.check()
    else this.reconnect()
  }

  /** Connects anew at once, because a connection does not survive the network that it was made in. */
  reconnect(): void {
    if (this.stopped) return
    this.drop()
    this.failures = 0
    this.on.state('closed')
    void this.connect(() => this.mesh.failOver().then(() => this.mesh.locate()))
  }

  private async connect(before?: () => Promise<unknown>): Promise<void> {
    const { attempt, mesh } = this
    let token: string | undefined
    try {
      await before?.()
      token = await mesh.tokens.get()
      if (attempt !== this.attempt || this.stopped) return
      const query = queryOf({ device: this.device, access_token: token ?? '', region: mesh.region })
      this.socket = new this.Socket(`${mesh.base.replace(/^http/, 'ws')}/v1/inbox${query}`)
    } catch {
      if (attempt === this.attempt && !this.stopped) this.failed('closed')
      return
    }
    const { socket } = this
    const { base } = mesh
    let opened = false
    this.after(answerWithinMs, () => this.failed('refused', () => mesh.failOver(base)))
    socket.onerror = () => undefined // onclose follows
    socket.onopen = () => {
      opened = true
      this.check()
      this.on.state('open')
    }
    socket.onmessage = ({ data }: { data: unknown }) => this.receive(data)
    socket.onclose = ({ code }: { code: number }) => {
      const final = finalCodes[code]
      if (final) {
        this.stop()
        void mesh.tokens.signedOut(token)
        this.on.state(final)
      } else if (code === tokenExpired) this.failed('closed', () => mesh.tokens.renew(token))
      else this.failed(opened ? 'closed' : 'refused', () => mesh.failOver(opened ? undefined : base))
    }
  }

  private check(): void {
    if (this.socket?.readyState !== open) return
    this.socket.send(JSON.stringify({ type: 'presence', away: this.away }))
    this.socket.send('{"type":"ping"}')
    this.after(answerWithinMs, () => this.failed('closed', () => this.mesh.failOver()))
  }

  private receive(data: unknown): void {
    let m: InboxMessage
    try {
      m = JSON.parse(String(data)) as InboxMessage
      if (typeof m.type !== 'string' || (m.call && !m.call.invitations.every((i) => i.state))) return
    } catch {
      return
    }
    this.failures = 0
    this.after(pingEveryMs, () => this.check())
    if (m.id) {
      this.socket?.send(JSON.stringify({ type: 'ack', id: m.id }))
      if (this.seen.has(m.id)) return
      if (this.seen.add(m.id).size > maxRemembered) this.seen.delete(this.seen.values().next().value!)
    }
    if (m.type !== 'pong') this.on.message(m)
  }

  private failed(how: 'closed' | 'refused', before?: () => Promise<unknown>): void {
    this.drop()
    this.after(pauseAfter(this.failures++), () => void this.connect(before))
    this.on.state(how)
  }

  private drop(): void {
    const { socket } = this
    this.attempt++
    this.socket = undefined
    clearTimeout(this.timer)
    if (!socket) return
    socket.onopen = socket.onmessage = socket.onclose = null
    socket.close()
  }

  private after(ms: number, f: () => void): void {
    clearTimeout(this.timer)
    this.timer = setTimeout(f, ms)
  }
}
