package rtpstream

import "github.com/meridian-sfu/meridian/internal/media/prefetch"

// This file tells which memory a packet touches on its way through a stream, so that it can be loaded ahead (package prefetch).

// SinkMemory is the memory that a sink's WritePacket touches.
type SinkMemory [3]prefetch.Region

// Prefetchable is a Sink whose memory is loaded before it gets a packet.
type Prefetchable interface {
	// WorkingSet is called once, when the sink is attached to a stream.
	WorkingSet() SinkMemory
}

// How many elements ahead a loop loads.
const (
	sinksAhead   = 6
	releaseAhead = 8
)

// AppendWorkingSet appends the memory that each packet of the stream touches. Only the goroutine that calls Write may call it.
func (s *Stream) AppendWorkingSet(l prefetch.List) prefetch.List {
	if s.source.Info.Audio {
		l = append(l, prefetch.Between(&s.Encoding, &s.gop), prefetch.Between(&s.mute, &s.stats))
	} else {
		l = append(l, prefetch.Between(&s.Encoding, &s.stats))
	}
	l = append(l, prefetch.Between(&s.source.Info, &s.source.ear), prefetch.Of(s.cache), prefetch.Of(s.source.ear.onLoud.Load()))
	if sinks := s.fanout.sinks.Load(); sinks != nil {
		first := (*sinks)[:min(len(*sinks), sinksAhead)]
		l = append(l, prefetch.Of(sinks), prefetch.Slice(first))
		for i := range first {
			l = append(l, first[i].memory[:]...)
		}
	}
	return l
}

// Prefetch loads the memory that the next packet touches besides the working set: the places in which it is kept, and the packets that
// it displaces. Only the goroutine that calls Write may call it.
func (s *Stream) Prefetch() {
	prefetch.List(s.cache.upcoming[:]).Fetch()
	s.gop.upcoming.Fetch()
}

// noteUpcomingLocked records what Put will touch for the packet after p.
func (c *Cache) noteUpcomingLocked(p *Packet) {
	c.upcoming = [...]prefetch.Region{
		prefetch.Of(c.slot(p.ExtSeq + 1)),
		prefetch.Of(c.slot(c.nextToExpire + 2)),
		prefetch.Of(*c.slot(c.nextToExpire)),
		prefetch.Of(*c.slot(c.nextToExpire + 1)),
	}
}

// WorkingSet returns the memory of the elements while the queue is short.
func (q *Queue[T]) WorkingSet() prefetch.Region {
	return prefetch.Slice(q.ring.small[:min(len(q.ring.small), ringBegins/2)])
}

// WorkingSet returns the memory that a packet in order touches.
func (r *Rewriter) WorkingSet() prefetch.Region { return prefetch.Between(&r.cfg, &r.currentRuns) }
