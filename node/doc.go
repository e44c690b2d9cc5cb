// Package node assembles a node of the mesh. It creates the components (signalling, rooms, media, links, gossip and so on), connects them,
// and starts and stops them in order.
//
//	clients ─ws─▶ signal ─▶ localroom ─┬─▶ sfu ─▶ cascade ─QUIC─▶ other nodes
//	                                   └─▶ directory ─▶ ownership ─▶ gossip: the members
//
// It also contains the jobs that involve several components. Each is a private type that holds its own state and the components it needs,
// never the Node: admitter admits participants (join.go), edgeSelector ranks edges (edges.go), drainer empties the node before a shutdown
// (drain.go), statusReporter describes it to operators (status.go), and so on. The fields of Node list them all.
//
// # Entry points
//
//   - Config, New, Run: a node, from its configuration to its shutdown.
//
// # Goroutines
//
//   - Run: one per component (meshnet, gossip, ownership, cascade, directory, sfu, signal, HTTP server and others), stopped in the
//     reverse order of their start.
//   - loadReporter.run: publishes this node's load by gossip.
//   - meshObserver.reportFailures: tells the rooms of nodes that fail, with one more goroutine for each that it asks other nodes about.
//   - drainer.run: while the node drains, asks a few clients per second to move to other nodes.
//   - edgeMover.run: asks clients to move to edges that are much nearer to them, at most two per second.
//   - handoff.run: an HTTP server for clients whose signalling another node forwards to this one.
//
// # References
//
// ARCHITECTURE.md.
package node
