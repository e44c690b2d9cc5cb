// Package bwe in detail: the reasons for its rules, and its known limits.
//
//   - While a queue stands, packets leave it at the rate of the path, accurate to a percent over the last 250 ms. Rates include IP
//     and UDP headers: by payload alone, small packets could fill a path of 400 kbit/s unnoticed.
//   - There are two rates: the estimate for the division, and the pace. After an overuse the pace falls to a fifth of the estimate
//     until the queue should be empty. Video that waits at the node instead of in the queue arrives no later, and audio overtakes it.
//   - A queue that does not drain is attributed to other traffic only if it should have drained in view of the packets sent
//     meanwhile, because on a path of 60 kbit/s audio alone may keep it filled.
//   - A probe is long enough to cause a queue of 50 ms if the path carries no more than the estimate. It has several packets,
//     and the least delayed of them determine the result. If packets arrive closer together than they were sent, something held
//     them up, and the probe proves nothing.
//   - After a successful probe the next one is as cautious, because the first may have hit the exact capacity of the path. After two
//     the path no longer counts as full.
//   - Because a client or a node may get no processor time, the pacer may send up to 50 ms of overdue packets at once, an
//     inconclusive probe is repeated up to three times, and a single gap does not count as a queue.
//   - A step up must leave 3 % of the estimate free. A smaller margin would use one more percent of the path, but cause queues of
//     80 ms.
//   - The two directions of a mobile network stall independently. So a client that is not heard at all gets video, at a falling rate, until a
//     second's worth is in flight, and audio throughout.
//   - A bursty path without a queue shows little more than the rate that is sent. So the estimate tries rates beyond that: slowly for a better
//     layer, since a failed trial delays audio, and quickly for a paused video.
//
// # Known limits
//
//   - After a bottleneck on a path with 30 ms of jitter, it takes six to nine seconds to return to full quality.
//   - If a TCP flow fills the queue, the delay of the client's media is that of TCP, including audio.
//   - A browser that gets very little processor time (a load of 40 on two cores) looks like a slow path, and its videos pause for
//     seconds.
//   - Each feedback message causes a pass over the packets of the last half second.
package bwe
