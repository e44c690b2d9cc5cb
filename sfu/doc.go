// Package sfu is the selective forwarding unit of a node (RFC 7667 §3.7). It terminates the clients' peer connections,
// takes the sources they publish, and forwards to each client the sources it subscribes to. It negotiates; package
// media forwards.
//
//	client ─ offers, answers, candidates ─▶ Endpoint ─ Pion: ICE, DTLS, SCTP ─▶ keys, SSRCs, payload types ─▶ package media
//	client ═══════════════════════ packets ═════════════════════▶ package transport ═══ RTP and RTCP ═══════════▶ package media
//
// Pion does ICE, the DTLS handshake and data channels, and sees no RTP or RTCP, and few checks of consent. The keys come from the handshake
// (srtpkeyexporter.go).
//
// # The packages below
//
//	signal · whip    how a client asks: LiveKit's WebSocket, WHIP and WHEP; limits slows joins down
//	localroom        this node's participants, each a participant.Participant, and what they subscribe to
//	room · directory the state of a room on this node, and across nodes
//	sfu              a client's peer connections; description has their SDP, handover moves them to another node
//	media · bwe      RTP and RTCP of each client, and its congestion control
//	transport · turn the ports
//
// # A packet's way
//
// Socket.receive (transport) finds the client. Uplink (media) decrypts the packet, and its Receiver writes it to the
// source's rtpstream.Stream, which passes it to every sink. A subscriber's sink is a Sender (media): Downlink paces it,
// rewrites its numbers, encrypts it, and calls Socket.Write. Another node's sink is a flow of package cascade, whose
// far end writes the same packet to a Stream there.
//
// # Entry points
//
//   - SFU: one UDP and one TCP port for all clients; creates endpoints.
//   - Endpoint: one client. Its methods enqueue commands and return; events arrive through its Handler.
//   - Handler.Published provides an rtpstream.Source, and Subscribe takes one, published on this node or on another.
//
// # Negotiation
//
// With two peer connections the client offers on the publisher connection and the node on the subscriber connection. At most one
// offer is in flight; later changes go into the next one. With a single peer connection the client always offers, and the node asks
// for an offer when it needs more m-lines (Handler.NeedSections). M-lines are never removed: the m-line of an ended subscription
// becomes inactive, and is reused once the client has seen that.
//
// A client that lost only its signalling keeps its subscriber connection as it is (icerestart.go).
//
// # Goroutines
//
//   - Endpoint loop, one per endpoint: executes commands and connection events, calls the Handler. Ends after Close and after the
//     endpoint's other goroutines, then closes Done.
//   - Those of packages media and transport. They end with Run, after the endpoints.
//   - Pion's own, which end with the peer connections. Those that read data channels call Handler.Data.
//
// # Limits
//
//   - Commands: 1024 wait for an endpoint; one more ends it.
//   - Session descriptions: 512 kB and 512 m-lines each. Parsing them takes at most a quarter of a processor in the long run.
//   - Data messages: 65,535 bytes. A reliable channel fails at a backlog of 32 MiB, or of its share of 512 MiB.
//   - Candidates: 64 per ICE session. A client's addresses are checked at a rate of one a second after the first 256 (candidates.go).
//
// # References
//
//   - RFC 5764 (keys of SRTP), RFC 8843 (bundles), RFC 8853 (simulcast)
//   - Signalling: RFC 8829 (JSEP), RFC 8831 (data channels)
package sfu
