package fec

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// FuzzEquations gives symbols and packets of any kind to the decoder of sliding windows, in any order. There must be no
// panic, memory and work stay bounded, and a packet that has arrived is not recovered again. Each step of a script has
// five octets: the kind and the time since the previous step, the position, the number of packets, an index or flow,
// and a length. A symbol takes its bytes from what follows.
func FuzzEquations(f *testing.F) {
	symbol := func(base, packets, index, length byte) []byte { return []byte{2, base, packets, index, length} }
	packet := func(seq, length byte) []byte { return []byte{3, seq, 0, 1, length} }
	f.Add(append(append(packet(1, 10), packet(3, 10)...), symbol(0, 4, 0, 3)...))
	f.Add(append(append(symbol(0, 60, 7, 40), symbol(4, 60, 8, 40)...), packet(9, 30)...))
	f.Add(append(append(symbol(0, 1, 7, 40), symbol(0, 1, 8, 3)...), symbol(250, 191, 64, 1)...))
	f.Add(append(append(packet(0, 1), symbol(0, 2, 0, 1)...), symbol(0, 2, 64, 1)...)) // the same row twice
	var many []byte
	for i := range byte(MaxEquations + 4) {
		many = append(many, symbol(i, 30+i/2, i, 200-i)...)
	}
	f.Add(many)
	f.Fuzz(func(t *testing.T, script []byte) {
		c, track := newCodec(), loss.NewTracker(500*ms)
		q := &c.dec.sliding
		first := track.Base + 1
		now := time.Second
		restored := func(got []wire.Inbound) {
			for i := range got {
				_, fresh := track.Receive(got[i].Header.LinkSeq, true, now)
				require.True(t, fresh, "made again")
				got[i].Packet.Release()
			}
			require.LessOrEqual(t, len(q.all), MaxEquations)
			unknown := make(map[uint64]bool)
			for _, e := range q.all {
				for _, seq := range e.unknown {
					unknown[seq] = true
				}
			}
			require.LessOrEqual(t, len(unknown), MaxUnknowns)
			require.LessOrEqual(t, q.rowsDone, MaxRows+2*MaxEquations*MaxUnknowns)
		}
		for steps := 0; len(script) >= 5 && steps < 400; steps++ {
			s := script[:5]
			script = script[5:]
			now += time.Duration(s[0]>>2) * ms
			seq := uint32(first) + uint32(s[1])
			if s[0]&1 == 0 {
				b := make([]byte, 6*int(s[4])+1)
				copy(b, script)
				body := wire.AppendParity(nil, wire.ParityHeader{Base: seq, Packets: int(s[2]) + 1, Index: int(s[3]), Span: 52 * ms}, b)
				h, b, err := wire.ParseParity(wire.Frame{Type: wire.TypeSliding, Body: body})
				if err != nil {
					continue
				}
				base := track.Extend(h.Base)
				track.Announce(h.Base+uint32(h.Packets)-1, now)
				restored(c.dec.addSlidingSymbol(base, &h, b, track, now))
				continue
			}
			in := wire.Inbound{Header: wire.Header{Flow: uint32(s[3]), LinkSeq: seq, Class: wire.ClassBase, AudioLevel: rtpstream.NoAudioLevel}, Packet: c.pool.Get(), Size: 12 + 5*int(s[4])}
			b := in.Packet.Buffer()[:in.Size]
			clear(b)
			copy(b, script)
			b[0], b[1] = 0x80, 96
			if in.Packet.Parse(in.Size) == nil {
				if at, fresh := track.Receive(seq, false, now); fresh {
					c.dec.keep(at, &in, now)
					if len(q.all) > 0 {
						restored(c.dec.removeArrived(at, now))
					}
				}
			}
			in.Packet.Release()
		}
		c.dec.Clear()
	})
}

// FuzzSliding sends packets of any length at any rate, and loses any of them and of their symbols. Every recovered
// packet must equal the one that was sent. Each octet stands for a packet: whether it arrives, whether the symbol
// before it arrives, and its length.
func FuzzSliding(f *testing.F) {
	f.Add([]byte{0, 20, 36, 5, 40, 60, 9, 24, 60, 60, 60, 60, 60, 60, 60, 60, 60, 60}, false, uint8(3))
	f.Add(make([]byte, 300), true, uint8(1))
	burst := make([]byte, 250)
	for i := range burst {
		burst[i] = byte(i*7) &^ 3
		if i%40 < 4 {
			burst[i] |= 1
		}
	}
	f.Add(burst, true, uint8(0))
	f.Add(burst, false, uint8(40))
	f.Fuzz(func(t *testing.T, packets []byte, bursts bool, pace uint8) {
		plan := Plan{0.02, 1}
		if bursts {
			plan = Plan{0.05, 4}
		}
		s, now := newSlidingTest(plan), time.Second
		for _, p := range packets[:min(len(packets), 600)] {
			now += time.Duration(pace)*ms/8 + 100*time.Microsecond
			path := linktest.NewGilbert(1, 0, 1)
			if p&2 != 0 {
				path = linktest.NewGilbert(1, 1, 1)
			}
			s.mend(t, path, now)
			s.seq++
			n := 12 + 18*int(p>>2)
			in := wire.Inbound{Header: wire.Header{Flow: 1, LinkSeq: uint32(s.seq), Class: wire.ClassBase, AudioLevel: rtpstream.NoAudioLevel}, Packet: s.pool.Get(), Size: n}
			b := in.Packet.Buffer()[:n]
			for i := range b {
				b[i] = byte(s.seq) + byte(i*i)
			}
			b[0], b[1] = 0x80, 96
			require.NoError(t, in.Packet.Parse(n))
			s.leave(in, p&1 != 0, now)
		}
		for _, in := range s.sent {
			in.Packet.Release()
		}
		s.dec.Clear()
	})
}
