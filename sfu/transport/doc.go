// Package transport has the UDP and the TCP port that all clients share, and the addresses at which clients are told to find them.
//
//	sockets ─ reader, in batches ─▶ whose packet? ─┬ RTP, RTCP ─▶ Receiver
//	                                               └ STUN, DTLS ─▶ Pion's ICE agent of the client
//
// # Entry points
//
//   - Config.Offer returns the addresses that clients are told: the machine's own, or those of a NAT that the operator configured.
//   - Open opens the ports, and Sockets.Read starts to read them.
//   - Conn is the transport of one peer connection. Sockets.UDPMux and TCPMux connect it with Pion's ICE agent.
//   - Destination is where a client's packets go. Socket.Write sends batches there.
//
// Media arrives at any of the machine's addresses and leaves from the same one (icesessions.go). While a client restarts ICE, its
// media continues on the old path (heldpath.go). Consent to a selected path is renewed without waking Pion for each packet (consent.go).
//
// # Goroutines
//
//   - reader, one per processor (and per address, where the system does not report the destination address of a packet): reads UDP in
//     batches and calls the Receivers. Ends when the ports are closed.
//   - Sockets.Watch, one: checks the machine's addresses every ten seconds. Ends with its context.
//
// # Limits
//
//   - 512 packets of a client wait for Pion. Over TCP, 4 MB wait to be written.
//   - Clients are offered 16 addresses, unless more are configured.
//
// # References
//
//   - RFC 7983 (demultiplexing on one port), RFC 8445 and 6544 (ICE), RFC 8489 (STUN), RFC 7675 (consent)
package transport
