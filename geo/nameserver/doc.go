// Package nameserver is the mesh's own authoritative DNS server. It answers the name of a zone with the edges nearest to the
// client, for clients that know only a host name.
//
//	call.example.org             A, AAAA   the nearest edge, and others equally near or else a spare
//	us-east.call.example.org     A, AAAA   the same within one region, or several: us-east--us-west
//	us-east-1.call.example.org   A, AAAA   one node
//	call.example.org             NS, SOA   the name servers, each by its own name, in the zone or in Config.ServerDomain
//	_acme-challenge.….           TXT       challenges of a certificate authority (Deps.TXT)
//
// The client's location is that of its network if the resolver sends it (EDNS client subnet), otherwise that of the resolver.
// Draining, full and dead nodes are left out while there are others. If a region and a node have the same name, the name stands for
// the node.
//
// # Entry points
//
// [New] opens the sockets, [Server.Run] answers. Deps are called concurrently.
//
// # Goroutines
//
// Run owns two, one for UDP and one for TCP. miekg/dns runs one per question and per connection, within the limits below.
//
// # Units and limits
//
//   - Answers may be cached for Config.TTL (30 s), negative ones for 10 s. An answer has at most 3 addresses and 8 name servers.
//   - UDP answers have at most 1232 bytes, or 512 if the client does not state a size. Longer ones are truncated, and the client
//     retries over TCP.
//   - Against reflection attacks, a network (/24 or /56) gets at most 100 answers a second over UDP. Beyond that, every other
//     question gets a truncated answer, no longer than the question, and the rest none. The total over UDP is 10,000 a second.
//   - TCP: 256 connections.
//   - Other zones, transfers and updates are refused. ANY is answered according to RFC 8482.
//
// # References
//
// RFC 1034, 1035 (DNS), 2308 (negative answers), 6891 (EDNS), 7871 (client subnet), 8020 (NXDOMAIN), 8482 (ANY), 8555 §8.4
// (DNS-01), 9715 (1232 bytes). Rate limits: P. Vixie, V. Schryver, "DNS Response Rate Limiting" (2012).
package nameserver
