// Package loss finds the packets that are missing in a publisher's streams, and decides when to send NACKs for them.
//
// # Entry points
//
//   - List: the missing packets of a stream.
//   - Timing: when the next packet of a stream is due, so that a client that loses packets is asked for overdue ones early.
//   - Gaps: whether a client keeps losing packets.
//
// # Goroutines
//
// None. There is no lock and no clock: callers say what time it is.
package loss
