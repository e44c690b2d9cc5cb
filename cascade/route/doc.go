// Package route chooses the node from which a source is pulled. It has no state: Snapshot.Best takes a view of the mesh and a Query, and
// returns the next hop. With the same input, all nodes make the same choice.
//
//	region of the origin      │ ocean │      region of the watcher
//	                          │       │
//	     origin ──────────────┼───────┼──▶ gateway ──▶ watcher, watcher, …
//	          └──▶ gateway of a third region ──▲
//	               (a detour, if the direct path is down or clearly worse)
//
// Each region has a gateway for each source, which rendezvous hashing selects from its nodes. The gateway pulls the source from the other
// region once, and the other nodes of its region pull it from the gateway. Detours lead over the gateways of other regions. If the source
// has subscribers in those regions, their gateways pull it already, so a detour adds few copies.
//
// Where a room has more than eight further nodes in a region, they form a tree below the gateway, or below the origin in its own region
// (tree.go). Only nodes of the room are in it, so a small room in a large region has no further hop. At most eight nodes of its region pull
// a source from one node, up to 440 nodes of a room in a region; beyond that the nodes of the second level have more children. The children
// of a node that fails go to the others of its level until it has left the room.
//
// A path has at most one detour, and five links: origin, detour, gateway, two parents, watcher. A node that is used as a detour pulls the
// source directly from the origin. A node that is used as a gateway or parent pulls it from another region, or from a node with a higher
// weight. So if nodes disagree on who is in the mesh or in the room, an additional copy may be sent, but there is no loop. If they disagree
// on who is draining, a node may ask its own child, and the cascade refuses that flow. A mesh with a node that knows no trees (Node.Flat) has
// none, and its paths have three links at most.
//
// # Entry points
//
//   - Snapshot: the nodes and links as one node knows them.
//   - Snapshot.Best: the best next hop now. Route.Update: the same over time, with hysteresis.
//   - Snapshot.Standby: the standby for the next hop. ShouldDuplicate: whether audio should use both.
//   - Snapshot.Gateway, Link.Cost: parts of the decision.
//
// # Goroutines
//
// None. There is no lock and no clock.
//
// # Units and limits
//
// A cost is a time: the round trip, plus what loss and jitter add until a frame can be shown (Link.Cost).
//
// A better path is taken if its cost is lower by 15 % and 10 ms throughout HoldDown. The direct path replaces a detour after HoldDown if it
// is no worse. HoldDown doubles with each path that recently failed while in use, up to MaxHoldDown. A path that is down is replaced at
// once, and so is a gateway when nodes join or leave. A measurement older than MaxAge counts as unknown.
//
// A decision takes one hash for each node of the own region; for a gateway, one for each node of the mesh. In a tree it sorts the room's
// nodes of the region, and takes up to eight hashes for each of them, or 48 on the third level.
//
// TestSimulation compares the chosen paths with the best possible ones, for 30 regions of 100 nodes with links that fail
// (go test -run TestSimulation -v ./cascade/route).
//
// # References
//
// D. Thaler, C. Ravishankar, "Using Name-Based Mappings to Increase Hit Rates" (1998): rendezvous hashing. D. Andersen et al.,
// "Resilient Overlay Networks", SOSP 2001: one intermediate node suffices for nearly all that detours can gain. R. Ramjee et al.,
// "Adaptive Playout Mechanisms for Packetized Audio Applications", INFOCOM 1994: playout after the mean delay and four deviations.
// RFC 3550 §6.4.1: interarrival jitter is a mean deviation.
package route
