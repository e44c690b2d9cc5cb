package receiver

import (
	"bytes"
	"testing"
	"time"

	"github.com/klauspost/reedsolomon"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// FuzzReceive passes datagrams to the receiving half of a link. There must be no panic, and no packet may contain bytes
// of another.
func FuzzReceive(f *testing.F) {
	half := make([]byte, 40)
	half[0] = 0x80
	f.Add(wire.AppendMedia(wire.AppendMedia(nil, &wire.Header{Flow: 1, LinkSeq: 1, Total: 80}, half, false), &wire.Header{Flow: 1, LinkSeq: 2, Total: 80, Second: true}, half, true))
	f.Add(wire.AppendMedia(nil, &wire.Header{Flow: 1, LinkSeq: 3000000}, half, true))
	symbol := wire.AppendSymbol(nil, &wire.Header{Flow: 1, LinkSeq: 1}, half)
	var galois reedsolomon.LowLevel
	galois.GalMulSlice(reedsolomon.Inv(wire.MaxWindow^1), bytes.Clone(symbol), symbol) // by the coefficient of packet 1 in the first symbol
	body := wire.AppendParity(nil, wire.ParityHeader{Base: 1, Packets: 1, Span: ms}, symbol)
	f.Add(append(wire.AppendHead(nil, wire.TypeSliding, len(body), true), body...))
	invalid := wire.AppendParity(nil, wire.ParityHeader{Base: 1 << 31, Packets: 128, Index: 39, Span: ms}, []byte{0xff, 0xff, 1})
	f.Add(append(wire.AppendHead(nil, wire.TypeSliding, len(invalid), true), invalid...))
	invalid = wire.AppendParity(nil, wire.ParityHeader{Base: 1, Packets: 192, Index: 63, Span: 255 * ms}, []byte{0x84, 0xff, 1})
	f.Add(append(wire.AppendHead(nil, wire.TypeSliding, len(invalid), true), invalid...))
	window := wire.ParityHeader{Base: 1, Packets: 2, Span: 50 * ms}
	both := wire.AppendMedia(nil, &wire.Header{Flow: 1, LinkSeq: 1, Class: wire.ClassBase}, half, false)
	for c := range symbol { // of packet 2, which is missing
		symbol[c] = 0xa5
	}
	sliding := wire.AppendParity(nil, window, symbol)
	both = append(append(both, wire.AppendHead(nil, wire.TypeSliding, len(sliding), false)...), sliding...)
	window.Index, window.Packets = 255, 192
	sliding = wire.AppendParity(nil, window, symbol[:1])
	f.Add(append(append(both, wire.AppendHead(nil, wire.TypeSliding, len(sliding), true)...), sliding...))
	f.Fuzz(func(t *testing.T, b []byte) {
		var pool rtpstream.Pool
		var stats stats.Counters
		r := New(500*time.Millisecond, &pool, &stats)
		for len(b) > 0 {
			fr, rest, err := wire.Next(b)
			if err != nil {
				return
			}
			if fr.Media() {
				_ = r.Take(fr, time.Second, true)
			}
			b = rest
		}
		r.ToRequest(2*time.Second, 0, nil)
		r.Close()
	})
}
