package sender

import (
	"context"
	"sync/atomic"
	"time"
)

const never = time.Duration(1<<63 - 1)

// Flusher flushes the packets that all links of a node have gathered on direct lanes. Usually a goroutine that writes
// or reads packets anyway does this for all links: waking another goroutine costs as much processor time as ten
// packets. The flusher's own timer is for the last packets before a pause. It is put off while packets follow. The flusher has
// no lock, because the packets of all links pass it.
//
//	packets      p  p p   p  p   p p    p            p
//	             └──GatherTime──▶│└─────────────▶
//	flushed by                   p      …        timer (MaxGatherTime)
type Flusher struct {
	dueAt   atomic.Int64           // a time.Duration: when the next round is due, or never
	relayed atomic.Bool            // some packets came from another node, which has gathered them already
	timer   *time.Timer            // run waits for it
	waiting atomic.Pointer[Sender] // senders with gathered packets, linked by Sender.nextWaiting, the latest first
}

// NewFlusher returns the flusher of a node.
func NewFlusher() *Flusher {
	f := &Flusher{timer: time.NewTimer(time.Hour)}
	f.timer.Stop()
	f.dueAt.Store(int64(never))
	return f
}

// add adds s to the next round. Each sender calls it once per round.
func (f *Flusher) add(s *Sender, now time.Duration) {
	var before *Sender
	for added := false; !added; added = f.waiting.CompareAndSwap(before, s) {
		before = f.waiting.Load()
		s.nextWaiting = before
	}
	if before == nil {
		f.dueAt.Store(int64(now + GatherTime))
		f.timer.Reset(MaxGatherTime)
	}
}

// due reports whether a round is due.
func (f *Flusher) due(now time.Duration) bool { return int64(now) >= f.dueAt.Load() }

// round flushes all waiting senders. Any goroutine may call it at any time.
func (f *Flusher) round() {
	f.dueAt.Store(int64(never)) // before the list is taken: a sender that is added afterwards sets the time again
	f.relayed.Store(false)
	for s := f.waiting.Swap(nil); s != nil; {
		next := s.nextWaiting
		s.nextWaiting = nil
		s.Flush() // from here on s may be added again
		s = next
	}
}

// Relay runs after a batch of datagrams was read. Packets that go on to other nodes have been gathered once and need
// not wait again.
func (f *Flusher) Relay(now time.Duration) {
	if f.relayed.Load() || f.due(now) {
		f.round()
	}
}

// Run makes the rounds that no other goroutine made, until ctx ends.
func (f *Flusher) Run(ctx context.Context) {
	defer f.timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.timer.C:
			f.round()
		}
	}
}
