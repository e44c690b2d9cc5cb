package receiver

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits for holding packets. They suffice for packets that were overtaken on another lane, but not for those that
// parity or a copy recovers up to 60 ms later: packets behind these are delivered at once. A browser then requests the
// missing packet and does not count the delay as jitter. If the packets behind it waited as well, the whole picture
// would be late, and the browser's jitter buffer would grow (TestRepairIsNoJitter).
const (
	maxHeld      = 256
	maxAudioHold = 5 * time.Millisecond
)

// reorder restores the order of packets within a stream where lanes overtook each other. A packet is held only if its
// stream has a gap before it, and if a packet with a lower link sequence number has been missing for so short a time
// that it may just be late. It has no lock and no clock.
//
//	arrives      1 3 4 2 5 7 8 …
//	link gap         2 young         6 older than the window: lost, its repair comes by itself
//	released     1 · · 2 3 4 5 · · 7 8
type reorder struct {
	held []heldPacket // ascending by link sequence number
}

// heldPacket owns a reference to its packet.
type heldPacket struct {
	wire.Inbound
	seq  uint64 // extended link sequence number
	flow Flow
}

// streamOrder is the position in one encoding of a flow. It is guarded by Receiver.deliverMu.
type streamOrder struct {
	last    uint16 // RTP sequence number of the last packet written
	started bool
	seq     uint64 // its extended link sequence number
}

// flowOrder holds the positions in the encodings of a flow.
type flowOrder struct {
	flow Flow
	enc  [rtpstream.MaxEncodings]streamOrder
}

// follows reports whether nothing is missing between the last packet written and this one, or whether this one is late
// itself.
func (o *streamOrder) follows(rtpSeq uint16, withheld uint8) bool {
	return o.started && int16(rtpSeq-uint16(withheld)-o.last) <= 1
}

// written notes a packet that was written to its stream.
func (o *streamOrder) written(rtpSeq uint16, seq uint64) {
	if ahead := int16(rtpSeq - o.last); !o.started || ahead > 0 || ahead < -maxHeld { // far behind: the stream has started anew
		o.last, o.started, o.seq = rtpSeq, true, seq
	}
}

// due returns when a packet has to be written at the latest. since is when the youngest gap below it was found.
func (p *heldPacket) due(since, window time.Duration) time.Duration {
	due := min(since+window, p.At+window)
	if p.flow.IsAudio() {
		due = min(due, p.At+maxAudioHold)
	}
	return due
}

// hold takes over a packet. If there is no room, it returns the oldest one, which has to be written.
func (r *reorder) hold(p heldPacket) (oldest heldPacket, full bool) {
	if r.held == nil {
		r.held = make([]heldPacket, 0, maxHeld)
	}
	if len(r.held) == maxHeld {
		oldest, full = r.held[0], true
		r.held = slices.Delete(r.held, 0, 1)
	}
	i := len(r.held)
	for i > 0 && r.held[i-1].seq > p.seq {
		i--
	}
	r.held = slices.Insert(r.held, i, p)
	return oldest, full
}

// release removes and returns the next packet that need not wait at now. The search starts at index from, and continues
// at next.
func (r *reorder) release(t *loss.Tracker, orders []flowOrder, from int, now time.Duration) (p heldPacket, next int, ok bool) {
	window := t.HoldWindow()
	for i := from; i < len(r.held); i++ {
		h := &r.held[i]
		since, young := t.YoungGap(h.seq)
		order := &orders[h.Header.Flow].enc[h.Header.Encoding%rtpstream.MaxEncodings]
		if order.follows(h.Packet.SequenceNumber, h.Header.Withheld) || !young || now >= h.due(since, window) {
			p = *h
			r.held = slices.Delete(r.held, i, i+1)
			return p, i, true
		}
	}
	return p, 0, false
}

// due returns when the first held packet has waited long enough, or never.
func (r *reorder) due(t *loss.Tracker) time.Duration {
	first, window := never, t.HoldWindow()
	for i := range r.held {
		if since, young := t.YoungGap(r.held[i].seq); young {
			first = min(first, r.held[i].due(since, window))
		} else {
			return 0
		}
	}
	return first
}

// clear releases every packet.
func (r *reorder) clear() {
	for i := range r.held {
		r.held[i].Packet.Release()
	}
	r.held = r.held[:0]
}
