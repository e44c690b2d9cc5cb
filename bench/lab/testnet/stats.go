package testnet

import "sync/atomic"

// Stats counts packets by result.
type Stats struct {
	Passed      uint64 // delivered, or passed to the wrapped connection
	Lost        uint64 // by Link.Loss
	Blocked     uint64 // by Block or Partition
	Overflow    uint64 // by Link.Rate, MaxInFlight or InboxPackets
	Unreachable uint64 // no listener (Switch), or rejected by the socket (DelayConn)
}

// Sent returns the number of packets with a known result.
func (s Stats) Sent() uint64 { return s.Passed + s.Lost + s.Blocked + s.Overflow + s.Unreachable }

// Add returns the sums of s and o.
func (s Stats) Add(o Stats) Stats {
	return Stats{
		Passed: s.Passed + o.Passed, Lost: s.Lost + o.Lost, Blocked: s.Blocked + o.Blocked,
		Overflow: s.Overflow + o.Overflow, Unreachable: s.Unreachable + o.Unreachable,
	}
}

// path is the state and the counters of one direction.
type path struct {
	shaper  *Shaper // guarded by the owner's lock
	pending atomic.Int64
	bytes   uint64 // that a Switch was given; guarded by its lock
	counters
}

type counters struct{ passed, lost, blocked, overflow, unreachable atomic.Uint64 }

func (c *counters) stats() Stats {
	return Stats{
		Passed: c.passed.Load(), Lost: c.lost.Load(), Blocked: c.blocked.Load(),
		Overflow: c.overflow.Load(), Unreachable: c.unreachable.Load(),
	}
}

func (c *counters) refuse(v Verdict) {
	if v == Lost {
		c.lost.Add(1)
	} else {
		c.overflow.Add(1)
	}
}
