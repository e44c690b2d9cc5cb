package fec

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const never = time.Duration(1<<63 - 1)

// Limits of what is kept to recover lost packets.
const (
	maxKept    = 4096                   // packets
	parityIdle = 500 * time.Millisecond // without parity for this long, nothing is kept
)

// Limits of the work that a peer may cause with parity and lost packets. They are four times what a loss of 5 % in
// bursts needs at 100 Mbit/s (BenchmarkWorst in cascade/internal/receiver).
const (
	workRate = 2_500_000 // rows processed to recover lost packets, per second
	MaxWork  = 600_000   // … and saved up
)

// MissingPerRow is how many missing packets count as a row.
const MissingPerRow = 16

// Decoder keeps the packets that arrive while the peer sends parity, and recovers lost ones. It has no lock and no
// clock.
type Decoder struct {
	pool     *rtpstream.Pool
	stats    *stats.Counters
	symbolAt time.Duration // latest parity; 0 if there is none
	packets  []keptPacket  // by link sequence number; nil while there is no parity
	sliding  equations
	Work     ratelimit.Allowance // rows processed

	symbol   []byte
	restored []wire.Inbound
}

// NewDecoder returns a decoder that takes packets from pool.
func NewDecoder(pool *rtpstream.Pool, stats *stats.Counters) Decoder {
	return Decoder{pool: pool, stats: stats, Work: ratelimit.NewAllowance(workRate, MaxWork)}
}

// keptPacket owns a reference to its packet. The buffer starts with the RTP bytes of the frame.
type keptPacket struct {
	seq  uint64
	h    wire.Header
	pkt  *rtpstream.Packet
	size int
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
	switch {
	case len(d.sliding.all) == 0:
	case !able:
		d.sliding.drop(func(*equation) bool { return true })
	default:
		restored = d.removeArrived(seq, in.At)
	}
	return restored
}

// AddSymbol takes a parity symbol, of which base is the extended number of the first packet it covers. It returns the
// packets that this recovers, like AddPacket.
func (d *Decoder) AddSymbol(base uint64, in *wire.Inbound, t *loss.Tracker) []wire.Inbound {
	return d.addSlidingSymbol(base, &in.Parity, in.Packet.Buffer()[:in.Size], t, in.At)
}

// Patience returns how long a missing packet is left to parity before it is requested, 0 without parity.
func (d *Decoder) Patience(now time.Duration) time.Duration {
	if !d.Active(now) {
		return 0
	}
	return d.sliding.patience()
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

func (d *Decoder) has(seq uint64) bool {
	s := &d.packets[seq%maxKept]
	return s.seq == seq && s.pkt != nil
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
}
