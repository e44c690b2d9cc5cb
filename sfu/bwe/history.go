package bwe

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// Packets are kept until feedback on them is no longer expected: for at least historyTime, but at most historyMaxPackets.
const (
	initialHistory    = 256 // 4 kB
	historyMaxPackets = 1 << 14
	historyTime       = 2 * time.Second

	headBytes = 28 // IPv4 and UDP headers
)

// fate is what the feedback says about a packet.
type fate uint8

const (
	unknown fate = iota // no feedback yet
	lost
	received
)

// sentPacket is a packet that was sent. It is small, because a node keeps hundreds for each client and reads them at every feedback.
type sentPacket struct {
	at          time.Duration
	delayMicros int32  // see delay
	bytes       uint16 // including IP and UDP headers
	probe       uint8
	fate        fate
}

// arrived records the arrival, by the client's clock.
func (p *sentPacket) arrived(arrival time.Duration) {
	p.fate, p.delayMicros = received, int32(max(math.MinInt32, min((arrival-p.at).Microseconds(), math.MaxInt32)))
}

// delay returns the one-way delay plus an unknown constant.
func (p *sentPacket) delay() time.Duration { return time.Duration(p.delayMicros) * time.Microsecond }

// arrival returns the time of arrival, by the client's clock.
func (p *sentPacket) arrival() time.Duration { return p.at + p.delay() }

// history is a ring buffer of the latest packets, by transport-wide sequence number.
type history struct {
	ring        []sentPacket // its length is a power of two
	first, next uint64
}

// add adds packet n. If n does not follow the last packet, the history restarts. Packets are kept for the given time at least.
func (h *history) add(n uint64, p sentPacket, keep time.Duration) {
	if n != h.next {
		h.first, h.next = n, n
	}
	if size := uint64(len(h.ring)); h.next-h.first == size {
		if size == 0 || size < historyMaxPackets && p.at-h.get(h.first).at < keep {
			h.grow()
		} else {
			h.first++
		}
	}
	h.next++
	*h.get(n) = p
}

// keepTime returns how long the oldest packet is kept. During a stall it tells how long feedback has been missing, and how much is in flight.
func (e *Estimator) keepTime() time.Duration {
	if e.hasFeedback && e.newestReceived <= e.history.first {
		return maxClosed
	}
	return historyTime
}

func (h *history) grow() {
	old := *h
	h.ring = make([]sentPacket, max(initialHistory, 2*len(old.ring)))
	for n := old.first; n < old.next; n++ {
		*h.get(n) = *old.get(n)
	}
}

func (h *history) get(n uint64) *sentPacket { return &h.ring[n&uint64(len(h.ring)-1)] }

func (h *history) has(n uint64) bool { return n >= h.first && n < h.next }

// markLost marks the packets in [from, to) as lost, except those that arrived. It returns how many were not marked before.
func (h *history) markLost(from, to uint64) (marked int64) {
	for n := max(from, h.first); n < min(to, h.next); n++ {
		if p := h.get(n); p.fate == unknown {
			p.fate = lost
			marked++
		}
	}
	return marked
}

// extend returns the latest packet number whose lower 16 bits are n.
func (h *history) extend(n uint16) uint64 {
	newest := h.next - 1
	return newest - uint64(uint16(newest)-n)
}

// resetFates resets the fate of all packets.
func (h *history) resetFates() {
	for n := h.first; n < h.next; n++ {
		h.get(n).fate = unknown
	}
}

// memory returns the memory of n packets from a number on, as far as it is in one piece.
func (h *history) memory(from uint64, n int) prefetch.Region {
	if len(h.ring) == 0 {
		return prefetch.Region{}
	}
	i := int(from & uint64(len(h.ring)-1))
	return prefetch.Slice(h.ring[i:min(i+n, len(h.ring))])
}

// SendMemory returns the fields that Sent and Unproven touch outside a probe.
func (e *Estimator) SendMemory() prefetch.Region { return prefetch.Between(&e.cfg, &e.hasFeedback) }

// NextRecords returns the memory of the latest packet, which Tick reads, and of about as many next ones as a picture has.
func (e *Estimator) NextRecords() prefetch.Region { return e.history.memory(e.history.next-1, 10) }

// Unreported returns the memory that the next feedback will probably update.
func (e *Estimator) Unreported() prefetch.Region { return e.history.memory(e.newestReceived, 20) }
