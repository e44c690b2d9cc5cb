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
// A call counts after five seconds or at its end, again when its address or node changes, and again every ten minutes.
// A node at 80 % CPU counts none. Only the media address counts, because a client can forge a forwarding header; a
// relay that it hides is its own network. Each percent of loss counts as 10 ms.
//
// If three calls were 20 ms slower than a candidate's distance explains, a quarter of the network's clients try it,
// until one call shows that it is no better. A candidate that lost is tried by one client in fifty, about once an
// hour. A provider's figures cover about 500 km, and count once three of its networks have had a call.
//
// A call is moved by its minimum RTT over 15 to 30 s, so that a queue moves nobody. The client resumes at the URL that
// it knows, whose node proxies its signalling to the new edge from then on.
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
