package rtpstream

import (
	"slices"
	"time"
)

// Limits for continuing a stream that arrives over another route, or again after an interruption.
const (
	resumeWithin = 2 * time.Second // since the latest packet
	resumeSearch = 64              // one of this many packets must be cached to be sure that nothing older is missing
)

// Whole returns the RTP sequence number up to which the stream is complete, apart from packets left out on purpose. Later packets
// of the last seconds may be missing. It returns false if no packet arrived recently.
func (s *Stream) Whole(now time.Duration) (number uint16, ok bool) {
	highest, at, ok := s.latest()
	if !ok || now-at > resumeWithin {
		return 0, false
	}
	complete, lowest := highest, highest+1 // all packets from lowest to the newest were seen
	for back := uint64(0); back < videoCachePackets && back <= highest; back++ {
		p := s.cache.Get(highest - back)
		if p == nil {
			continue
		}
		extSeq, withheld, late := p.ExtSeq, uint64(p.Withheld), now-p.Arrival > resumeWithin
		p.Release()
		if late {
			break
		}
		if extSeq+1 < lowest {
			complete = extSeq
		}
		lowest = min(lowest, extSeq-withheld)
	}
	return uint16(complete), true
}

// Since appends to out the cached packets that follow the one with the given RTP sequence number, each retained for the caller.
// Packets still missing there may arrive later. It returns false, and appends nothing, if the number is too old or the packets
// exceed maxBytes.
func (s *Stream) Since(number uint16, maxBytes int, out []*Packet) (_ []*Packet, ok bool) {
	highest, _, ok := s.latest()
	back := uint64(uint16(highest) - number)
	switch {
	case !ok:
		return out, false
	case 1<<16-back < videoCachePackets: // the other route was ahead
		return out, true
	case back >= videoCachePackets-resumeSearch || back > highest:
		return out, false
	}
	from, reaches, n := highest-back, false, len(out)
	for i := uint64(0); i < resumeSearch && i <= from && !reaches; i++ {
		if p := s.cache.Get(from - i); p != nil {
			p.Release()
			reaches = true
		}
	}
	for extSeq := from + 1; extSeq <= highest && reaches; extSeq++ {
		if p := s.cache.Get(extSeq); p != nil {
			out = append(out, p)
			maxBytes -= p.size
			reaches = maxBytes >= 0
		}
	}
	if !reaches {
		for _, p := range out[n:] {
			p.Release()
		}
		return out[:n], false
	}
	return out, true
}

// Recent returns the newest cached packets that arrived at or after a time, oldest first and without gaps. Each is retained for the caller.
func (s *Stream) Recent(arrival time.Duration) (out []*Packet) {
	newest, _, _ := s.latest()
	for p := s.cache.Get(newest); p != nil; p = s.cache.Get(p.ExtSeq - 1) {
		if p.Arrival < arrival {
			p.Release()
			break
		}
		out = append(out, p)
	}
	slices.Reverse(out)
	return out
}

// latest returns the highest sequence number and the arrival time of the latest packet.
func (s *Stream) latest() (extSeq uint64, at time.Duration, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats.highest, s.stats.LastPacket, s.stats.Packets > 0
}
