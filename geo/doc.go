// Package geo locates clients and ranks the nodes for them: address → place → ranked edges.
//
//	netip.Addr ──Database.Lookup──▶ Place ─┐
//	                                       ├─ Rank ──▶ []RankedEdge, best first
//	gossip: []Edge{NodeInfo, RTT, Healthy} ┘
//
// # Entry points
//
// Open reads a GeoIP2, GeoLite2 or DB-IP City database, or the embedded one if no path is given. OpenFile also reloads the file
// when it changes, while File.Run runs. Lookup and Rank are safe for concurrent use and keep no state. Rank is pure. What the
// mesh has learned of a client's network, and the operator's rules, come from package geo/nearest as part of the Query.
//
// The embedded database (edge.mmdb.gz, created by `make geodb`, see mkdb) maps an address to the nearest of a few dozen large
// cities, which is sufficient for ranking. The license of its source requires showing Attribution with the results.
//
// # Goroutines
//
// File.Run: one per file, checks it every 5 s. Ends with its context.
//
// # Units and limits
//
// Degrees, kilometres along the great circle, round-trip times as time.Duration. A database file has at most 1 GiB. It is read into
// memory instead of being mapped, so replacing it cannot crash a running node.
//
// # References
//
// MaxMind DB File Format 2.0. Great circle: R. W. Sinnott, "Virtues of the Haversine", Sky & Telescope 68 (1984); mean Earth
// radius: IUGG. Speed of light in fibre (index 1.468, ITU-T G.652): about 2/3 c. Path lengths relative to great circles: A. Singla
// et al., "The Internet at the Speed of Light", HotNets 2014. Perceptible delay: ITU-T G.114. Rendezvous hashing: D. Thaler, C.
// Ravishankar (1998). Addresses without a location: RFC 1918, 4193, 6598; IPv4 in IPv6: RFC 6052.
package geo
