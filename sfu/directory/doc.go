// Package directory keeps each room consistent on all nodes that take part in it. Every node (an edge of the room) reports its own
// participants to the room's owner. The owner orders these changes and sends them to the other edges, which mirror them. The edges can restore
// all state of the owner. Media does not pass through this package.
//
//	edge A ── Report (own participants) ──▶ ┌───────┐ ── Update (all others, numbered) ──▶ edge A
//	edge B ── Report ─────────────────────▶ │ owner │ ── Update, Command ────────────────▶ edge B
//	                                        └───────┘
//	edge A ── Data, TrackData, Voices ────────────────────────────────────────────────────▶ edge B
//
// Frames travel on two feeds of the cluster, of which one is lossy. Requests to an owner keep their order with the frames (serve.go).
//
// A node has one of three roles in a room:
//
//   - Provisional: no owner is known. The room works for the participants on this node, which claims it in the ownership table. If that
//     takes longer than a second, the node also seeks the room's other nodes through its homes, and reports to them (search.go).
//   - Edge: sends the owner a snapshot of its participants and then the changes, and receives the others in the same way. After a gap in the numbers
//     of the updates it requests a new snapshot.
//   - Owner: decides on duplicate identities (the last join stays), on the seats of a room with a limit (seats.go), on the room's record, and
//     on its end, which every edge has to confirm. It saves the room's settings in the ownership table (settings.go).
//
// A write of the server API takes effect at once, and is acknowledged when the table has committed it (write.go, delete.go). New metadata also waits
// until a join at any node would get it (metadata.go).
//
// A room that is pinned to regions has its owner and its edges there (pin.go).
//
// What happens when nodes fail:
//
//	owner changes │ every edge reports to the new owner, which also asks the edges it knows; records that no edge confirms are dropped
//	              │ after Config.EdgeGrace
//	owner fails   │ edges report to each other, seek further nodes of the room, and try to become the new owner
//	no quorum     │ writes fail; if the owner has failed too, the edges moderate their own participants (standin.go)
//	edge fails    │ the owner drops its participants after Config.EdgeGrace, or at once if the node has restarted
//	client moves  │ its new node takes the record over, under a higher version; later reports of the former node are refused (move.go)
//	old epoch     │ frames are refused and counted, except data, which does not change the room's state
//	forged epoch  │ decisions count only if the ownership table names their sender for their epoch (fencing.go)
//
// # Entry points
//
// [New], [Directory.Run], [Directory.Open] → [Handle]. For the server API, on any node: [Directory.Moderate], [Directory.UpdateRoom],
// [Directory.EndRoom], [Directory.SendData], [Directory.Participants], [Directory.Create], [Directory.Figures], [Directory.Rooms]. [Deps]
// contains the package's dependencies, [Handler] receives the changes. Deps.Observe receives an [Event] for all that happens in the rooms that this
// node owns; [Directory.IsOpen] and [Directory.Attendance] reveal the ends that a crash has swallowed.
//
// # Goroutines
//
//   - room.run, one per room: owns the room's state, except for the fields that callers share under its mutex. Ends with the room.
//   - adoptOrphans, one: takes over empty rooms whose owner has failed.
//   - one per call to the ownership table, and per search.
//
// Directory.Run waits for all of these. Frames and requests of peers are read in goroutines of the cluster.
//
// # Units and limits
//
// A frame has at most 4 MiB, a record 1.5 MiB, a batch of records about 256 KiB, a data message 1 MiB; names, metadata
// and sources have the limits of package mesh. A room remembers the profiles of 256 participants who left, at most
// 16 MiB, for six hours. Config limits rooms, participants and the frames waiting for a peer. If a peer reads too
// slowly, its queue is dropped and replaced by snapshots, which may have any size (snapshot.go). When a queue is full,
// it drops the oldest lossy data; a room that exceeds its share loses its newest reliable data, and the peer is told
// (gap.go). Frames wait up to 30 seconds for a peer that is gone. A join, a change and a departure cost the same in a
// room of any size (BenchmarkAudience).
//
// # References
//
// Wire format: proto/meridian/directory/v1. Fencing tokens: M. Kleppmann, "How to do distributed locking" (2016).
package directory
