// Package sfu is the Selective Forwarding Middlebox of a node (RFC 7667 §3.7). It terminates the clients' peer connections,
// takes the sources they publish, and forwards to each client the sources it subscribes to. It negotiates; package media forwards.
//
//	client ─ offers, answers, candidates ─▶ Endpoint ─ Pion: ICE, DTLS, SCTP ─▶ keys, SSRCs, payload types ─▶ package media
//	client ═══════════════════════ packets ═════════════════════▶ package transport ═══ RTP and RTCP ═══════════▶ package media
//
// Pion does ICE, the DTLS handshake and data channels, and sees no RTP or RTCP, and few checks of consent. The keys come from the handshake
// (srtpkeyexporter.go).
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
//   - Data messages: 65,535 bytes. A client with a backlog of 4 MB of reliable data loses new messages until the backlog is halved.
//   - Candidates: 64 per ICE session. A client's addresses are checked at a rate of one a second after the first 256 (candidates.go).
//
// # References
//
//   - RFC 5764 (keys of SRTP), RFC 8843 (bundles), RFC 8853 (simulcast)
//   - Signalling: RFC 8829 (JSEP), RFC 8831 (data channels)
package sfu
