package bwe

import "time"

// Stats contains values for metrics and logs.
type Stats struct {
	RTT       time.Duration // recent minimum from Sent to Feedback; 0 if unknown
	Queue     time.Duration // recent queueing delay
	Loss      float64       // recent share of lost packets, 0 to 1
	Acked     Bitrate       // recent rate that arrived
	Estimate  Bitrate
	Remb      Bitrate // 0 without a REMB
	State     State
	Probes    uint64 // started
	Overuses  uint64 // reactions to a queue or to loss
	Malformed uint64 // feedback messages
	Reported  int64  // packets that transport-wide feedback has covered
	Lost      int64  // those of them that were lost

	// The latest time of over a second in which the client was heard but received nothing; 0 if there was none.
	StalledFrom, StalledUntil time.Duration
}

// State is what currently determines the estimate.
type State uint8

// The states.
const (
	Steady   State = iota // no congestion and no probe
	Draining              // a reduced rate drains a queue
	Probing               // a probe is in progress
	Shared                // other traffic fills the queue: the estimate follows TCP's rules
	Blind                 // packets are sent, but no feedback arrives
)

// String returns the name of the state, for logs and metrics.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return "unknown"
}

var stateNames = [...]string{"steady", "draining", "probing", "shared", "blind"}

// Stats returns the current values.
func (e *Estimator) Stats() Stats {
	s := e.stats
	s.RTT, s.Queue, s.Loss, s.Acked = e.rtt, max(e.view.queue, 0), e.view.loss, Bitrate(e.view.acked)
	s.Estimate, s.Remb = e.Estimate(), Bitrate(e.remb.rate)
	switch {
	case e.silenceFactor < 1:
		s.State = Blind
	case e.drain.on:
		s.State = Draining
	case e.share.on:
		s.State = Shared
	case e.probe.on:
		s.State = Probing
	}
	return s
}
