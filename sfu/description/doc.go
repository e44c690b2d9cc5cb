// Package description reads the session descriptions of clients, and adapts those of the node (SDP, RFC 8866).
//
//	client ─ offer, answer ─▶ Parse: bounds, one stream for each m-line, useful formats ─▶ Pion ─▶ Outgoing.Apply ─▶ client
//	                                                                                         └─▶ ReadAnswer: what was agreed
//
// # Entry points
//
//   - Parse: validates a client's description as far as Pion relies on it.
//   - Enabled: the codecs that an operator allows.
//   - ChooseCodec and ChooseRED: the format that a client sends.
//   - Outgoing: the changes to a description of the node before it is sent.
//   - ReadAnswer: what an answer of the node says about the client's streams.
//
// # Limits
//
// 512 kB, and 512 m-lines with 128 formats and 1024 attributes each.
//
// # References
//
//   - RFC 8829 (JSEP), RFC 5576 (SSRCs), RFC 8851 and 8853 (RIDs, simulcast), RFC 8830 (msid), RFC 2198 (redundant audio)
package description
