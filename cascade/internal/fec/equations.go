package fec

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// Limits of the search for a solution.
const (
	MaxEquations     = 96
	MaxUnknowns      = 64
	maxSteps         = 64    // lengths that are tried in turn
	MaxRows          = 16384 // … and rows that are processed before the last of them
	equationKeep     = 500 * time.Millisecond
	slideGrace       = 2 * time.Millisecond // how much later a symbol may arrive than the packets before it
	slideBehind      = 1024                 // packets before a window that are kept
	rowStep          = 32                   // bytes of a row that are processed at once
	fruitlessRows    = 4096                 // after so many rows without a result, one symbol is skipped …
	fruitlessRowsLow = 256                  // … and after so many if little of the allowance is left

	earlyRequest = 5 * time.Millisecond   // until a missing packet is requested although a long window may still recover it: later, its picture freezes
	longWindow   = 100 * time.Millisecond // length of a window: a peer with such long ones has the bytes for retransmissions as well
)

// equation is a symbol of a sliding window, without the packets that have arrived.
type equation struct {
	index       int
	at          time.Duration
	unknown     []uint64 // missing packets, ascending
	sum         []byte
	news        bool // changed since the latest search
	first, last int  // positions of its first and last missing packet among all missing ones, during a search
}

// unknown is a missing packet during a search.
type unknown struct {
	seq    uint64 // of its symbol, 0 if unknown
	length int    // of its symbol, 0 while it is not known
	reach  int    // row of the matrix that gives more bytes; −1 if none
	row    int    // of the matrix, which gives more of them; −1 is none
	symbol []byte
}

// equations recovers missing packets from the symbols that cover them. It has no lock and no clock.
type equations struct {
	all      []*equation // the longest first
	spare    []*equation
	seqs     []uint64 // missing packets that the symbols cover, ascending …
	coverage []int    // … and how many symbols cover each
	oldest   uint64   // packets below it are no longer kept
	wait     time.Duration
	rows     []*equation // equations in this search, the longest first …
	cols     []unknown   // … and the missing packets they cover
	rowsDone int         // rows processed in this search
	skipped  int         // symbols or packets to wait for until the next search, after one that was expensive and in vain
	matrix   [MaxEquations][MaxUnknowns + MaxEquations]byte
	counts   [MaxUnknowns][MaxUnknowns]uint8 // number of symbols, by the first and the last packet they miss …
	fresh    [MaxUnknowns][MaxUnknowns]uint8 // … and of those that have changed
}

// patience returns how long a missing packet is left to parity before it is requested.
func (q *equations) patience() time.Duration {
	const usual = slideAge + slideLate + slideGrace
	soon := min(max(float64(q.wait-usual)/float64(longWindow-usual), 0), 1)
	return q.wait - time.Duration(soon*float64(q.wait-earlyRequest))
}

// addSlidingSymbol takes a symbol of a sliding window and returns the packets that it recovers, each with a reference
// for the caller. The result is valid until the next call.
func (d *Decoder) addSlidingSymbol(base uint64, h *wire.ParityHeader, symbol []byte, t *loss.Tracker, now time.Duration) []wire.Inbound {
	if d.packets == nil {
		d.packets = make([]keptPacket, maxKept)
	}
	q := &d.sliding
	d.symbolAt, d.restored = now, d.restored[:0]
	q.wait = h.Span + slideGrace
	d.releaseBefore(base)
	d.Work.Spend(1 + h.Packets/MissingPerRow)
	e := q.newEquation()
	e.index, e.at, e.news, e.unknown = h.Index, now, true, e.unknown[:0]
	e.sum = append(e.sum[:0], symbol...)
	for seq := base; seq < base+uint64(h.Packets); seq++ {
		if d.has(seq) {
			continue
		}
		if len(e.unknown) == MaxUnknowns || seq < q.oldest || t.Has(seq) { // it arrived before packets were kept
			q.spare = append(q.spare, e)
			return nil
		}
		e.unknown = append(e.unknown, seq)
	}
	if len(e.unknown) == 0 {
		q.spare = append(q.spare, e)
		return nil
	}
	for i := range h.Packets {
		if seq := base + uint64(i); d.has(seq) {
			d.subtract(e, seq)
		}
	}
	q.insert(e, now)
	d.solveAll(now)
	return d.restored
}

// removeArrived removes a packet that has arrived from all symbols, and returns the packets that this recovers.
func (d *Decoder) removeArrived(seq uint64, now time.Duration) []wire.Inbound {
	d.restored = d.restored[:0]
	if d.has(seq) && d.eliminate(seq) { // packets are not kept while there is no parity
		d.solveAll(now)
	}
	return d.restored
}

// eliminate removes a packet that has arrived from the symbols that cover it. It reports whether any of these still
// miss others.
func (d *Decoder) eliminate(seq uint64) (news bool) {
	q := &d.sliding
	at, found := slices.BinarySearch(q.seqs, seq)
	if !found {
		return false
	}
	q.seqs, q.coverage = slices.Delete(q.seqs, at, at+1), slices.Delete(q.coverage, at, at+1)
	q.all = slices.DeleteFunc(q.all, func(e *equation) bool {
		i, found := slices.BinarySearch(e.unknown, seq)
		if !found {
			return false
		}
		e.unknown = slices.Delete(e.unknown, i, i+1)
		if len(e.unknown) == 0 {
			q.spare = append(q.spare, e)
			return true
		}
		d.subtract(e, seq)
		e.news, news = true, true
		return false
	})
	return news
}

// subtract subtracts a packet that has arrived from a symbol.
func (d *Decoder) subtract(e *equation, seq uint64) {
	slot := &d.packets[seq%maxKept]
	d.symbol = wire.AppendSymbolUpTo(d.symbol[:0], &slot.h, slot.pkt.Buffer()[:slot.size], len(e.sum))
	n := min(len(d.symbol), len(e.sum))
	galois.GalMulSliceXor(coefficient(e.index, uint32(seq)), d.symbol[:n], e.sum[:n])
	d.Work.Spend(1)
}

// releaseBefore releases packets far before a window.
func (d *Decoder) releaseBefore(base uint64) {
	if base < slideBehind {
		return
	}
	for low := base - slideBehind; d.sliding.oldest < low; d.sliding.oldest++ {
		if low-d.sliding.oldest > maxKept {
			d.sliding.oldest = low - maxKept
		}
		if s := &d.packets[d.sliding.oldest%maxKept]; s.seq == d.sliding.oldest && s.pkt != nil {
			s.pkt.Release()
			s.pkt = nil
		}
	}
}

// Unsolved returns how many symbols wait for a solution, and how many missing packets they cover.
func (d *Decoder) Unsolved() (symbols, packets int) { return len(d.sliding.all), len(d.sliding.seqs) }

func (q *equations) newEquation() *equation {
	if n := len(q.spare); n > 0 {
		e := q.spare[n-1]
		q.spare = q.spare[:n-1]
		return e
	}
	return &equation{}
}

// insert adds an equation, and drops the oldest ones if there are too many to solve.
func (q *equations) insert(e *equation, now time.Duration) {
	q.drop(func(e *equation) bool { return now-e.at > equationKeep || e.unknown[0] < q.oldest })
	at, _ := slices.BinarySearchFunc(q.all, e, func(a, b *equation) int { return len(b.sum) - len(a.sum) })
	q.all = slices.Insert(q.all, at, e)
	for _, seq := range e.unknown {
		at, found := slices.BinarySearch(q.seqs, seq)
		if !found {
			q.seqs, q.coverage = slices.Insert(q.seqs, at, seq), slices.Insert(q.coverage, at, 0)
		}
		q.coverage[at]++
	}
	for len(q.all) > MaxEquations || len(q.seqs) > MaxUnknowns {
		oldest := q.all[0]
		for _, e := range q.all {
			if e.unknown[0] < oldest.unknown[0] {
				oldest = e
			}
		}
		q.drop(func(e *equation) bool { return e == oldest })
	}
}

// drop removes equations.
func (q *equations) drop(which func(*equation) bool) {
	q.all = slices.DeleteFunc(q.all, func(e *equation) bool {
		if !which(e) {
			return false
		}
		for _, seq := range e.unknown {
			at, _ := slices.BinarySearch(q.seqs, seq)
			if q.coverage[at]--; q.coverage[at] == 0 {
				q.seqs, q.coverage = slices.Delete(q.seqs, at, at+1), slices.Delete(q.coverage, at, at+1)
			}
		}
		q.spare = append(q.spare, e)
		return true
	})
}

// solvable selects the equations that may give a new result, and reports whether there are any. A symbol covers a run
// of the missing packets. So packets can only be recovered where at least as many symbols lie within a run as it has
// packets.
func (q *equations) solvable() bool {
	n := len(q.seqs)
	q.rows, q.cols = q.rows[:0], q.cols[:0]
	if n == 0 {
		return false
	}
	for i := range n {
		clear(q.counts[i][:n])
		clear(q.fresh[i][:n])
	}
	for _, e := range q.all {
		e.first, _ = slices.BinarySearch(q.seqs, e.unknown[0])
		e.last, _ = slices.BinarySearch(q.seqs, e.unknown[len(e.unknown)-1])
		q.counts[e.first][e.last]++
		if e.news {
			q.fresh[e.first][e.last]++
			e.news = false
		}
	}
	var reach [MaxUnknowns]int // end of the longest such run that starts at a packet
	var ends, fresh [MaxUnknowns]int
	for i := n - 1; i >= 0; i-- {
		symbols, news := 0, 0
		for j := i; j < n; j++ {
			ends[j] += int(q.counts[i][j])
			fresh[j] += int(q.fresh[i][j])
			symbols, news = symbols+ends[j], news+fresh[j]
			if symbols > j-i && news > 0 {
				reach[i] = j + 1
			}
		}
	}
	q.rowsDone += (len(q.all) + n) / 4
	end := 0
	for i := range n {
		end = max(end, reach[i])
		if reach[i] = end; i < end {
			q.column(q.seqs[i])
		}
	}
	for _, e := range q.all {
		if e.last < reach[e.first] {
			q.rows = append(q.rows, e)
		}
	}
	return len(q.rows) > 0
}

// column adds a missing packet to the search.
func (q *equations) column(seq uint64) {
	if len(q.cols) == cap(q.cols) {
		q.cols = append(q.cols, unknown{})[:len(q.cols)]
	}
	spare := q.cols[:cap(q.cols)][len(q.cols)].symbol
	q.cols = append(q.cols, unknown{seq: seq, symbol: spare[:0]})
}

// solveAll recovers all packets for which there are enough symbols, from their first bytes on. Where symbols end there
// may be too few for all packets, but shorter packets are complete by then.
func (d *Decoder) solveAll(now time.Duration) {
	q := &d.sliding
	if q.skipped > 0 {
		q.skipped--
		return
	}
	q.rowsDone = 0
	if q.solvable() {
		d.solveRows(now)
	}
	if len(d.restored) == 0 {
		rows := fruitlessRows
		if d.Work.Low(now) {
			rows = fruitlessRowsLow
		}
		q.skipped = q.rowsDone / rows
	}
	d.Work.Spend(q.rowsDone)
}

// solveRows does so with the selected equations.
func (d *Decoder) solveRows(now time.Duration) {
	q := &d.sliding
	for from, step := 0, 0; step < maxSteps && q.rowsDone+2*MaxEquations < MaxRows; step++ {
		active, rows := q.remaining(from)
		if active == 0 || rows == 0 {
			break
		}
		to := len(q.rows[min(active, rows)-1].sum)
		if !q.determine(from, to) { // use more, but shorter symbols
			least := len(q.rows[rows-1].sum)
			if least == to || q.rowsDone > MaxRows || !q.determine(from, least) {
				break
			}
			to = least
		}
		q.extend(from, to)
		from = to
	}
	for i := range q.cols {
		u := &q.cols[i]
		if u.length == 0 || u.reach < u.length || d.has(u.seq) {
			continue
		}
		d.rebuild(u.symbol[:u.length], u.seq, now)
		if !d.has(u.seq) { // not a valid packet: at least one symbol that covers it is wrong
			q.drop(func(e *equation) bool { _, covers := slices.BinarySearch(e.unknown, u.seq); return covers })
		}
	}
	for i := range q.cols {
		if d.has(q.cols[i].seq) {
			d.eliminate(q.cols[i].seq)
		}
	}
}

// remaining returns how many packets may have bytes after from, and how many symbols have.
func (q *equations) remaining(from int) (packets, rows int) {
	for i := range q.cols {
		if u := &q.cols[i]; u.length == 0 || u.length > from {
			packets++
		}
	}
	for rows < len(q.rows) && len(q.rows[rows].sum) > from {
		rows++
	}
	return packets, rows
}

// determine finds the packets whose bytes between from and to follow from the symbols that are long enough. It reports
// whether there are any whose earlier bytes are known.
func (q *equations) determine(from, to int) (news bool) {
	rows := 0
	for rows < len(q.rows) && len(q.rows[rows].sum) >= to {
		rows++
	}
	n := len(q.cols)
	width := (n + rows + rowStep - 1) &^ (rowStep - 1)
	q.rowsDone += rows
	for r, e := range q.rows[:rows] {
		clear(q.matrix[r][:width])
		q.matrix[r][n+r] = 1
		c, _ := slices.BinarySearchFunc(q.cols, e.unknown[0], func(u unknown, seq uint64) int { return int(int64(u.seq - seq)) })
		for _, seq := range e.unknown {
			for q.cols[c].seq != seq {
				c++
			}
			if u := &q.cols[c]; u.length == 0 || u.length > from {
				q.matrix[r][c] = coefficient(e.index, uint32(seq))
			}
		}
	}
	rank := 0
	for c := range q.cols {
		q.cols[c].row = -1
		p := rank
		for p < rows && q.matrix[p][c] == 0 {
			p++
		}
		if p == rows {
			continue
		}
		q.matrix[rank], q.matrix[p] = q.matrix[p], q.matrix[rank]
		left := c &^ (rowStep - 1) // everything before this column is zero
		pivot := q.matrix[rank][left:width]
		times := &products[inverse(pivot[c-left])]
		for i, v := range pivot {
			pivot[i] = times[v]
		}
		for r := range rows {
			if f := q.matrix[r][c]; f != 0 && r != rank {
				galois.GalMulSliceXor(f, pivot, q.matrix[r][left:width])
				q.rowsDone++
			}
		}
		q.cols[c].row = rank
		rank++
	}
	for c := range q.cols {
		u := &q.cols[c]
		if u.row < 0 || u.reach != from {
			u.row = -1
			continue
		}
		for other := c + 1; other < n; other++ { // there the pivots of the others are zero
			if q.matrix[u.row][other] != 0 {
				u.row = -1
				break
			}
		}
		news = news || u.row >= 0
	}
	return news
}

// extend computes the bytes between from and to of these packets.
func (q *equations) extend(from, to int) {
	for c := range q.cols {
		u := &q.cols[c]
		if u.row < 0 {
			continue
		}
		u.symbol = append(u.symbol[:from], make([]byte, to-from)...)
		for r, f := range q.matrix[u.row][len(q.cols):] {
			if r == len(q.rows) || len(q.rows[r].sum) < to {
				break
			}
			if f != 0 {
				galois.GalMulSliceXor(f, q.rows[r].sum[from:to], u.symbol[from:to])
				q.rowsDone++
			}
		}
		u.reach = to
		if u.length == 0 {
			if n, ok := wire.SymbolLength(u.symbol); ok {
				u.length = n
			}
		}
	}
}

func (q *equations) clear() {
	q.all, q.spare, q.seqs, q.coverage, q.rows, q.oldest, q.wait = nil, nil, nil, nil, nil, 0, 0
}
