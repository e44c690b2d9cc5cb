package rtpstream

import "time"

// This file continues an outgoing stream when its publisher or its receiver has moved to another node. The packets then come another way, but
// mostly from the same encoder.

// Position is the newest packet of an outgoing stream.
type Position struct {
	ExtSeq    uint64 // 0 if nothing was sent
	Started   bool   // there was media, and not only padding
	Timestamp uint32
	Captured  uint32 // its timestamp before rewriting
	Offset    uint32 // see TimestampOffset
	Age       time.Duration

	Picture       uint16
	TL0, KeyIndex uint8
}

// Position returns where the outgoing stream is.
func (r *Rewriter) Position(now time.Duration) Position {
	l := &r.last
	return Position{
		ExtSeq: l.extSeq, Started: r.started, Timestamp: l.ts, Captured: l.captured, Offset: l.tsOffset, Age: now - l.arrival,
		Picture: l.pid, TL0: l.tl0, KeyIndex: l.key,
	}
}

// Resume makes r, which has sent nothing yet, continue the outgoing stream of another node.
func (r *Rewriter) Resume(p Position, now time.Duration) {
	r.last = sent{extSeq: p.ExtSeq, ts: p.Timestamp, captured: p.Captured, tsOffset: p.Offset, arrival: now - p.Age, pid: p.Picture, tl0: p.TL0, key: p.KeyIndex}
	r.started, r.moved, r.forgotten = p.Started, p.Started, p.ExtSeq+1
}

// Moved reports whether the stream has gone on from elsewhere, and nothing was sent since.
func (r *Rewriter) Moved() bool { return r.moved }

// repeats reports whether audio was sent already, when it came the former way. Timestamps a second apart are those of another encoder.
func (r *Rewriter) repeats(p *Packet) bool {
	return r.moved && r.cfg.Audio && r.last.captured-p.Timestamp < r.cfg.ClockRate
}

// within reports whether two timestamps are less than so many seconds apart.
func (r *Rewriter) within(seconds, a, b uint32) bool {
	return min(a-b, b-a) < seconds*r.cfg.ClockRate
}
