package sender

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/layers"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// queueSlots is how many packets of one class may wait, whatever their size.
const queueSlots = 1024

// halfParity in item.half marks a parity symbol.
const halfParity = 3

// halfPadding in item.half marks a padding frame.
const halfPadding = 4

// item is one RTP packet, or one half of it, that waits to be sent. It owns a reference to its packet.
type item struct {
	pkt            *rtpstream.Packet
	flow           *Flow
	seq            uint64 // link sequence number; 0 until the packet leaves the scheduler
	class          wire.Class
	retransmission bool
	past           bool  // kept since the latest keyframe, for a peer that starts an encoding
	withheld       uint8 // packets of the stream directly before this one that the peer does not get on purpose
	half           uint8 // 0 whole packet, 1 first half, 2 second half, 3 parity symbol, 4 padding
	size           int   // of parity and padding: bytes of the frame's body, at the start of the buffer
	avoid          *Lane // of a retransmission: the lane on which it was lost
	queued         time.Duration
	deadline       time.Duration
}

// urgent reports whether the item may pass others that wait on a lane.
func (it *item) urgent() bool { return it.class == wire.ClassAudio && !it.retransmission }

// limited reports whether the encoding of the item is no longer sent, because the link cannot carry it.
func (it *item) limited() bool {
	return !it.flow.Audio && !it.retransmission && !it.past && !it.flow.Passes(it.pkt.Stream.Encoding)
}

// Kind returns the kind of a retransmission of the item.
func (it *item) repairKind() fec.Kind {
	if it.class == wire.ClassAudio {
		return fec.AudioRetransmission
	}
	return fec.VideoRetransmission
}

// rtp returns the bytes of the packet that this item carries.
func (it *item) rtp() []byte {
	if it.half >= halfParity {
		return it.pkt.Buffer()[:it.size]
	}
	raw := it.pkt.Raw()
	switch cut := (len(raw) + 1) / 2; it.half {
	case 1:
		return raw[:cut]
	case 2:
		return raw[cut:]
	default:
		return raw
	}
}

// encodingState is the state of one encoding of a flow. It is guarded by Sender.mu.
type encodingState struct {
	withheld          layers.Withheld
	gate              rtpstream.LayerGate
	keyframe          bool   // there was a keyframe, at keyframeTimestamp
	keyframeTimestamp uint32 // of the latest keyframe: all its packets are wire.ClassBase
	dropping          bool   // a packet of the frame at dropTimestamp was dropped, so the rest is useless
	dropTimestamp     uint32
}

// stopLayer stops the spatial layer of a dropped packet and the layers above it until the next keyframe, unless there was
// one since. Subscribers that want them request a keyframe as for a new layer.
func (e *encodingState) stopLayer(p *rtpstream.Packet) {
	if e.keyframe && int32(e.keyframeTimestamp-p.Timestamp) > 0 {
		return
	}
	e.gate.Lose(p.Spatial)
}

// scheduler orders the packets that leave on a link. It has a bounded queue for each class. The most urgent class goes
// first, and each packet has a deadline. It has no lock and no clock.
type scheduler struct {
	queues   [wire.NumClasses]rtpstream.Ring[item]
	bytes    int
	maxBytes int
	shedding bool // only base layers are sent, and they may wait longer
	stats    *stats.Counters
}

func newScheduler(maxBytes int, stats *stats.Counters) scheduler {
	s := scheduler{maxBytes: maxBytes, stats: stats}
	for c := range s.queues {
		s.queues[c] = rtpstream.NewRing[item](queueSlots)
	}
	return s
}

// push takes over an item and its reference. If there is no room, it drops older packets of the same or a less urgent
// class, or else the item itself.
func (s *scheduler) push(it item) {
	if s.useless(&it) {
		s.drop(it, stats.DropFrameRest)
		return
	}
	q := it.class
	if it.retransmission {
		q = wire.ClassRetransmission
	}
	if s.queues[q].Full() {
		s.evict(q)
	}
	size := len(it.pkt.Raw())
	for s.bytes+size > s.maxBytes {
		victim := wire.NumClasses
		for c := wire.NumClasses; c > q; c-- {
			if s.queues[c-1].Len() > 0 {
				victim = c - 1
				break
			}
		}
		if victim == wire.NumClasses {
			s.drop(it, stats.DropQueueFull)
			return
		}
		s.evict(victim)
	}
	s.bytes += size
	s.queues[q].Push(it)
}

// pop returns the next packet to send of the classes from … to. It drops packets that are too late or useless.
func (s *scheduler) pop(now time.Duration, from, to wire.Class) (it item, ok bool) {
	for c := from; c <= to; c++ {
		for s.queues[c].Len() > 0 {
			it = s.take(c)
			switch {
			case it.flow.closed, s.shedding && it.limited():
				s.drop(it, stats.DropFlowClosed)
			case s.useless(&it):
				s.drop(it, stats.DropFrameRest)
			case s.late(&it, now):
				s.drop(it, stats.DropExpired)
			default:
				return it, true
			}
		}
	}
	return item{}, false
}

// expire drops the packets at the head of each queue that are too late. Deadlines in a queue are almost in order.
func (s *scheduler) expire(now time.Duration, why stats.DropReason) {
	for c := range s.queues {
		for s.queues[c].Len() > 0 && s.late(s.queues[c].Peek(), now) {
			s.drop(s.take(wire.Class(c)), why)
		}
	}
}

// late reports whether an item is too late. While only base layers are sent, these may wait longer: they are few, and
// all later packets depend on them.
func (s *scheduler) late(it *item, now time.Duration) bool {
	deadline := it.deadline
	if s.shedding && it.class == wire.ClassBase {
		deadline += shedPatience
	}
	return now > deadline
}

// clear drops everything.
func (s *scheduler) clear() {
	for c := range s.queues {
		for s.queues[c].Len() > 0 {
			s.drop(s.take(wire.Class(c)), stats.DropFlowClosed)
		}
	}
}

// waiting reports whether a packet of the classes from … to waits.
func (s *scheduler) waiting(from, to wire.Class) bool {
	for c := from; c <= to; c++ {
		if s.queues[c].Len() > 0 {
			return true
		}
	}
	return false
}

func (s *scheduler) empty() bool { return !s.waiting(0, wire.NumClasses-1) }

func (s *scheduler) take(c wire.Class) item {
	it := s.queues[c].Pop()
	s.bytes -= len(it.pkt.Raw())
	return it
}

func (s *scheduler) evict(c wire.Class) { s.drop(s.take(c), stats.DropQueueFull) }

// useless reports whether the video frame of an item has already lost a packet on this node.
func (s *scheduler) useless(it *item) bool {
	if it.class == wire.ClassAudio {
		return false
	}
	enc := it.flow.encoding(it.pkt)
	return enc.dropping && enc.dropTimestamp == it.pkt.Timestamp
}

// drop counts and releases an item. The rest of a dropped video packet's frame is dropped as well, since it cannot be
// decoded. Dropped packets have no link sequence number yet, so the peer does not request them.
func (s *scheduler) drop(it item, why stats.DropReason) {
	if it.class != wire.ClassAudio && !it.retransmission && why != stats.DropFlowClosed {
		enc := it.flow.encoding(it.pkt)
		enc.dropping, enc.dropTimestamp = true, it.pkt.Timestamp
		switch {
		case it.pkt.Temporal > 0 && it.class != wire.ClassBase: // only packets up to the next base layer frame depend on it
		case it.class == wire.ClassBase:
			it.flow.Keyframes[it.pkt.Stream.Encoding%rtpstream.MaxEncodings].Broken.Store(true)
		default:
			enc.stopLayer(it.pkt)
		}
	}
	s.stats.Drop(why)
	it.pkt.Release()
}
