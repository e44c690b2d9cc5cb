// Package certificate keeps the TLS certificate for clients up to date: from files that an operator renews, or from a certificate authority
// by ACME. The certificates for connections between nodes belong to internal/meshnet.
//
//	files ──every 10 s──┐
//	                    ├─▶ Manager.current ─▶ TLS of the HTTP server
//	authority ──order───┘
//	    │  connects to any node that the name resolves to:
//	    ├─ http-01      GET /.well-known/acme-challenge/…  ─┐
//	    ├─ tls-alpn-01  a handshake with ALPN acme-tls/1   ─┼─▶ Challenges ◀─ service "challenge" ─ every other node
//	    └─ dns-01       TXT _acme-challenge.…  (nameserver)─┘
//
// A node has one certificate with all its names, and a private key that never leaves the node. One of the names should be the node's own,
// because authorities issue only a few certificates a week for the same set of names. If several nodes share a name, the authority may
// connect to any of them, so all of them get each challenge before the authority is asked to check it.
//
// After [Manager.Share], nodes have one certificate together. One that lacks it, or finds it due, asks the others for a newer one. Only if there is
// none does one of them order: a fixed node before an ephemeral one, then the one with the fewest failures, then the first by name.
//
// # Entry points
//
// [SharedChallenges] answers the challenges of authorities, for this node and for others; every node needs it. [New] creates a [Manager]:
// [Manager.Run] renews the certificate, [Manager.TLSConfig] serves it, [Manager.Problem] returns the reason if there is none. [Redirect] is
// the handler for port 80.
//
// # Goroutines
//
// Manager.Run is called in one. Challenges.Present starts one for each other node, which ends with the node's receipt or after 5 s.
//
// # Units and limits
//
// Files are read every 10 s. A certificate is renewed at the time its authority suggests (RFC 9773), else after two thirds of its lifetime.
// Failed orders are repeated after 1, 4, 16 and then every 60 minutes, plus a random part, because authorities allow five failures an hour.
// If the authority asks for a longer wait, the node keeps to that, for at most a day.
// An order takes at most 5 minutes. At most 1024 challenges are kept, each for at most 10 minutes.
//
// # References
//
// RFC 8555 (ACME), 8737 (TLS-ALPN-01), 9773 (renewal information).
package certificate
