// Package congestion has what the rate control of links between nodes and that towards clients share: the delay of a path
// without a queue, the delay that stalls cause, and the competition with other traffic in a full queue.
//
// # Goroutines
//
// None. There is no lock and no clock: callers say what time it is.
//
// # References
//
// Cardwell et al., "BBR: Congestion-Based Congestion Control", ACM Queue 14-5 (windowed minima); RFC 5681 (TCP's
// congestion window).
package congestion
