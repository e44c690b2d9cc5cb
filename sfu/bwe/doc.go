// Package bwe estimates the bandwidth to one client, and divides it over the sources that the client wants. It is pure: callers
// provide the time, and there are no goroutines, clocks or sockets.
//
//	packets ─Sent▶ history ◀─Feedback, REMB─ client          claims: steps and rates of each source ─┐
//	                  │ view: queue, rate that leaves it, loss                                       ▼
//	                  └▶ control, share, lossTrial, probe ▶ Estimate ────────────────────────────▶ Divide ▶ a step for each
//	                                    │      └▶ Pace ▶ pacer                                       │
//	                                    └▶ Probe ▶ padding            Wish ◀─────────────────────────┘
//
// # How it works
//
//   - Queue: the queueing delay is the one-way delay minus its minimum of the last ten to twenty seconds. The rate at which packets
//     leave a growing queue is what the path carries. It becomes the estimate, and the pacer slows down until the queue has drained.
//   - Foreign queue: a queue that does not drain does not consist of our packets. A constant delay means a longer path. Otherwise
//     other traffic fills the queue, and the estimate follows the rules of TCP until that has ended.
//   - Loss: less than 10 % is ignored. Higher loss causes a trial at a lower rate, which shows whether the rate was the cause.
//   - Increase: the estimate rises only to rates that have arrived. These come from probes while the client wants more, or from media
//     while no congestion was seen. It does not fall while less is sent.
//   - Pause: probes are also sent without media, before the first video and after the last one was paused.
//   - Scheduling: when the node or the client gets no processor time, packets arrive late and then all at once, while a queue drains
//     evenly. That does not lower the estimate. A probe that was possibly affected proves nothing and is repeated.
//   - Bursts: a path that delivers nothing for 200 ms and then much at once, as mobile networks do, has rules of its own (bursty.go).
//   - Window: when the queue is long or feedback stops, video stops, and later audio too (window.go).
//
// # Entry points
//
//   - Estimator: one per client. Estimate is the input of Divide, Pace and Window of the pacer, Probe of the padding.
//   - Divide: audio first, then by priority; every video gets its lowest quality before any gets a higher one.
//
// # Goroutines
//
// None. An Estimator has no lock.
//
// # Units and limits
//
// Rates in the API are bits per second of UDP payload. Internal rates include the 28 bytes of IPv4 and UDP headers. Packets are
// remembered for two seconds, 16,384 at most, at 24 bytes each. The estimate remains between Config.Floor and Config.Ceiling
// whatever the client reports. Only the history allocates, while it grows.
//
// # References
//
//   - draft-holmer-rmcat-transport-wide-cc-extensions-01: transport-wide feedback
//   - draft-alvestrand-rmcat-remb-03: REMB
//   - draft-ietf-rmcat-gcc-02: delay before loss, a share of the acknowledged rate after an overuse
//   - RFC 8298 (SCReAM), RFC 8698 (NADA): queueing delay as one-way delay minus its minimum
//   - Cardwell et al., "BBR: Congestion-Based Congestion Control", ACM Queue 14-5 (2016): delivery rate of a full bottleneck,
//     windowed minima
//   - RFC 5681: congestion control of TCP
package bwe
