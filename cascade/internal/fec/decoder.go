package fec

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/cascade/internal/work"
	"github.com/meridian-sfu/meridian/internal/rtpstream"
)

const never = time.Duration(1<<63 - 1)

// Limits of what is kept to recover lost packets.
const (
	maxKept       = 4096                   // packets
	maxBlocks     = 32                     // blocks with parity symbols
	parityIdle    = 500 * time.Millisecond // without parity for this long, nothing is kept
	symbolGrace   = 2 * time.Millisecond   // how much later a symbol may arrive than expected
	blockPatience = 58 * time.Millisecond  // how long a loss is left to blocks of parity before it is requested
)

// Limits of the work that a peer may cause with parity and lost packets. They are four times what a loss of 5 % in
// bursts needs at 100 Mbit/s (BenchmarkWorst in cascade/internal/receiver).
const (
	workRate = 2_500_000 // rows processed to recover lost packets, per second
	MaxWork  = 600_000   // … and saved up
)

// MissingPerRow is how many missing packets count as a row.
const MissingPerRow = 16

// More packets of a block are requested than are needed, because some may be lost again.
const (
	extraRequests    = 1   // packets …
	requestsPerExtra = 4   // … and one more for so many
	lengthDeviations = 2.0 // standard deviations by which the number of long packets among the missing ones is overestimated
)

// Decoder keeps the packets that arrive while the peer sends parity, and recovers lost ones. It has no lock and no
// clock.
type Decoder struct {
	pool      *rtpstream.Pool
	stats     *stats.Counters
	symbolAt  time.Duration // latest parity; 0 if there is none
	packets   []keptPacket  // by link sequence number; nil while there is no parity
	blocks    [maxBlocks]block
	nextBlock int // block to be used next
	sliding   equations
	Work      work.Allowance // rows processed

	inverse  matrix
	missing  []int
	rows     []int              // indices of the symbols that are used, the longest first
	reduced  [MaxSymbols][]byte // these symbols without the packets that have arrived
	sums     [MaxSymbols][]byte // symbols of the missing packets
	symbol   []byte
	restored []wire.Inbound
}

// NewDecoder returns a decoder that takes packets from pool.
func NewDecoder(pool *rtpstream.Pool, stats *stats.Counters) Decoder {
	return Decoder{pool: pool, stats: stats, Work: work.NewAllowance(workRate, MaxWork)}
}

// keptPacket owns a reference to its packet. The buffer starts with the RTP bytes of the frame.
type keptPacket struct {
	seq  uint64
	h    wire.Header
	pkt  *rtpstream.Packet
	size int
}

type block struct {
	base        uint64
	packets     int // 0 if not in use
	parity      int
	code        Code
	symbolCount int
	symbolsPast int  // symbols that have arrived or were overtaken: they leave in the order of their indices
	settled     bool // no further symbol will arrive, and the packets needed were requested
	extra       int  // packets requested in excess
	done        bool
	lastDue     time.Duration           // when the last symbol should have arrived
	symbols     [MaxSymbols]blockSymbol // the longest first
	lengths     [MaxPackets]uint16      // lengths of the missing packets' symbols, 0 if unknown
}

// blockSymbol owns a reference to its packet. The symbol is the first size bytes of its buffer.
type blockSymbol struct {
	index, size int
	pkt         *rtpstream.Packet
}

// Active reports whether the peer sends parity, so that lost packets may be recovered without a request.
func (d *Decoder) Active(now time.Duration) bool {
	return d.symbolAt != 0 && now-d.symbolAt < parityIdle
}

// busy reports whether a packet may help to recover others.
func (d *Decoder) busy() bool { return d.packets != nil }

// AddPacket takes a packet that has arrived for the first time, and returns the packets that this recovers, each with a
// reference for the caller. The result is valid until the next call.
func (d *Decoder) AddPacket(seq uint64, in *wire.Inbound) (restored []wire.Inbound) {
	d.keep(seq, in, in.At)
	able := !d.busy() || d.Work.Open(in.At)
	if in.Header.Retransmission && able { // it may complete a block
		if b := d.unfinishedBlock(seq); b != nil {
			restored = d.solveBlock(b, in.At)
		}
	}
	switch {
	case len(d.sliding.all) == 0:
	case !able:
		d.sliding.drop(func(*equation) bool { return true })
	case len(restored) == 0:
		restored = d.removeArrived(seq, in.At)
	}
	return restored
}

// AddSymbol takes a parity symbol, of which base is the extended number of the first packet it covers. It returns the
// packets that this recovers, like AddPacket, and whether packets have to be requested that parity cannot recover.
func (d *Decoder) AddSymbol(base uint64, in *wire.Inbound, t *loss.Tracker) (restored []wire.Inbound, request bool) {
	if in.Parity.Sliding {
		return d.addSlidingSymbol(base, &in.Parity, in.Packet.Buffer()[:in.Size], t, in.At), false
	}
	b := d.addBlockSymbol(base, &in.Parity, in.Packet, in.Size, in.At)
	if b == nil {
		return nil, false
	}
	restored = d.solveBlock(b, in.At)
	return restored, d.requestLost(t, b.base, in.At)
}

// Patience returns how long a missing packet is left to parity before it is requested, 0 without parity.
func (d *Decoder) Patience(now time.Duration) time.Duration {
	switch {
	case !d.Active(now):
		return 0
	case d.sliding.wait > 0:
		return d.sliding.patience()
	default:
		return blockPatience
	}
}

// keep keeps a frame that has arrived.
func (d *Decoder) keep(seq uint64, in *wire.Inbound, now time.Duration) {
	if !d.Active(now) {
		return
	}
	s := &d.packets[seq%maxKept]
	if s.pkt != nil {
		s.pkt.Release()
	}
	*s = keptPacket{seq: seq, h: in.Header, pkt: in.Packet.Retain(), size: in.Size}
}

// addBlockSymbol keeps a parity symbol. base is the extended number of the first packet of its block.
func (d *Decoder) addBlockSymbol(base uint64, h *wire.ParityHeader, pkt *rtpstream.Packet, size int, now time.Duration) *block {
	if d.packets == nil {
		d.packets = make([]keptPacket, maxKept)
	}
	d.symbolAt = now
	b := d.block(base)
	if b == nil {
		b = &d.blocks[d.nextBlock]
		d.nextBlock = (d.nextBlock + 1) % maxBlocks
		b.clear()
		b.base, b.packets, b.parity, b.code = base, h.Packets, h.Parity, codeOf(h)
	}
	if b.done || b.packets != h.Packets || b.parity != h.Parity || b.code.Graded != h.Graded || b.symbolCount == b.parity {
		return nil
	}
	for i := range b.symbolCount {
		if b.symbols[i].index == h.Index {
			return nil
		}
	}
	at := b.symbolCount
	for ; at > 0 && b.symbols[at-1].size < size; at-- {
		b.symbols[at] = b.symbols[at-1]
	}
	b.symbols[at] = blockSymbol{index: h.Index, size: size, pkt: pkt.Retain()}
	b.symbolCount++
	if h.Index+1 > b.symbolsPast {
		b.symbolsPast = h.Index + 1
		b.lastDue = now + BurstSpread*time.Duration(b.parity-b.symbolsPast)/time.Duration(b.parity) + symbolGrace
	}
	return b
}

func (d *Decoder) block(base uint64) *block {
	for i := range d.blocks {
		if b := &d.blocks[i]; b.packets > 0 && b.base == base {
			return b
		}
	}
	return nil
}

// unfinishedBlock returns the unfinished block of a packet, or nil.
func (d *Decoder) unfinishedBlock(seq uint64) *block {
	for i := range d.blocks {
		if b := &d.blocks[i]; !b.done && seq >= b.base && seq-b.base < uint64(b.packets) {
			return b
		}
	}
	return nil
}

func (d *Decoder) has(seq uint64) bool {
	s := &d.packets[seq%maxKept]
	return s.seq == seq && s.pkt != nil
}

// solveBlock recovers the lost packets of a block if there are enough symbols. Each one has a reference for the caller.
// The result is valid until the next call. Invalid packets are counted and left out.
func (d *Decoder) solveBlock(b *block, now time.Duration) []wire.Inbound {
	d.missing, d.restored = d.missing[:0], d.restored[:0]
	for c := range b.packets {
		if d.has(b.base + uint64(c)) {
			continue
		}
		if len(d.missing) == b.symbolCount {
			return nil
		}
		d.missing = append(d.missing, c)
	}
	if len(d.missing) == 0 || d.solveMissing(b, now) {
		d.finish(b)
	}
	return d.restored
}

// solveMissing recovers the missing packets from their first bytes on. Where symbols end there may be too few for all
// packets, but shorter packets are complete by then. It reports whether it recovered all.
func (d *Decoder) solveMissing(b *block, now time.Duration) bool {
	d.reduce(b)
	d.Work.Spend(len(d.missing) * b.packets)
	for from := 0; len(d.missing) > 0; {
		m := len(d.missing)
		to := b.symbols[m-1].size
		if to <= from { // no symbol is longer
			break
		}
		d.inverse.invert(b.code, d.rows[:m], d.missing)
		d.Work.Spend(3 * m * m) // for two matrices, and the sums
		for i := range m {
			sum := d.sums[i][from:to]
			clear(sum)
			for j := range m {
				galois.GalMulSliceXor(d.inverse[i][j], d.reduced[j][from:to], sum)
			}
		}
		d.complete(b, to, now)
		from = to
	}
	return len(d.missing) == 0
}

// reduce copies as many symbols as packets are missing into reduced, and removes the packets that have arrived from
// them.
func (d *Decoder) reduce(b *block) {
	d.rows = d.rows[:0]
	for i := range d.missing {
		s := &b.symbols[i]
		d.rows = append(d.rows, s.index)
		d.reduced[i] = append(d.reduced[i][:0], s.pkt.Buffer()[:s.size]...)
		if d.sums[i] == nil {
			d.sums[i] = make([]byte, maxSymbolBytes)
		}
	}
	for c := range b.packets {
		slot := &d.packets[(b.base+uint64(c))%maxKept]
		if slot.seq != b.base+uint64(c) || slot.pkt == nil {
			continue
		}
		d.symbol = wire.AppendSymbol(d.symbol[:0], &slot.h, slot.pkt.Buffer()[:slot.size])
		for i, r := range d.rows {
			n := min(len(d.symbol), len(d.reduced[i]))
			galois.GalMulSliceXor(b.code.coefficient(r, c), d.symbol[:n], d.reduced[i][:n])
		}
	}
}

// complete restores the packets whose symbols end within the first known bytes. The others stay missing.
func (d *Decoder) complete(b *block, known int, now time.Duration) {
	left := 0
	for i, c := range d.missing {
		n, ok := wire.SymbolLength(d.sums[i][:known])
		if !ok || n > known && b.code.Graded {
			b.lengths[c] = uint16(min(n, maxSymbolBytes))
			d.missing[left] = c
			d.sums[left], d.sums[i] = d.sums[i], d.sums[left]
			left++
			continue
		}
		d.rebuild(d.sums[i][:known], b.base+uint64(c), now)
	}
	d.missing = d.missing[:left]
}

// rebuild restores a frame from its symbol.
func (d *Decoder) rebuild(symbol []byte, seq uint64, now time.Duration) {
	d.symbol = d.symbol[:0]
	f, err := wire.ParseSymbol(symbol, uint32(seq), d.symbol)
	if err != nil {
		d.stats.Drop(stats.DropGarbage)
		return
	}
	d.symbol = f.Body
	in, err := wire.ParseInbound(f, d.pool, now)
	if err != nil {
		d.stats.Drop(stats.DropGarbage)
		return
	}
	in.Header.Retransmission, in.Restored = true, true
	d.keep(seq, &in, now) // it helps to recover the others
	d.restored = append(d.restored, in)
}

// Held returns how many packets are kept to recover others.
func (d *Decoder) Held() (n int) {
	for i := range d.packets {
		if d.packets[i].pkt != nil {
			n++
		}
	}
	return n
}

// finish releases what was kept for a block.
func (d *Decoder) finish(b *block) {
	for c := range b.packets {
		if s := &d.packets[(b.base+uint64(c))%maxKept]; s.seq == b.base+uint64(c) && s.pkt != nil {
			s.pkt.Release()
			s.pkt = nil
		}
	}
	for i := range b.symbolCount {
		b.symbols[i].pkt.Release()
		b.symbols[i].pkt = nil
	}
	b.symbolCount, b.done = 0, true
}

// Expire releases everything if the peer has sent no parity for a while.
func (d *Decoder) Expire(now time.Duration) {
	if d.packets != nil && !d.Active(now) {
		d.Clear()
	}
}

// Clear releases everything.
func (d *Decoder) Clear() {
	for i := range d.packets {
		if d.packets[i].pkt != nil {
			d.packets[i].pkt.Release()
		}
	}
	d.packets, d.symbolAt = nil, 0
	d.sliding.clear()
	for i := range d.blocks {
		d.blocks[i].clear()
	}
}

func (b *block) clear() {
	for i := range b.symbolCount {
		b.symbols[i].pkt.Release()
	}
	*b = block{}
}
