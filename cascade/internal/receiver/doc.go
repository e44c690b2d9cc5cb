// Package receiver is the receiving half of a link between two nodes.
//
//	lanes ─▶ Take ─▶ losses ─▶ parity ─▶ order of packets ─▶ Flow
//	                   └─────────┴──▶ ToRequest: packets to request from the peer
//
// # Entry points
//
//   - Receiver: detects and repairs losses, restores the order of packets, and writes them to their flows.
//   - Flow: takes the packets of one source.
//
// # Goroutines
//
// A link calls Receiver.Run, which delivers the packets of lanes with QUIC datagrams and those that were held. Packets
// of direct lanes are delivered on the goroutine that reads them. While that takes much of a processor, one writer for
// each processor writes them to their flows (writers.go). Writers end when the load falls, or with Receiver.Close.
//
// # Units and limits
//
// Times are monotonic durations of the caller. A packet waits for earlier ones 15 ms at most (audio 5 ms), and no
// packet waits for a repair. What a peer can make a receiver compute is limited (work_test.go).
package receiver
