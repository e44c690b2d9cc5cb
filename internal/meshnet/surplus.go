package meshnet

import "slices"

// A peer that has been silent gets a new connection, while the streams on its former ones go on, some of them for hours.
const (
	idlePerPeer  = 4  // connections without a stream: two of a simultaneous dial, two of a restart
	connsPerPeer = 16 // all connections
)

// Surplus returns the connection to close after one was appended to those of a peer, or nil. That is the oldest idle one if too many are idle, and
// otherwise the oldest if there are too many in all.
func Surplus[C any](conns []*C, busy func(*C) bool) *C {
	idle := slices.DeleteFunc(slices.Clone(conns), busy)
	switch {
	case len(idle) > idlePerPeer:
		return idle[0]
	case len(conns) > connsPerPeer:
		return conns[0]
	}
	return nil
}
