// Package turn relays the media of clients whose network allows nothing but web traffic. It is a TURN server on the port of the HTTP
// server, and optionally on a UDP port.
//
//	                     ┌ HTTP ─▶ the HTTP server
//	client ═TCP, TLS═▶ Listener ─ STUN ─▶ Server ─▶ Deps.Relay: the node's own media port, inside this process
//	client ═UDP═════════════════════════▶
//
// # Entry points
//
//   - Listen tells HTTP and TURN apart by the first byte of a connection: STUN messages begin with 0 or 1 (RFC 8489 §5).
//   - Server.Servers admits a participant and returns the addresses and credentials that its client needs. Server.Revoke ends both.
//
// A relayed client reaches the media port of this node and nothing else: there is no socket for anything else. Other destinations
// are refused, counted by kind and logged.
//
// # Credentials
//
// The user name is when it expires, the participant's ID and an API key; the password its HMAC (draft-uberti-behave-turn-rest-00). So
// no node has to remember any. They work only while the participant is on this node.
//
// # Goroutines
//
//   - Listener: one for each new connection, until its protocol is known; at most firstBytesTimeout.
//   - Server: one for each connection and one for each allocation, which end with them, and one that reads UDP.
//
// # Limits
//
//   - maxAllocations for each participant, and Config.Bitrate for each direction.
//   - A connection without an allocation is closed after idleTimeout. There are at most maxIdle of them.
//
// # References
//
// RFC 8656 (TURN), RFC 7443 (its ALPN).
package turn
