// Package node assembles a node of the mesh. It creates the components (signalling, rooms, media, links, gossip and so on), connects them,
// and starts and stops them in order.
//
//	clients ─ws─▶ signal ─▶ localroom ─┬─▶ sfm ─▶ cascade ─QUIC─▶ other nodes
//	                                   └─▶ directory ─▶ ownership ─▶ gossip: the members
//
// It also contains the functions that involve several components: it admits participants (join.go), moves them to other nodes before a
// shutdown (drain.go), and reports the node's state to operators (status.go, warnings.go).
//
// # Entry points
//
//   - Config, New, Run: a node, from its configuration to its shutdown.
//
// # Goroutines
//
//   - Run: one per component (meshnet, gossip, ownership, cascade, directory, sfm, signal, HTTP server and others), stopped in the
//     reverse order of their start.
//   - runLoad: publishes this node's load by gossip.
//   - reportFailures: tells the rooms of nodes that fail, with one more goroutine for each that it asks other nodes about.
//   - runDrain: while the node drains, asks a few clients per second to move to other nodes.
//   - runMoves: asks clients to move to edges that are much nearer to them, at most two per second.
//   - handoff.run: an HTTP server for clients whose signalling another node forwards to this one.
//
// # References
//
// ARCHITECTURE.md.
package node
