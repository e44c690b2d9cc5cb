// Package publicaddr finds the address at which the Internet sees this node, and follows it when it changes.
//
//	STUN servers ─┐                        ┌─ a test packet sent there arrives here ─┐
//	              ├─ reports ─▶ claims ─▶ ─┤                                         ├─▶ Deps.Changed
//	other nodes ──┘   (every 5 s)          └─ most witnesses agree, twice in a row ──┘
//
// A witness is a STUN server that the operator has named, or another node. IPv4 and IPv6 are judged apart. No single witness can move the node, because
// the test packet is sent by the node itself and by nodes that have not made the claim. judge.go has the rules, and their two exceptions.
//
// # False addresses that go undetected
//
//   - Two witnesses, such as two addresses of one provider's STUN service, report the same false address.
//   - A witness forwards the packets from the address that it reports.
//   - In a mesh of two, the other node lies while no STUN server confirms the true address. Nodes that have been gone
//     for 15 s do not count.
//   - With a fixed mesh.advertise, the only witness lies from the start. There the first address is not probed, and
//     may be a private one if the STUN server is in a private network.
//
// # Entry points
//
// [New] creates a [Finder]. [Finder.First] looks for the address before the node serves, and [Finder.Run] follows it. [Finder.Addresses] and
// [Finder.Problem] tell the result.
//
// # Goroutines
//
// A round has one for each STUN server and family, one for the nodes, and one for each test. It ends after the last.
//
// # Units and limits
//
// A round waits 3 s for its witnesses, and tests at most three addresses of each family. An address that has failed its test is tested again after 5 s,
// and then ever more rarely, down to once a minute. So a lie makes the mesh send a few packets of 20 bytes to the address that it names.
//
// # References
//
// RFC 8489 §6 (STUN). Pion's package stun parses the responses.
package publicaddr
