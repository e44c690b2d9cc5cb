// Package ingress brings encoders, cameras and URLs into rooms, under LiveKit's Ingress API.
//
//	Create, Update, Delete ─▶ the key-value store, encrypted ─▶ every node
//	                                        │ stream key, URL
//	encoder ─▶ input ─▶ Open ─▶ Session ─▶ participant.Rooms ─▶ pipeline ─▶ tracks
//	                                        │
//	List ◀─ state: a cluster record that every node has in memory ─▶ webhooks
//
// # What an ingress is, and what it does
//
// What it is lasts, and is decided by Raft (store.go, entry.go). So a stream key works at any node without a
// request to another, and a node that
// has not caught up takes none. What it does is a state, which the node of its latest session writes (state.go). States are lost when all nodes stop.
// A successor ends the session of a node that has failed; if that node was only cut off, it takes its state back.
//
// A new connection takes the state over with a higher epoch, which ends the former session on any node. admit.go says when it may not. A URL is
// pulled by the node that was asked for it. When no live node has it, the nodes take turns to claim it (pull.go). Its end is stored, so that
// it is never pulled again, and later removed.
//
// # Entry points
//
// [New], [Service.Run]; [Service.Create], [Service.Update], [Service.List], [Service.Delete]; [Service.Check], [Service.Open] and
// [NewReceiver] for WHIP, whose ports are not this package's.
//
// # Goroutines
//
// Run reviews the sessions and the pulls every second, and at each change of an ingress or a project. It has one goroutine that follows Raft, one
// that stores the ends of pulls, one for each port, and one for each pull. A session that publishes has one that watches it, beside those of
// packages input and pipeline. A Receiver has two, until its session ends. Other nodes are answered in goroutines of the cluster.
//
// # Units and limits
//
// A mesh has 6 MiB of ingresses; manage.go has a project's share. Two nodes that are asked at once can both
// grant its last place. A running session sends its state to all nodes every ten seconds. A node that loses its quorum keeps the keys that it has,
// also one that is deleted meanwhile. Times in a state are Unix nanoseconds.
//
// # References
//
// livekit/protocol: livekit_ingress.proto and package ingress.
package ingress
