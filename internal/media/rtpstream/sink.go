package rtpstream

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// Sink consumes RTP packets: a sender to a subscriber, or a flow to another node.
type Sink interface {
	// WritePacket is called on the producer's goroutine and must not block. The packet is borrowed: Retain it to keep it, and never
	// modify it. A sink subscribed to several streams is called concurrently, once per stream.
	WritePacket(p *Packet)
}

// Feedback flows from the consumers of a source to its producer. Both methods are called concurrently from any goroutine and must
// not block.
type Feedback interface {
	// RequestKeyframe asks for a keyframe of one encoding. The producer merges and throttles requests.
	RequestKeyframe(encoding uint8, why KeyframeReason)
	// DemandChanged notifies the producer that Source.Demand has changed. The producer reads the value itself, so that concurrent
	// changes cannot arrive in the wrong order.
	DemandChanged()
}

// Fanout copies packets to its sinks. Writing loads one atomic pointer to an immutable slice: no lock, no allocation. The zero
// value is ready to use.
type Fanout struct {
	mu    sync.Mutex // serializes changes
	sinks atomic.Pointer[[]attachedSink]
}

// attachedSink is a sink of a Fanout.
type attachedSink struct {
	Sink
	memory SinkMemory // empty unless the sink is Prefetchable
}

// WritePacket passes p to every sink.
func (f *Fanout) WritePacket(p *Packet) {
	if s := f.sinks.Load(); s != nil {
		sinks := *s
		for i := range sinks {
			if next := i + sinksAhead; next < len(sinks) {
				prefetch.List(sinks[next].memory[:]).Fetch()
			}
			sinks[i].WritePacket(p)
		}
	}
}

// Add attaches a sink, unless it is attached already.
func (f *Fanout) Add(s Sink) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var old []attachedSink
	if p := f.sinks.Load(); p != nil {
		old = *p
	}
	if slices.ContainsFunc(old, func(o attachedSink) bool { return o.Sink == s }) {
		return
	}
	added := attachedSink{Sink: s}
	if p, ok := s.(Prefetchable); ok {
		added.memory = p.WorkingSet()
	}
	fresh := append(slices.Clip(old), added) // Clip: the old slice may be in use by WritePacket
	f.sinks.Store(&fresh)
}

// Remove detaches a sink. A concurrent WritePacket may still reach it once.
func (f *Fanout) Remove(s Sink) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.sinks.Load()
	if p == nil {
		return
	}
	fresh := make([]attachedSink, 0, len(*p))
	for _, o := range *p {
		if o.Sink != s {
			fresh = append(fresh, o)
		}
	}
	f.sinks.Store(&fresh)
}

// Len returns the number of sinks.
func (f *Fanout) Len() int {
	if p := f.sinks.Load(); p != nil {
		return len(*p)
	}
	return 0
}
