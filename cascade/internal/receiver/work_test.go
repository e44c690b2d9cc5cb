package receiver

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klauspost/reedsolomon"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// halfLink is a link without lanes that gets the most expensive input.
type halfLink struct {
	rx    *Receiver
	tx    *sender.Sender
	stats *stats.Counters
	now   time.Duration
}

func newHalfLink(tb testing.TB) *halfLink {
	v := &halfLink{stats: new(stats.Counters), now: time.Second}
	v.rx = New(500*time.Millisecond, new(rtpstream.Pool), v.stats)
	v.tx = sender.New(sender.Config{QueueBytes: 1 << 20, QueueDelay: 60 * ms, AudioQueueDelay: 60 * ms, SuspectAfter: 300 * ms}, v.stats, nil)
	tb.Cleanup(v.rx.Close)
	return v
}

// take handles a datagram of frames.
func (v *halfLink) take(tb testing.TB, b []byte) {
	for len(b) > 0 {
		f, rest, err := wire.Next(b)
		require.NoError(tb, err)
		b = rest
		switch f.Type {
		case wire.TypeNack:
			var entries [wire.MaxNackEntries]wire.NackEntry
			n, err := wire.ParseNack(f.Body, &entries)
			require.NoError(tb, err)
			if !v.tx.Retransmit(entries[:n], v.now, 0) {
				v.stats.Drop(stats.DropOverwork)
			}
		case wire.TypeProbe:
			p, err := wire.ParseProbe(f.Body)
			require.NoError(tb, err)
			v.rx.Announce(p.Highest, v.now)
		default:
			require.NoError(tb, v.rx.Take(f, v.now, true))
		}
	}
}

// worstFrames returns the most expensive frames of each kind. Each function gets the number of the frame.
func worstFrames() map[string]func(i int) []byte {
	rng := rand.New(rand.NewPCG(4, 4))
	noise := make([]byte, wire.MaxSymbolBytes)
	for i := range noise {
		noise[i] = byte(rng.Uint32())
	}
	var packets [fec.MaxUnknowns][]byte // longer than any symbol, so that their ends are searched for again and again
	for i := range packets {
		packets[i] = make([]byte, 1200)
		for j := range packets[i] {
			packets[i][j] = byte(rng.Uint32())
		}
		binary.BigEndian.PutUint16(packets[i], 1400)
	}
	var galois reedsolomon.LowLevel
	return map[string]func(int) []byte{
		"sliding noise": func(i int) []byte {
			return linktest.SlidingFrame(1, fec.MaxUnknowns, i, append([]byte{byte(i), byte(i >> 8)}, noise[:1150+i%30]...))
		},
		"sliding without an end": func(i int) []byte {
			sum := make([]byte, 1200)
			for p := range packets {
				galois.GalMulSliceXor(reedsolomon.Inv(byte(fec.MaxPackets+i%256%fec.MaxSymbols)^byte((1+p)%fec.MaxPackets)), packets[p], sum)
			}
			return linktest.SlidingFrame(1, fec.MaxUnknowns, i, sum)
		},
		"sliding by the byte": func(i int) (b []byte) {
			if i == 0 {
				return linktest.SlidingFrame(1, 1, 0, []byte{0})
			}
			if i < fec.MaxPackets {
				return linktest.MediaFrame(1, uint32(i), linktest.RTP(uint16(i), 1000))
			}
			for j := range 60 {
				body := wire.AppendParity(nil, wire.ParityHeader{Base: 1, Packets: 192, Index: (60*i + j) % 256, Span: 255 * ms}, []byte{byte(j)})
				b = append(wire.AppendHead(b, wire.TypeSliding, len(body), false), body...)
			}
			return b
		},
		"NACKs": func(i int) (b []byte) {
			for range 4 {
				b = append(b, linktest.FullNACK(uint32(i), 33)...)
			}
			return b
		},
		"jumps": func(i int) (b []byte) {
			for j := range 60 {
				b = append(b, wire.AppendProbe(nil, wire.Probe{Sent: time.Second, Highest: uint32(60*i+j) * 600})...)
			}
			return b
		},
		"media without payload": func(i int) (b []byte) {
			for j := range 40 {
				b = wire.AppendMedia(b, &wire.Header{Flow: 1, LinkSeq: uint32(1 + 2*(40*i+j)), Class: wire.ClassRest, AudioLevel: 255}, linktest.RTP(uint16(2*(40*i+j)), 12), false)
			}
			return b
		},
	}
}

// Invented frames cost no more than the allowance of the peer, in steps: ten thousand datagrams at once, and as many in
// a second.
func TestWorstFramesStayWithinTheAllowance(t *testing.T) {
	testneed.WithoutRace(t)
	for name, frame := range worstFrames() {
		t.Run(name, func(t *testing.T) {
			v := newHalfLink(t)
			const datagrams = 10_000
			for i := range datagrams {
				v.take(t, frame(i))
				if i >= datagrams/2 {
					v.now += 2 * time.Second / datagrams
				}
				require.Greater(t, v.rx.fec.Work.Left, -2.0*fec.MaxRows, "the last may overdraw it")
				require.Greater(t, v.tx.Requests.Left, -2.0*33*wire.MaxNackEntries)
				symbols, packets := v.rx.fec.Unsolved()
				require.LessOrEqual(t, symbols, fec.MaxEquations)
				require.LessOrEqual(t, packets, fec.MaxUnknowns)
			}
		})
	}
}

// Invalid symbols over 64 missing packets are solved once, not with each new symbol: the result is no packet, so the
// symbols are dropped.
func TestInvalidSymbolsAreSolvedOnce(t *testing.T) {
	v := newHalfLink(t)
	frame := worstFrames()["sliding noise"]
	for i := range 1000 {
		v.take(t, frame(i))
	}
	require.Less(t, fec.MaxWork-v.rx.fec.Work.Left, 1000*400.0)
}

// BenchmarkWorst measures the most expensive datagram of each kind, while it is allowed and when the allowance is used
// up.
//
// On the machine of docs/planning/performance.md, the worst datagram of a malicious node takes 199 µs while its allowance
// lasts, and 50 µs afterwards. The repair of 5 % of loss in bursts at 100 Mbit/s needs a fifth of the allowance.
func BenchmarkWorst(b *testing.B) {
	for name, frame := range worstFrames() {
		var made [1024][]byte
		for i := range made {
			made[i] = frame(i)
		}
		for how, left := range map[string]float64{"allowed": 1, "refused": 0} {
			b.Run(name+"/"+how, func(b *testing.B) {
				v := newHalfLink(b)
				steps, i := 0.0, 0
				for b.Loop() {
					v.rx.fec.Work.Left, v.tx.Requests.Left = left*fec.MaxWork, left*sender.MaxRequests
					v.take(b, made[i%len(made)])
					steps += left*(fec.MaxWork+sender.MaxRequests) - v.rx.fec.Work.Left - v.tx.Requests.Left
					if i++; i%len(made) == 0 {
						b.StopTimer()
						v.rx.Close()
						v = newHalfLink(b)
						b.StartTimer()
					}
				}
				if left > 0 {
					b.ReportMetric(steps/float64(b.N), "steps/op")
				}
			})
		}
	}
}
