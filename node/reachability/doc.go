// Package reachability finds out whether clients can reach this node. Firewalls, wrong DNS records and wrong addresses can only be detected from
// outside, so another node tests them.
//
//	node A ── Ask: token, addresses ──▶ node B ─┬─ GET URL/v1/knock/TOKEN ──▶ A's name, proxy, HTTP port
//	       ◀── a finding for each address ──────┼─ STUN binding, TOKEN ─────▶ A's media port, UDP
//	                                            └─ TCP handshake ───────────▶ A's media port, TCP
//
// # Entry points
//
// [NewChecker] creates a [Checker], which tests the addresses of other nodes at their request. [Checker.Ask] requests such a test from another node, and
// [Judge] explains the findings to an operator. [Checker.Awaits] and [Checker.ServeHTTP] recognise the requests of such a test. [Monitor.Run] tests
// regularly. With [Checker.Expect] and [Checker.Knock] a node tests whether an address is its own.
//
// # Goroutines
//
// Addresses of other nodes are tested in the cluster's goroutines, and in one for each address, for three seconds at most.
//
// # Units and limits
//
// For each request a node tests up to 8 media addresses of each kind; it handles 8 requests of each node at a time. A finding has one of five states
// and no content, so it reveals little about third parties whose addresses a node might send. A media port responds to a token only while its node waits
// for it, so it cannot be made to send packets to a forged address.
//
// # References
//
// STUN binding: RFC 8489 §5, §7. Wire: proto/README.md.
package reachability
