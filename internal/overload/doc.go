// Package overload is a node's admission control: it starts new work only as fast as the node gets through the work that it has, and sheds the rest.
//
//	new joins, rings, requests ─▶ a queue for each project and kind ─▶ a batch ─▶ Go's run queues
//	                                  │ waited too long                   ▲            │
//	                                  ▼                                   └── probe ◀──┘
//	                             ErrOverloaded
//
// Go's scheduler has no priorities: a Raft heartbeat waits behind every request that has started. So the backlog is kept here instead. After each
// batch a probe goes the way of a packet, through the network poller and the run queues, and the next batch starts when it is back. Batches grow
// while the probe is quick, and halve when it is slow. Whatever does not ask the gate thus goes first, and its cost slows the gate down.
//
// A request holds nothing once it is admitted. One that waits for a quorum, a database or a distant node therefore delays no other.
//
// A queue absorbs a burst, but a standing queue only adds latency (CoDel). So requests wait for less once their queue has stopped running empty.
// Queues take turns, so that a storm of one project or kind does not starve the others. A short backlog is never shed: it means a slow machine,
// and shedding it would free nothing.
//
// # Entry points
//
// [New], [Gate.Run], [Gate.Admit], [Gate.Continue]; [NewPoller] for the probe; [Listen].
//
// # Goroutines
//
// Run. It sleeps until a batch is used up, so an idle node does not probe.
//
// # Units and limits
//
// At most maxWaiting requests wait in one queue. The gate sees what its probe passes through, not the disk, the network or the load of other nodes.
//
// # References
//
// RFC 8289 (CoDel), RFC 8290 (flow queueing). CockroachDB's admission control also moves the queue out of Go's scheduler.
package overload
