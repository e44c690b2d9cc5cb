package loss

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits of loss detection and NACKs.
const (
	startSlots       = 4096      // at first …
	maxSlots         = 32 * 1024 // … and at most: whatever the sender still keeps can be requested
	maxMissing       = 1024
	manyNacks        = 12                     // after so many NACKs for one packet …
	slowNackGap      = 100 * time.Millisecond // … there is at least this much time between them
	minReorderWindow = 5 * time.Millisecond
	maxReorderWindow = 50 * time.Millisecond
	maxEarly         = 10 * time.Millisecond // upper bound of packetState.early
	minNackGap       = 20 * time.Millisecond
	parityNackGap    = 2 * time.Millisecond // interval of repeated NACKs where parity is in use: they are late already
	parityNacks      = 6                    // … and their number
	maxStale         = 32                   // packets in Tracker.missing that have arrived, after which they are removed
	never            = time.Duration(1<<63 - 1)
)

// A packet that was sent before others but has not arrived is waited for at least MinHold and at most MaxHold.
const (
	MinHold = 2 * time.Millisecond
	MaxHold = 15 * time.Millisecond
)

// CheckEvery is how often missing packets are checked.
const CheckEvery = 5 * time.Millisecond

// Outage is the silence that counts as an outage. Parity and copies do not reach over such a gap, so packets lost in it
// are requested at once.
const Outage = 80 * time.Millisecond

type slotState uint8

const (
	slotEmpty slotState = iota
	slotMissing
	slotReceived
	slotLost // given up
)

type packetState struct {
	seq         uint64        // when it was found missing
	since       time.Duration // missing since
	requestedAt time.Duration // latest NACK
	early       time.Duration // estimate of how long before since it was sent; large where packets are few
	nacks       uint8
	state       slotState
	loss        bool // counted as lost before repair
	outage      bool // found after a silence of Outage: neither parity nor a copy will recover it
}

// Tracker detects the lost packets of a link. Lanes overtake each other, so a gap counts as a loss only after a reorder
// window. The window is learned from packets that arrived late without repair. It has no lock and no clock.
type Tracker struct {
	deadline time.Duration
	unwrap   rtpstream.Unwrapper[uint32]
	Base     uint64        // extended number of link sequence number 0, before the first packet
	Highest  uint64        // extended number of the newest packet that is known to have been sent
	slots    []packetState // index extended number mod len, a power of two
	missing  []uint64      // ascending; may contain packets that have arrived since
	lateness time.Duration // how late packets arrive without repair
	newest   time.Duration // when the highest number arrived
	Due      time.Duration // when Collect has to run again

	missed   uint64 // packets lost before repair
	bursts   uint64 // runs of consecutive lost packets
	repaired uint64
	lost     uint64 // packets that never arrived: loss after repair
}

// NewTracker returns a tracker that requests a packet until a deadline after it was found missing.
func NewTracker(deadline time.Duration) *Tracker {
	t := &Tracker{deadline: deadline, slots: make([]packetState, startSlots), missing: make([]uint64, 0, maxMissing)}
	t.Base = t.unwrap.Unwrap(0)
	t.Highest = t.Base
	return t
}

// slot returns the place of an extended number.
func (t *Tracker) slot(seq uint64) *packetState { return &t.slots[seq&uint64(len(t.slots)-1)] }

// take returns the place for a new number. It enlarges the ring if a missing packet is at that place.
func (t *Tracker) take(seq uint64) *packetState {
	for old := t.slots; len(old) < maxSlots; old = t.slots {
		if in := t.slot(seq); in.state != slotMissing || seq-in.seq >= maxSlots {
			break
		}
		t.slots = make([]packetState, 2*len(old))
		for i := range old {
			if old[i].state != slotEmpty {
				*t.slot(old[i].seq) = old[i]
			}
		}
	}
	return t.slot(seq)
}

// Counts says what became of the packets that the peer has sent.
type Counts struct {
	Expected uint64 // packets that the peer is known to have sent
	Missed   uint64 // packets lost before repair
	Bursts   uint64 // runs of consecutive lost packets
	Repaired uint64
	Lost     uint64 // packets that never arrived: loss after repair
}

// Counts returns the counters. They only change by single steps, so their differences are small numbers modulo 2⁶⁴.
func (t *Tracker) Counts() Counts {
	return Counts{t.Highest - t.Base, t.missed, t.bursts, t.repaired, t.lost}
}

// Extend returns the extended number of a link sequence number.
func (t *Tracker) Extend(seq32 uint32) uint64 { return t.unwrap.Peek(seq32) }

// Receive records a packet. It returns the extended number, and whether the packet has arrived for the first time.
func (t *Tracker) Receive(seq32 uint32, retransmission bool, now time.Duration) (seq uint64, fresh bool) {
	seq = t.unwrap.Unwrap(seq32)
	if seq <= t.Base {
		return seq, false
	}
	if seq > t.Highest {
		t.gap(seq, now)
		t.Highest, t.newest = seq, now
		*t.take(seq) = packetState{seq: seq, state: slotReceived}
		if retransmission {
			t.markLost(seq)
		}
		return seq, true
	}
	slot := t.slot(seq)
	if slot.seq != seq || slot.state == slotReceived {
		if slot.seq == seq && slot.loss && !retransmission { // it was not lost: its repair overtook it
			t.unmarkLost(seq)
		}
		return seq, false
	}
	if slot.state == slotMissing {
		if late := now - slot.since; !retransmission && late < t.deadline {
			t.lateness = max(late, t.lateness-t.lateness/256)
		}
		if retransmission {
			t.markLost(seq)
		}
		if slot.nacks > 0 || retransmission {
			t.repaired++
		}
	}
	slot.state = slotReceived
	return seq, true
}

// Has reports whether a packet has arrived.
func (t *Tracker) Has(seq uint64) bool {
	slot := t.slot(seq)
	return seq <= t.Highest && slot.seq == seq && slot.state == slotReceived
}

// HasAll reports whether all packets between two numbers have arrived.
func (t *Tracker) HasAll(after, before uint64) bool {
	if before-after > uint64(len(t.slots)) {
		return false
	}
	for seq := after + 1; seq < before; seq++ {
		if !t.Has(seq) {
			return false
		}
	}
	return true
}

// Announce records the highest number that the peer has sent. Packets up to it that have not arrived are missing.
func (t *Tracker) Announce(seq32 uint32, now time.Duration) {
	if seq := t.unwrap.Peek(seq32); seq > t.Highest {
		t.unwrap.Unwrap(seq32)
		t.gap(seq+1, now)
		t.Highest = seq
	}
}

// Ahead returns how many packets a number would show to be missing.
func (t *Tracker) Ahead(seq32 uint32) int {
	seq := t.unwrap.Peek(seq32)
	if seq <= t.Highest {
		return 0
	}
	return int(min(seq-t.Highest-1, maxMissing/2))
}

// gap marks the packets between the highest number and seq as missing. In a very long gap, the oldest ones are given up
// at once.
func (t *Tracker) gap(seq uint64, now time.Duration) {
	first := t.Highest + 1
	if seq-first > maxMissing/2 {
		t.lost += seq - first - maxMissing/2
		t.missed += seq - first - maxMissing/2
		first = seq - maxMissing/2
	}
	early := min((now-t.newest)/2, maxEarly)
	outage := t.newest != 0 && now-t.newest >= Outage
	for s := first; s < seq; s++ {
		if len(t.missing) == cap(t.missing) {
			t.missed++
			t.lost++
			*t.take(s) = packetState{seq: s, state: slotLost}
			continue
		}
		*t.take(s) = packetState{seq: s, since: now, early: early, state: slotMissing, outage: outage}
		t.missing = append(t.missing, s)
	}
}

// ReorderWindow returns how long a gap may take to close without repair.
func (t *Tracker) ReorderWindow() time.Duration {
	return min(max(minReorderWindow, t.lateness+t.lateness/2), maxReorderWindow)
}

// HoldWindow returns how long a packet may be held for one that was sent before it.
func (t *Tracker) HoldWindow() time.Duration {
	return min(max(MinHold, t.lateness+t.lateness/4), MaxHold)
}

// YoungGap returns when the youngest gap below seq was found. It reports false if no packet below seq can still arrive
// without repair: a packet that was requested once counts as lost, not as late.
func (t *Tracker) YoungGap(seq uint64) (since time.Duration, young bool) {
	below, _ := slices.BinarySearch(t.missing, seq)
	for i, tidied := below-1, false; i >= 0; i-- {
		slot := t.slot(t.missing[i])
		if slot.seq == t.missing[i] && slot.state == slotMissing {
			return slot.since, slot.nacks == 0
		}
		if below-i == maxStale && !tidied {
			t.tidy()
			below, _ = slices.BinarySearch(t.missing, seq)
			i, tidied = below, true
		}
	}
	return 0, false
}

// tidy removes packets from missing that have arrived or were given up.
func (t *Tracker) tidy() {
	t.missing = slices.DeleteFunc(t.missing, func(seq uint64) bool {
		slot := t.slot(seq)
		return slot.seq == seq && slot.state != slotMissing
	})
}

// Pending reports whether packets are missing that were not given up.
func (t *Tracker) Pending() bool { return len(t.missing) > 0 }

// markLost counts one packet as lost before repair.
func (t *Tracker) markLost(seq uint64) {
	slot := t.slot(seq)
	if slot.loss {
		return
	}
	slot.loss = true
	t.missed++
	t.bursts += t.runs(seq)
}

// unmarkLost undoes markLost.
func (t *Tracker) unmarkLost(seq uint64) {
	t.slot(seq).loss = false
	t.missed--
	t.bursts -= t.runs(seq)
}

// runs returns how many more runs of lost packets there are if one packet is lost, modulo 2⁶⁴.
func (t *Tracker) runs(seq uint64) uint64 {
	before, after := t.slot(seq-1), t.slot(seq+1)
	switch a, b := before.seq == seq-1 && before.loss, after.seq == seq+1 && after.loss; {
	case a && b:
		return ^uint64(0)
	case !a && !b:
		return 1
	default:
		return 0
	}
}

// Collect appends the packets to request now, in ascending order, and gives up those that are too old. parity is how
// long a packet is left to parity, 0 if there is none.
func (t *Tracker) Collect(now, rtt, parity time.Duration, out []uint64) []uint64 {
	window := t.ReorderWindow()
	wait := max(window, parity)
	fec := parity > 0
	gap := max(minNackGap, rtt+rtt/8)
	keep := t.missing[:0]
	t.Due = never
	for _, seq := range t.missing {
		slot := t.slot(seq)
		patience := wait
		switch {
		case slot.outage:
			patience = window
		case fec:
			patience = max(patience-slot.early, window)
		}
		if slot.seq != seq { // overwritten by newer packets; the sender no longer has it either
			t.lost++
			continue
		}
		if slot.state != slotMissing {
			continue
		}
		switch {
		case now-slot.since > t.deadline:
			slot.state = slotLost
			t.lost++
			t.markLost(seq)
			continue
		case slot.nacks == 0 && now-slot.since >= patience:
			t.markLost(seq)
			fallthrough
		case fec && slot.nacks > 0 && slot.nacks < parityNacks && now-slot.requestedAt >= parityNackGap:
			fallthrough
		case slot.nacks > 0 && now-slot.requestedAt >= gap && (slot.nacks < manyNacks || now-slot.requestedAt >= slowNackGap):
			slot.nacks = min(slot.nacks+1, manyNacks)
			slot.requestedAt = now
			out = append(out, seq)
		}
		switch {
		case slot.nacks == 0:
			t.Due = min(t.Due, slot.since+patience)
		case fec && slot.nacks < parityNacks:
			t.Due = min(t.Due, slot.requestedAt+parityNackGap)
		default:
			t.Due = min(t.Due, now+CheckEvery)
		}
		keep = append(keep, seq)
	}
	t.missing = keep
	return out
}

// Decay reduces lateness slowly. It is called once a second.
func (t *Tracker) Decay() { t.lateness -= t.lateness / 10 }
