// Package nearest decides what counts when the edges are ranked for a client: the operator's rules, the map, and the round trips that the mesh has
// measured to the client's network. Package geo does the ranking.
//
//	calls ──Sample──▶ Chooser.Learn ──▶ Table ◀──▶ other nodes, a file       figure.go, table.go, replicator.go
//	                                      │
//	address ──▶ rules, database ──▶ Chooser.Plan ──▶ geo.Rank                rules.go, choose.go, explain.go
//	a running call ──▶ Chooser.Better ──▶ a move                             move.go
//
// # What is learned
//
// A network is a /24 of IPv4 or a /48 of IPv6. It has a figure for each of its candidates, the three regions that are nearest on the map. So whatever its
// clients do, they can move it only among those. A network without figures of its own uses those of its provider in its part of the world, where the
// provider is the AS or else the /32 of IPv6. Each /24 or /40 adds to those only once.
//
// The map's first choice stays until another candidate has been better in three calls, by more than the spread of both. A network whose people are far
// apart, such as a carrier's NAT, has a wide spread. Where a network's best figure is much worse than a candidate's distance explains, some of its
// clients try that candidate. Three calls in a row that are far from a figure replace it. If they are slower, the network tries its other candidates again.
//
// # Goroutines
//
// [Replicator.Run]: one. Everything else runs in its caller's, and is safe for concurrent use.
//
// # Units and limits
//
// A table has 1.1 million networks in about 150 MB, of which one /32 of IPv6 gets 1024. It grows as it is filled. A full one forgets networks with few
// calls first. Calls count half after a week, and a figure is forgotten 30 days after its last call. A node passes on 8192 figures a second.
package nearest
