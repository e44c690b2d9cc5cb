package rtpframe

import (
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const forever = time.Duration(math.MaxInt64)

const (
	maxWindowPackets = 8192 // enough for a frame of MaxFrameBytes
	maxLateRun       = 50   // so many late packets in a row mean that a stray one has led the window ahead of its stream
)

// held is a retained packet.
type held struct {
	*rtpstream.Packet
	at time.Duration // arrival, since the start; in a window, that of a later packet if it came earlier
}

// lostAfter returns how many packets are missing between next and this one. Those withheld on purpose are not missing.
func (h held) lostAfter(next uint64) uint64 {
	return max(h.ExtSeq-uint64(h.Withheld), next) - next
}

// window puts the packets of one stream in order.
type window struct {
	packets []held // ascending; a part of memory
	memory  []held
	next    uint64 // ExtSeq after the packets that were removed; 0 before the first
	lateRun int
}

// insert takes over a packet. It releases duplicates, and packets whose turn has passed.
func (w *window) insert(h held) {
	if h.ExtSeq < w.next {
		if w.lateRun++; w.lateRun < maxLateRun {
			h.Release()
			return
		}
		w.release()
	}
	w.lateRun = 0
	i := len(w.packets)
	for i > 0 && w.packets[i-1].ExtSeq > h.ExtSeq {
		i--
	}
	if i > 0 && w.packets[i-1].ExtSeq == h.ExtSeq {
		h.Release()
		return
	}
	if len(w.packets) == cap(w.packets) {
		w.makeRoom()
	}
	if i == len(w.packets) {
		w.packets = append(w.packets, h)
		return
	}
	h.at = min(h.at, w.packets[i].at)
	w.packets = slices.Insert(w.packets, i, h)
}

// makeRoom moves the packets to the front of the memory, which grows if they fill half of it.
func (w *window) makeRoom() {
	if 2*len(w.packets) >= len(w.memory) {
		w.memory = make([]held, max(2*len(w.memory), 64))
	}
	n := copy(w.memory, w.packets)
	clear(w.memory[n:])
	w.packets = w.memory[:n]
}

// remove releases the first n packets.
func (w *window) remove(n int) {
	for i, h := range w.packets[:n] {
		w.next, w.packets[i] = h.ExtSeq+1, held{}
		h.Release()
	}
	w.packets = w.packets[n:]
}

// release releases all packets. Whatever comes next follows a gap.
func (w *window) release() {
	w.remove(len(w.packets))
	w.next = 0
}
