// Package fec repairs losses on a link ahead of any request, by forward error correction: parity symbols and copies.
//
//	sending side                                           receiving side
//	PathLoss ─▶ Plan ─▶ Ladder ─┐
//	                            ▼
//	packets ───────────▶ SlidingEncoder ── symbols ──────▶ Decoder ─▶ lost packets
//	Budget: bytes for symbols, copies and retransmissions
//
// # Entry points
//
//   - PathLoss: the loss to expect, by the reports of the peer. PlanFor and NewLadder: the parity that it calls for.
//   - SlidingEncoder: symbols over a window that slides with the packets.
//   - Decoder: recovers lost packets from them, and says how long a loss is left to parity.
//   - Copier: how often a packet of audio is sent.
//   - Budget: the bytes that all repair on a link may take, retransmissions included.
//
// # Goroutines
//
// None. There is no lock and no clock: callers say what time it is.
//
// # Units and limits
//
// A symbol covers at most 192 packets. The decoder keeps 4096 packets while the peer sends parity. What a peer can make
// it compute is limited by a work.Allowance.
//
// # References
//
// RFC 6865 (Reed–Solomon codes), RFC 8681 (codes over a sliding window); Gilbert, "Capacity of a burst-noise channel",
// 1960.
package fec
