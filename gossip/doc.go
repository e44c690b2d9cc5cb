// Package gossip tracks which nodes exist, where they are and how loaded they are. It uses SWIM membership (memberlist) over the
// mesh's QUIC connections. Pings also carry network coordinates.
//
//	UpdateSelf ─▶ self ─▶ NodeMeta (≤ 512 bytes) ─┐
//	                                              ▼
//	Members, Lookup, Resolve ◀─ members ◀─ memberlist ◀─▶ transport ◀─▶ meshnet (ALPN meridian-gossip/1)
//	Subscribe ◀─ events (one goroutine)           │        packets: DATAGRAMs, bounded queue per peer
//	RTT, Distance ◀─ coordinates ◀─ ping acks ────┘        streams: QUIC streams
//
// Membership does not tell whether media flows: the failure detector takes seconds. Package cluster notices failures
// sooner, and sends its reports over the connections of this package (reports.go).
//
// A node can only describe itself: metadata is rejected unless it names the memberlist name it arrived under. A connection to a
// member is rejected unless the certificate names that member, so a false address is discovered at the first probe. If a member
// falsely reports another one's departure, the latter refutes it. A member's region and load are checked as far as possible (claims.go).
//
// A member can change its address while it runs (moves.go). The others may declare it failed before they learn the new address. It then
// returns without a restart.
//
// Members are stored in Config.PeersFile, so that nodes that were all down find each other without a seed. Nodes keep trying to
// reach members that have left (reconnect.go), because such a node may return with an empty disk, know no other node, and found
// another mesh.
//
// # Entry points
//
// [New], [Gossip.Run]; [Gossip.Members], [Gossip.Lookup], [Gossip.Resolve] (for meshnet.SetResolver), [Gossip.UpdateSelf],
// [Gossip.Subscribe], [Gossip.RTT], [Gossip.Distance], [Gossip.Status], [Gossip.Observe], [Gossip.Missing], [Gossip.Report],
// [Gossip.Move], [Gossip.Seeds], [Gossip.Absent].
//
// # Goroutines
//
// Run owns:
//
//   - join, one: contacts seeds and lost members, up to 8 addresses at once. Ends with ctx.
//   - reconnect, one: contacts members that have left, up to 4 at once. Ends with ctx.
//   - follow, one: tries the new addresses that members announce, up to 16 at once. Ends with ctx.
//   - savePeers, one: writes the file of members. Ends with ctx.
//   - update, one: publishes changed metadata, and tells up to 32 ephemeral members at once of a drain. Ends with ctx.
//   - deliver, one: passes events to subscribers. Ends with ctx.
//   - conflict, one: checks for other processes with this node's ID. Ends with ctx.
//   - memberlist's own. A probe in progress ends by its timeout shortly after Run.
//   - in the transport, one sender per peer with traffic, which ends after 60 s without packets, and two readers per connection,
//     which end with it.
//
// # Units and limits
//
// Metadata: 512 bytes. Packets: 1100 bytes (a QUIC DATAGRAM); 64 are queued per peer, and the oldest is dropped. Peers: 4096. Lost
// members: 256, contacted for 24 h. Stored members: 64, for 30 days. Leaving takes at most 1 s. Metadata changes are published at
// most once a second.
//
// # References
//
// SWIM (Das et al. 2002), Lifeguard (Dadgar et al. 2018), Vivaldi (Dabek et al. 2004), RFC 9221 (DATAGRAM).
package gossip
