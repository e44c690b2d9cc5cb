// Package upstream pulls the sources of other nodes to this one. Each source is pulled once, from the node that package route selects.
//
//	rooms ── Watch ──▶ Router ◀── Relay ── nodes that pull from this one (through package cascade)
//	                     │ members, links ─▶ route.Snapshot ─▶ route.Route
//	                     ▼
//	       cascade.RemoteSource.PullFrom, Beside
//
// # Entry points
//
//   - Router.Watch, Unwatch: pull a source for the participants on this node.
//   - Router.SetRoom: the nodes of a room, which form the trees of its sources.
//   - Router.Relay: the function for cascade.Deps.Relay.
//   - Router.Run: adapts the routes to links, members and refusals.
//
// # Goroutines
//
// Only Run. Watch and Relay decide on the first route on the goroutine of the caller.
//
// # Units and limits
//
// At most 16384 sources are pulled. A source from another region or from a parent has a standby flow; all of these together
// come from at most 16 nodes. After a node has refused a source, it gets no further request for it for 10 s. A link that is not up after 2
// s counts as down.
//
// # References
//
// See package route.
package upstream
