package rtpstream

import "time"

// paddingOnly is the encoding of a mapping for padding packets. Such a mapping starts at packet 0, ts is the timestamp of the
// packets, and pid is their size in bytes.
const paddingOnly = 0xff

// Pad assigns the next outgoing sequence number to a packet that consists of padding only (RFC 3550 §5.1), with the timestamp of
// the newest picture. Later packets move up by one. A receiver may treat padding as part of an unfinished picture, so it is only
// possible right after packet after, which must have ended a picture with nothing missing before it, or while nothing is sent.
// Otherwise, and before the first packet, Pad returns false.
func (r *Rewriter) Pad(after uint64, bytes uint8) (w Rewritten, ok bool) {
	if !r.CanPad(after) {
		return w, false
	}
	next, live := r.last.extSeq+1, run{}
	if r.current != NoEncoding {
		live = run{from: r.highestIn + 1, m: r.head.m}
		live.m.seq++
		if r.head.begins() == next { // the run is empty: extend the padding right before it
			r.pop()
		}
	}
	padding := mapping{seq: next, ts: r.last.ts, pid: uint16(bytes), encoding: paddingOnly}
	if m := r.head.m; m.encoding != paddingOnly || m.ts != padding.ts || m.pid != padding.pid {
		r.push(run{m: padding})
	}
	if r.current != NoEncoding {
		r.push(live)
	}
	r.last.extSeq = next
	return Rewritten{ExtSeq: next, Timestamp: r.last.ts}, true
}

// CanPad reports whether Pad would succeed.
func (r *Rewriter) CanPad(after uint64) bool {
	if !r.started || r.current == NoEncoding {
		return r.started
	}
	return r.last.extSeq == after && r.highestIn+r.head.m.seq == after
}

// PadAgain returns what was sent under a sequence number if that was padding. A receiver that lost padding requests it like any
// other packet.
func (r *Rewriter) PadAgain(sequenceNumber uint16) (w Rewritten, bytes uint8, ok bool) {
	m, out, ok := r.place(sequenceNumber)
	if !ok || m.encoding != paddingOnly {
		return w, 0, false
	}
	return Rewritten{ExtSeq: out, Timestamp: m.ts}, uint8(m.pid), true
}

// Announce assigns the next outgoing sequence number to a packet of padding before any media. It returns false once media was sent.
// The packet is not kept for PadAgain: a receiver that lost it gets the next one.
func (r *Rewriter) Announce(now time.Duration) (w Rewritten, ok bool) {
	if r.started {
		return w, false
	}
	r.last.extSeq, r.last.ts, r.last.arrival = r.nextNumber(), r.startTimestamp(now), now
	return Rewritten{ExtSeq: r.last.extSeq, Timestamp: r.last.ts}, true
}

// Newest returns the extended sequence number of the newest packet sent, or 0.
func (r *Rewriter) Newest() uint64 { return r.last.extSeq }

// nextNumber returns the sequence number after the newest packet sent.
func (r *Rewriter) nextNumber() uint64 {
	if r.last.extSeq == 0 {
		return uint64(r.cfg.FirstSequenceNumber) + 1<<16 // one cycle up: 0 marks empty entries
	}
	return r.last.extSeq + 1
}

// startTimestamp returns the timestamp of a packet that leaves before any media, or as its first.
func (r *Rewriter) startTimestamp(now time.Duration) uint32 {
	if r.last.extSeq == 0 {
		return r.cfg.FirstTimestamp
	}
	return r.last.ts + max(1, r.units(now-r.last.arrival))
}
