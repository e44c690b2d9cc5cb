// Tells an app when its own network has stalled, which causes no reconnect.
/** @ts-ignore The SDK is optional, and this comment stays in the package's declarations. */
import type { Room } from 'livekit-client'
import { receivesMedia, signallingOf } from './sdk.js'

const tickMs = 100
/** An edge that has nothing else to send sends a pong sooner. */
const stalledTicks = 15

/** Calls onChange with true when a connected room has received nothing for 1.5 s, and with false when that is over, until it disconnects. */
export function watchStalls(room: Room, onChange: (stalled: boolean) => void): void {
  const client = signallingOf(room)
  if (!client) return
  let latest = client.pingTimeout
  let ticks = 0
  const tick = () => {
    const was = ticks >= stalledTicks
    ticks = room.state !== 'connected' || client.pingTimeout !== latest || receivesMedia(room) ? 0 : ticks + 1
    latest = client.pingTimeout
    if (was !== ticks >= stalledTicks) onChange(!was)
  }
  const ticker = setInterval(tick, tickMs)
  room.once('disconnected' as Parameters<Room['once']>[0], () => {
    clearInterval(ticker)
    tick()
  })
}
