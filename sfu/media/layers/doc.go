// Package layers decides which encoding of a source a client gets, and which layers of it.
//
//	what the client wants ───────┐
//	what the publisher can send ─┼─▶ Choice ─▶ the encoding to send now, and the steps in which the source can be sent
//	limit by the bandwidth ──────┘
//
// # Entry points
//
//   - Choice: one source for one client.
//   - MeasureRates and Choice.Steps: the qualities of a source, with their rates, for a division of the bandwidth (package bwe).
//   - Published: the encodings that a publisher can send now.
//   - Ranking: the order of encodings whose sizes their publisher has not announced.
//
// # Goroutines
//
// None. There is no lock and no clock: callers say what time it is.
package layers
