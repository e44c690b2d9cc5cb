package wire

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// maxPartials bounds how many RTP packets may wait for their other half.
const maxPartials = 64

// Reassembler joins the two halves of RTP packets that did not fit a datagram. The halves have consecutive link
// sequence numbers, and the first of these identifies the packet. It has no lock and no clock, and must get each half
// only once.
type Reassembler struct {
	partials [maxPartials]partial
	pool     *rtpstream.Pool
	stats    *stats.Counters
}

// NewReassembler returns a reassembler that takes its packets from a pool and counts what it drops.
func NewReassembler(pool *rtpstream.Pool, counts *stats.Counters) Reassembler {
	return Reassembler{pool: pool, stats: counts}
}

// Waiting returns how many halves wait for the other.
func (r *Reassembler) Waiting() (n int) {
	for i := range r.partials {
		if r.partials[i].pkt != nil {
			n++
		}
	}
	return n
}

type partial struct {
	pkt   *rtpstream.Packet // owned; its buffer holds one half at its place
	seq   uint64            // of the first half
	total int
	cut   int  // where the second half begins
	half  bool // the half that has arrived: false is the first
	since time.Duration
}

// Add takes one half. It returns the whole packet with a reference for the caller, or nil while the other half is
// missing. Halves that do not fit together are dropped.
func (r *Reassembler) Add(seq uint64, h *Header, rtp []byte, now time.Duration) *rtpstream.Packet {
	first, cut := seq, len(rtp)
	if h.Second {
		first, cut = seq-1, int(h.Total)-len(rtp)
	}
	p := &r.partials[first%maxPartials]
	if p.pkt != nil && p.seq != first {
		r.drop(p)
	}
	if p.pkt == nil {
		*p = partial{pkt: r.pool.Get(), seq: first, total: int(h.Total), cut: cut, half: h.Second, since: now}
		r.place(p, h.Second, rtp)
		return nil
	}
	if p.half == h.Second || p.cut != cut || p.total != int(h.Total) {
		r.drop(p)
		return nil
	}
	r.place(p, h.Second, rtp)
	pkt := p.pkt
	total := p.total
	*p = partial{}
	if pkt.Parse(total) != nil {
		r.stats.Drop(stats.DropGarbage)
		pkt.Release()
		return nil
	}
	return pkt
}

func (r *Reassembler) place(p *partial, second bool, rtp []byte) {
	if second {
		copy(p.pkt.Buffer()[p.cut:p.total], rtp)
	} else {
		copy(p.pkt.Buffer()[:p.cut], rtp)
	}
}

// Expire drops halves older than maxAge.
func (r *Reassembler) Expire(now, maxAge time.Duration) {
	for i := range r.partials {
		if p := &r.partials[i]; p.pkt != nil && now-p.since > maxAge {
			r.drop(p)
		}
	}
}

func (r *Reassembler) drop(p *partial) {
	p.pkt.Release()
	*p = partial{}
	r.stats.Drop(stats.DropReassembly)
}

// Clear drops everything.
func (r *Reassembler) Clear() {
	for i := range r.partials {
		if p := &r.partials[i]; p.pkt != nil {
			r.drop(p)
		}
	}
}
