package rtpstream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// MaxEncodings is the maximum number of simulcast encodings of a source.
const MaxEncodings = 4

// EncodingSet is a set of encodings, bit i for encoding i.
type EncodingSet uint8

// Has reports whether encoding e is in the set.
func (s EncodingSet) Has(e uint8) bool { return e < MaxEncodings && s&(1<<e) != 0 }

// With returns the set with encoding e added.
func (s EncodingSet) With(e uint8) EncodingSet { return s | 1<<e }

// Demand describes what consumers want of a source. The zero value wants nothing.
type Demand struct {
	Encodings EncodingSet
	Layers    [MaxEncodings]Layers // of the encodings in the set; zero for the others
}

// Everything returns a demand for all layers of the encodings.
func Everything(set EncodingSet) Demand { return UpTo(set, AllLayers) }

// UpTo returns a demand for the layers up to l of each encoding.
func UpTo(set EncodingSet, l Layers) (d Demand) {
	for e := range uint8(MaxEncodings) {
		if set.Has(e) {
			d = d.With(e, l)
		}
	}
	return d
}

// With adds the layers up to l of an encoding.
func (d Demand) With(encoding uint8, l Layers) Demand {
	d.Encodings = d.Encodings.With(encoding)
	d.Layers[encoding%MaxEncodings] = d.Layers[encoding%MaxEncodings].Union(l)
	return d
}

// Only removes encodings outside the set.
func (d Demand) Only(set EncodingSet) Demand {
	d.Encodings &= set
	for e := range d.Layers {
		if !d.Encodings.Has(uint8(e)) {
			d.Layers[e] = Layers{}
		}
	}
	return d
}

// Union returns a demand that includes both.
func (d Demand) Union(o Demand) Demand {
	for e, l := range o.Layers {
		d.Layers[e] = d.Layers[e].Union(l)
	}
	d.Encodings |= o.Encodings
	return d
}

// SourceInfo holds the properties of a source that never change.
type SourceInfo struct {
	ID        string // SourceID, unique in the mesh
	Audio     bool
	MIMEType  string // RFC 4855: "video/VP8", "audio/opus"
	ClockRate uint32 // Hz
	Encodings int    // 1 to MaxEncodings

	DependencyDescriptor uint8 // ID of the dependency descriptor header extension, or 0
	RED                  uint8 // payload type of redundant audio, or 0
}

// Source is one camera, microphone or screen as received by this node. It has a stream for each encoding and keeps the union of its
// consumers' demands. It is safe for concurrent use.
type Source struct {
	Info SourceInfo

	feedback Feedback
	streams  []*Stream
	ear      voiceState // audio only
	done     chan struct{}
	withheld atomic.Uint32 // EncodingSet that cannot arrive, see Available
	blocked  atomic.Uint32 // EncodingSet, see SetBlocked
	muted    atomic.Bool

	count atomic.Int32 // length of subs
	joins joins

	mu     sync.Mutex
	subs   []*Subscription // guarded by mu
	demand Demand          // guarded by mu; union over subs
	closed bool            // guarded by mu
}

// NewSource returns a source that passes its consumers' requests to feedback. The number of encodings is limited to 1 …
// MaxEncodings.
func NewSource(info SourceInfo, feedback Feedback) *Source {
	info.Encodings = min(max(info.Encodings, 1), MaxEncodings)
	s := &Source{Info: info, feedback: feedback, done: make(chan struct{})}
	for e := range info.Encodings {
		s.streams = append(s.streams, newStream(s, uint8(e)))
	}
	return s
}

// Stream returns the stream of an encoding, or nil if there is none.
func (s *Source) Stream(encoding uint8) *Stream {
	if int(encoding) >= len(s.streams) {
		return nil
	}
	return s.streams[encoding]
}

// Demand returns the union of all subscriptions' demands.
func (s *Source) Demand() Demand {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.demand
}

// Subscribers returns the number of open subscriptions, regardless of their demand.
func (s *Source) Subscribers() int {
	return int(s.count.Load())
}

// A burst of joins is burstJoins consumers within burstWindow, more than a call usually has. The source treats it as lasting for
// burstDuration after the latest join, because the consumers that joined in the burst may still wait for their first picture.
const (
	burstJoins    = 5
	burstWindow   = 2 * time.Second
	burstDuration = 6 * time.Second
)

// joins records when the latest consumers joined.
type joins struct {
	mu    sync.Mutex
	at    [burstJoins]time.Duration // guarded by mu
	next  int                       // guarded by mu
	burst atomic.Int64              // time of the latest join that was part of a burst, 0 if never
}

// Joined records that a consumer starts.
func (s *Source) Joined(now time.Duration) {
	j := &s.joins
	j.mu.Lock()
	defer j.mu.Unlock()
	j.at[j.next] = now
	j.next = (j.next + 1) % burstJoins
	if first := j.at[j.next]; first != 0 && now-first <= burstWindow {
		j.burst.Store(int64(now))
	}
}

// Rushed reports whether many consumers have just joined.
func (s *Source) Rushed(now time.Duration) bool {
	at := time.Duration(s.joins.burst.Load())
	return at != 0 && now-at < burstDuration
}

// Subscribe adds sink as a consumer. It gets no packets until SetDemand is called.
func (s *Source) Subscribe(sink Sink) *Subscription {
	sub := &Subscription{source: s, sink: sink}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.subs = append(s.subs, sub)
		s.count.Add(1)
	}
	return sub
}

// Close ends every subscription, releases cached packets and notifies every sink that is an Ender. The producer calls it when the
// source has ended. It is idempotent.
func (s *Source) Close() {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	subs := s.subs
	s.subs, s.demand, s.closed = nil, Demand{}, true
	s.count.Store(0)
	for _, sub := range subs {
		sub.attach(Demand{})
	}
	close(s.done)
	s.mu.Unlock()
	s.Forget()
	for _, sub := range subs {
		if e, ok := sub.sink.(Ender); ok {
			e.SourceEnded()
		}
	}
}

// Done returns a channel that is closed with the source.
func (s *Source) Done() <-chan struct{} { return s.done }

// Producer returns the Feedback that the source was created with.
func (s *Source) Producer() Feedback { return s.feedback }

// Ender is a sink that is notified when a source it subscribed to ends. SourceEnded is called once per subscription, on the
// goroutine that closes the source, and must not block. A sink that subscribed after the end is not notified: see Source.Done.
type Ender interface{ SourceEnded() }

// recomputeLocked updates the union of demands and reports whether it changed.
func (s *Source) recomputeLocked() bool {
	var d Demand
	for _, sub := range s.subs {
		d = d.Union(sub.want)
	}
	changed := d != s.demand
	s.demand = d
	return changed
}

// Subscription is one consumer of a source.
type Subscription struct {
	source *Source
	sink   Sink
	want   Demand // guarded by source.mu
}

// Source returns the source of the subscription.
func (sub *Subscription) Source() *Source { return sub.source }

// SetDemand sets what this consumer wants. The sink gets packets of these encodings only. The producer is notified if the union
// over all consumers changed. After Close it does nothing.
func (sub *Subscription) SetDemand(d Demand) {
	s := sub.source
	d = d.Only(1<<len(s.streams) - 1)
	s.mu.Lock()
	if d == sub.want || !slices.Contains(s.subs, sub) { // mostly the demand is unchanged
		s.mu.Unlock()
		return
	}
	sub.attach(d)
	changed := s.recomputeLocked()
	s.mu.Unlock()
	if changed {
		s.feedback.DemandChanged()
	}
}

// attach adds the sink to the wanted streams and removes it from the others. source.mu is held.
func (sub *Subscription) attach(d Demand) {
	sub.want = d
	for e, st := range sub.source.streams {
		if d.Encodings.Has(uint8(e)) {
			st.fanout.Add(sub.sink)
		} else {
			st.fanout.Remove(sub.sink)
		}
	}
}

// RequestKeyframe asks the producer for a keyframe of one encoding. A consumer that starts should try Stream.Replay first.
func (sub *Subscription) RequestKeyframe(encoding uint8, why KeyframeReason) {
	if sub.source.Stream(encoding) != nil {
		sub.source.feedback.RequestKeyframe(encoding, why)
	}
}

// Close ends the subscription. It is idempotent. A concurrent packet may still reach the sink once.
func (sub *Subscription) Close() {
	s := sub.source
	s.mu.Lock()
	i := slices.Index(s.subs, sub)
	if i < 0 {
		s.mu.Unlock()
		return
	}
	s.subs = slices.Delete(s.subs, i, i+1)
	s.count.Add(-1)
	sub.attach(Demand{})
	changed := s.recomputeLocked()
	s.mu.Unlock()
	if changed {
		s.feedback.DemandChanged()
	}
}
