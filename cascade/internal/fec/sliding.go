package fec

import (
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// Limits of parity over a sliding window. A packet is covered by all symbols that are sent during one window after it.
const (
	shortSymbol      = 192 // bytes: symbols beyond those for whole packets protect no longer packets than these, which are audio
	symbolCost       = 32  // bytes that a parity symbol takes on the wire in addition
	slideSlots       = 256
	slideGoal        = 7e-6 // residual loss by Ladder, which is made for blocks: a window reaches a third of it
	slideGoalShort   = 2e-4
	slideGoalSmall   = 3e-5 // on a link with one call that loses packets one by one
	slideLongSingle  = 0.6  // share of the longest window that such a link has
	slideAge         = 52 * time.Millisecond
	slideBurstAge    = 47 * time.Millisecond // shorter, so that packets that parity does not recover can be requested afterwards
	slideLongest     = 160 * time.Millisecond
	windowPerRTT     = 0.8                  // share of a round trip: a longer window would recover nothing sooner than a request
	slideLong        = 0.13                 // bytes of repair for each byte of media, beyond the share of a large link, from which on windows have this length
	requestShare     = 0.04                 // … and share of these bytes that is left to retransmissions
	slideSlack       = 3 * time.Millisecond // how long a symbol waits for a packet to leave with, before a timer sends it
	slideStride      = 0.382
	slideFollow      = 0.6                  // share of the symbols that leave with packets …
	slideMany        = 100                  // … in a window with so many packets; with fewer, the last packets before a pause would have too few symbols after them
	slideLate        = 2 * time.Millisecond // symbols do not leave evenly, so a packet stays in the window this much longer
	copyAverageBytes = 32 << 10             // bytes of media over which the number of copies is averaged
	slideBucket      = 1.5                  // bytes of parity that may be saved up, in windows
)

// SlidingEncoder makes parity symbols that each cover all packets of the last 54 ms (49 ms if losses come in bursts).
// Some symbols leave evenly, every few milliseconds. The others leave with packets: cameras send bursts of packets, and
// need more symbols after these. Each packet is covered by about as many symbols as in a block. It has no lock and no
// clock.
//
//	packets  p p p p p p p p p p p p p p p p
//	symbols  └───── window ────┘r
//	                 └───── window ────┘r
//	                         └───── window ────┘r
//
// Symbols have different lengths: only few packets reach the full length, so fewer symbols protect the ends of long
// packets than the first bytes of all. Their order spreads each length evenly, even while the number of symbols changes.
type SlidingEncoder struct {
	ladder *Ladder // parity that the path needs; nil for none

	first, next uint64 // link sequence numbers of the packets in the window: first to next − 1
	slots       [slideSlots]slideSlot
	sum         []byte // the latest symbol

	Planned              int // packets in the window when plan ran
	count                int // symbols per window
	sizes                [MaxSymbols]int
	lens                 [MaxPackets]uint16
	turn                 float64 // position of the next symbol's length among the sizes, 0 to 1
	index                uint8
	symbolDue, symbolGap time.Duration // when the next symbol leaves if no packet is sent, and the time until the one after it
	advance              float64       // nanoseconds by which each byte of a packet brings that forward
	credit               float64       // bytes of parity that may be sent
	SavedShare           float64       // share of the parity to be saved
	perMediaByte         float64       // bytes of repair available for each byte of media; 0 means the share of a large link
	copies               float64       // … and bytes of copies in them
	longest              time.Duration // maximum length of a window if there are enough bytes
}

type slideSlot struct {
	at     time.Duration
	symbol []byte
}

// Wanted reports whether packets have to be added.
func (e *SlidingEncoder) Wanted() bool { return e.ladder != nil }

// Follow sets the parity from now on.
func (e *SlidingEncoder) Follow(ladder *Ladder) {
	if e.ladder = ladder; ladder == nil {
		e.first, e.Planned, e.credit = e.next, 0, 0
	}
}

// SetPerMediaByte sets how many bytes of repair there are for each byte of media.
func (e *SlidingEncoder) SetPerMediaByte(perByte float64, rtt time.Duration) {
	e.perMediaByte, e.longest = perByte, min(time.Duration(windowPerRTT*float64(rtt)), slideLongest)
}

// window returns how long a packet stays in the window. On a small link, a burst of losses takes the packets of 20 ms
// and the symbols between them, and few symbols follow within the 50 ms that suffice on a large link. A longer window
// recovers more packets, but later. Even after 100 ms, a recovered packet shortens the time for which the picture is
// frozen. Against single losses a longer window needs fewer symbols, and most losses are still recovered by the next.
func (e *SlidingEncoder) window() time.Duration {
	short := e.ladder.plan.window()
	long := surplus(e.perMediaByte, slideLong) * max(e.ladder.plan.Bursty(), slideLongSingle*oneCall(e.perMediaByte))
	return short + time.Duration(long*float64(max(e.longest-short, 0)))
}

// size returns the number of packets in the window.
func (e *SlidingEncoder) size() int { return int(e.next - e.first) }

// Add adds a packet to the window. Packets come in the order of their link sequence numbers.
func (e *SlidingEncoder) Add(seq uint64, h *wire.Header, rtp []byte, now time.Duration) {
	if seq != e.next {
		e.first, e.next = seq, seq
	}
	e.next = seq + 1
	s := &e.slots[seq%slideSlots]
	s.at, s.symbol = now, wire.AppendSymbol(s.symbol[:0], h, rtp)
	if len(s.symbol) > maxSymbolBytes { // does not happen: no lane takes so long a datagram
		e.first = e.next
		return
	}
	e.credit += e.share() * float64(len(s.symbol))
	if e.size() > MaxPackets {
		e.first++
	}
	switch {
	case e.Planned == 0:
		e.plan(now)
		e.symbolDue = now + e.symbolGap
		return
	case e.size() > e.Planned+e.Planned/4:
		last := e.symbolDue - e.symbolGap
		e.plan(now)
		e.symbolDue = last + e.symbolGap
	}
	e.symbolDue -= time.Duration(e.advance * float64(len(s.symbol)))
}

// share returns how many bytes of parity may be sent for each byte of media now.
func (e *SlidingEncoder) share() float64 {
	more := max((1-requestShare)*e.perMediaByte-RepairPercent/100.0, 0)
	return (1 - e.SavedShare) * max(e.ladder.plan.share()+more-e.copies, 0)
}

// CountCopies notes how many copies a packet will have.
func (e *SlidingEncoder) CountCopies(copies, bytes int) {
	e.copies += (float64(copies) - e.copies) * float64(bytes) / copyAverageBytes
}

// slide removes the packets that are too old.
func (e *SlidingEncoder) slide(now time.Duration) {
	age := e.window() + slideLate
	for e.first < e.next && now-e.slots[e.first%slideSlots].at > age {
		e.first++
	}
}

// goal returns the rung of residual loss that parity aims at. A small link takes the lowest that its bytes allow, unless it carries
// one call and loses packets one by one: that call has so few packets that a higher share of them seldom freezes it.
func (e *SlidingEncoder) goal() int {
	small := float64(rungOf(slideGoalSmall)) * (1 - e.ladder.plan.Bursty()) * oneCall(e.perMediaByte)
	large := float64(rungOf(slideGoal))
	return int(large + surplus(e.perMediaByte, slideLong)*(small-large))
}

// plan sets the number of symbols per window, their sizes and the time between them.
func (e *SlidingEncoder) plan(now time.Duration) {
	e.slide(now)
	n := e.size()
	if e.Planned = n; n == 0 {
		e.count = 0
		return
	}
	lens, bytes := e.lens[:n], 0
	for i := range lens {
		lens[i] = uint16(len(e.slots[(e.first+uint64(i))%slideSlots].symbol))
		bytes += int(lens[i])
	}
	slices.Sort(lens)
	slices.Reverse(lens)
	budget := e.share() * float64(bytes)
	for r := e.goal(); r < ladderRungs; r++ {
		cost := 0.0
		for e.count = 0; e.count < MaxSymbols; e.count++ {
			least := int(e.ladder.minPackets[r][e.count])
			if least > n {
				break
			}
			e.sizes[e.count] = int(lens[least-1])
			cost += float64(e.sizes[e.count] + symbolCost)
		}
		if cost <= budget {
			break
		}
	}
	if e.count == 0 { // one symbol, as often as the credit allows
		e.sizes[0], e.count = int(lens[0]), 1
	}
	if i, short := slices.BinarySearchFunc(lens, shortSymbol, func(l uint16, t int) int { return t - int(l) }); i < n || short {
		for s := rungOf(slideGoalShort); e.count < MaxSymbols && int(e.ladder.minPackets[s][e.count]) <= n; e.count++ {
			e.sizes[e.count] = int(lens[i])
		}
	}
	e.credit = min(e.credit, max(slideBucket*budget, 2*maxSymbolBytes))
	window := e.window()
	if n == MaxPackets { // the window is full
		window = max(now-e.slots[e.first%slideSlots].at, time.Millisecond)
	}
	follow := slideFollow * min(1, float64(n)/slideMany)
	e.symbolGap = time.Duration(float64(window) / float64(e.count) / (1 - follow))
	e.advance = follow * float64(e.count) / float64(bytes) * float64(e.symbolGap)
}

// Ready reports whether a symbol is due.
func (e *SlidingEncoder) Ready(now time.Duration) bool { return now >= e.symbolDue && e.Planned > 0 }

// Symbol returns the symbol that is due with its header. ok is false if there is none. The bytes are valid until the
// next call.
func (e *SlidingEncoder) Symbol(now time.Duration) (h wire.ParityHeader, symbol []byte, ok bool) {
	if e.Planned == 0 || now < e.symbolDue {
		return h, nil, false
	}
	e.plan(now)
	if e.Planned == 0 {
		return h, nil, false
	}
	e.symbolDue = max(e.symbolDue+e.symbolGap, now-e.symbolGap)
	size := e.sizes[int(e.turn*float64(e.count))]
	_, e.turn = math.Modf(e.turn + float64(stride(e.count))/float64(e.count))
	cost := float64(size + symbolCost)
	if cost > e.credit {
		return h, nil, false
	}
	e.credit -= cost
	h = wire.ParityHeader{
		Base: uint32(e.first), Packets: e.size(), Index: int(e.index), Span: e.window() + slideLate,
	}
	e.index++
	if e.sum == nil {
		e.sum = make([]byte, maxSymbolBytes)
	}
	e.sum = e.sum[:size]
	clear(e.sum)
	for seq := e.first; seq < e.next; seq++ {
		s := e.slots[seq%slideSlots].symbol
		n := min(len(s), size)
		galois.GalMulSliceXor(coefficient(h.Index, uint32(seq)), s[:n], e.sum[:n])
	}
	return h, e.sum, true
}

// stride returns a step that visits all of n places, and spreads the first visits evenly.
func stride(n int) int {
	s := max(1, int(slideStride*float64(n)+0.5))
	for a, b := n, s; ; {
		if b == 0 {
			if a == 1 {
				return s
			}
			s++
			a, b = n, s
			continue
		}
		a, b = b, a%b
	}
}

// Due returns when a symbol has to leave although no packet does, or never.
func (e *SlidingEncoder) Due() time.Duration {
	if e.Planned == 0 {
		return never
	}
	return e.symbolDue + min(e.symbolGap/2, slideSlack)
}
