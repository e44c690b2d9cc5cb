package rtpstream

import "time"

// maxGaps is the number of gaps tracked per stream. A new gap replaces the oldest.
const maxGaps = 8

// gaps tracks the packets of a video stream that are missing but may still arrive. It is owned by the goroutine that calls
// Stream.Write.
type gaps struct {
	begun  bool
	newest uint64 // ExtSeq
	n      int
	list   [maxGaps]gap // the first n, oldest first
}

// gap is a run of packets that were missing when the next packet arrived.
type gap struct {
	from, to, next uint64 // ExtSeq
	at             time.Duration
}

// Watch records the packets missing before p and reports whether any gap is pending; Broken then tells the outcome. The producer
// calls it after Write for each packet. With lostHere set, the packets right before p were lost on the way to this node. Losses
// further upstream are repaired there.
func (s *Stream) Watch(p *Packet, lostHere bool) (pending bool) {
	g := &s.gaps
	switch {
	case p.ExtSeq == 0: // the source is muted
		return false
	case p.Keyframe && (!g.begun || p.ExtSeq > g.newest):
		g.n, g.begun, g.newest = 0, true, p.ExtSeq // ignore everything missing before p
		return false
	case !g.begun: // no subscriber shows a picture yet
		return false
	}
	if end := p.ExtSeq - uint64(p.Withheld); lostHere && g.newest+1 < end {
		if g.n == maxGaps {
			g.n = copy(g.list[:], g.list[1:])
		}
		g.list[g.n] = gap{from: max(g.newest+1, end-min(end, videoCachePackets/2)), to: end - 1, next: p.ExtSeq, at: p.Arrival}
		g.n++
	}
	g.newest = max(g.newest, p.ExtSeq)
	return g.n > 0
}

// Broken reports, once for each gap, whether subscribers' pictures are frozen by it: the missing packets are needed to decode later
// pictures, have been missing for longer than patience, and no keyframe has arrived since.
func (s *Stream) Broken(now, patience time.Duration) (broken bool) {
	g := &s.gaps
	for g.n > 0 && now-g.list[0].at > patience {
		broken = broken || s.breaksPicture(g.list[0])
		g.n = copy(g.list[:], g.list[1:g.n])
	}
	return broken && s.fanout.Len() > 0
}

// breaksPicture reports whether later pictures depend on packets still missing in the gap.
func (s *Stream) breaksPicture(x gap) bool {
	next := s.edge(x.next)
	for seq := x.to; seq >= x.from; seq-- {
		e := s.edge(seq)
		if e.arrived {
			next = e
			seq -= e.withheld
			continue
		}
		for seq > x.from && !s.edge(seq-1).arrived {
			seq--
		}
		if next.missesBase(s.edge(seq - 1)) {
			return true
		}
	}
	return false
}

// edge describes a packet next to a gap.
type edge struct {
	arrived, described bool
	base, start, end   bool // the packet belongs to the lowest layer; is the first or last of a picture
	hasTL0             bool // tl0 is valid
	tl0                uint8
	timestamp          uint64
	withheld           uint64
}

func (s *Stream) edge(extSeq uint64) edge {
	p := s.cache.Get(extSeq)
	if p == nil {
		return edge{}
	}
	defer p.Release()
	return edge{
		arrived: true, described: p.Described, base: p.Temporal == 0, start: p.FrameStart, end: p.FrameEnd, hasTL0: p.vp8.has&hasTL0 != 0,
		tl0: p.vp8.tl0, timestamp: p.ExtTimestamp, withheld: uint64(p.Withheld),
	}
}

// missesBase reports whether a packet of the lowest temporal layer may be missing between before and e.
func (e edge) missesBase(before edge) bool {
	switch {
	case !e.described || !before.described || !e.hasTL0 || !before.hasTL0:
		return true
	case e.timestamp == before.timestamp:
		return e.base
	case before.base && !before.end || e.base && !e.start:
		return true
	case e.base:
		return e.tl0 != before.tl0+1
	}
	return e.tl0 != before.tl0
}
