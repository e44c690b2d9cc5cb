// Decides from signs of life when an edge is silent. It is told the time, in milliseconds.

/** Without media for this long, the edge is asked for a sign of life. */
export const quietMs = 150
const pingEveryMs = 400
/** Beyond the round trip, for the answer to a ping. */
const answerMs = 100
/** A page whose timer is this late has not read its sockets either. */
const lateMs = 250

/** ping: ask the edge for a sign of life. suspect: it has not answered in time. */
export type Action = 'ping' | 'suspect' | undefined

/** Returns the function for each tick. Its result also says when the edge was last heard, and whether the tick is late. */
export function silence(): (now: number, heard: boolean, rtt: number) => [heardAt: number, late: boolean, action?: Action] {
  let heardAt = 0
  let pingedAt = 0
  let tickAt = 0
  return (now, heard, rtt) => {
    const late = now - tickAt > lateMs
    let action: Action
    tickAt = now
    if (heard || late) heardAt = now
    else if (pingedAt > heardAt) action = now - pingedAt >= rtt + answerMs ? 'suspect' : undefined
    else if (now - pingedAt >= pingEveryMs) [action, pingedAt] = ['ping', now]
    return [heardAt, late, action]
  }
}

export const clock = () => performance.now()
