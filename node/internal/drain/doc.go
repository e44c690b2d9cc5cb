// Package drain moves clients to other nodes: all of them before a shutdown or when an operator asks, and single
// ones to a much nearer edge.
//
//	Drainer.Start       stops accepting clients: other nodes rank this one last, and its readiness check fails
//	Drainer.moveGroup   asks a few clients per second, of different rooms, to move to other nodes
//	Drainer.handOver    transfers the ownership of rooms to nodes with participants in them
//	Drainer.BeforeStop  waits for that, and passes on the node's Raft seat and leadership
//	Handoff             forwards the signalling of clients that still connect to this node
//
// A client that was asked to move stays in the room until another node takes it over (localroom.Session.Move,
// Registry.TakeOver), so the other participants do not notice. One client of each room moves at a time, at most five
// per second, and more only if the deadline requires it.
//
// Clients that connect to a draining node are forwarded over the mesh, because most SDKs know a single URL and ignore
// the regions in the leave message, and DNS changes take time to reach clients.
//
// # Goroutines
//
//   - Drainer.Run: while the node drains, moves clients and rooms once a second.
//   - Mover.Run: asks clients to move to edges that are much nearer to them, at most two per second.
//   - Handoff.Run: an HTTP server for clients whose signalling another node forwards to this one.
package drain
