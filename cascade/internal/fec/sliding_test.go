package fec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// slidingTest is an encoder, a decoder with its tracker, and the path between them.
type slidingTest struct {
	*codec
	track *loss.Tracker
	enc   SlidingEncoder
	sent  map[uint64]wire.Inbound // not arrived yet
	at    map[uint64]time.Duration
	bytes int // of parity
	late  []time.Duration
	sizes []int
	media int     // bytes of what is protected
	least float64 // lowest allowance seen
	spent float64
}

func newSlidingTest(plan Plan) *slidingTest {
	s := &slidingTest{codec: newCodec(), track: loss.NewTracker(500 * ms), sent: make(map[uint64]wire.Inbound), at: make(map[uint64]time.Duration)}
	s.enc.Follow(NewLadder(plan))
	s.seq = s.track.Base
	return s
}

// leave sends a packet, which may be lost.
func (s *slidingTest) leave(in wire.Inbound, lost bool, now time.Duration) {
	s.sent[s.seq], s.at[s.seq] = in, now
	s.enc.Add(s.seq, &in.Header, s.raw(&in), now)
	if !lost {
		s.arrive(in, now)
	}
}

func (s *slidingTest) arrive(in wire.Inbound, now time.Duration) {
	seq, fresh := s.track.Receive(in.Header.LinkSeq, false, now)
	if fresh {
		s.dec.keep(seq, &in, now)
		s.there(seq, now)
		s.restored(s.dec.removeArrived(seq, now), now)
	}
}

func (s *slidingTest) there(seq uint64, now time.Duration) {
	s.late = append(s.late, now-s.at[seq])
	in := s.sent[seq]
	s.sizes = append(s.sizes, in.Size)
	in.Packet.Release()
	delete(s.sent, seq)
}

// restored compares recovered packets with those that were sent.
func (s *slidingTest) restored(got []wire.Inbound, now time.Duration) {
	for i := range got {
		seq, fresh := s.track.Receive(got[i].Header.LinkSeq, true, now)
		if !fresh {
			panic("restored what is here")
		}
		want := s.sent[seq]
		want.Header.Retransmission = true
		if want.Header != got[i].Header || !slices.Equal(s.raw(&want), s.raw(&got[i])) {
			panic("restored another packet")
		}
		s.there(seq, now)
		got[i].Packet.Release()
	}
}

// mend sends the symbols that are due. Some of them are lost.
func (s *slidingTest) mend(t *testing.T, path *linktest.Gilbert, now time.Duration) {
	for now >= s.enc.symbolDue && s.enc.Planned > 0 {
		h, symbol, ok := s.enc.Symbol(now)
		if !ok {
			continue
		}
		body := wire.AppendParity(nil, h, symbol)
		s.bytes += len(body)
		if path.Lost() {
			continue
		}
		h, symbol, err := wire.ParseParity(wire.Frame{Type: wire.TypeSliding, Body: body})
		require.NoError(t, err)
		base := s.track.Extend(h.Base)
		s.track.Announce(h.Base+uint32(h.Packets)-1, now)
		s.restored(s.dec.addSlidingSymbol(base, &h, symbol, s.track, now), now)
	}
}

// TestSlidingWindow runs the code on paths with losses. Recovered packets must equal those that were sent, and be in
// time.
func TestSlidingWindow(t *testing.T) {
	testneed.WithoutRace(t)
	for name, x := range map[string]struct {
		loss, burst, residual, audio, overhead, rate float64
		packets                                      int
	}{
		"2 % random, 20 Mbit/s":         {0.02, 1, 0.00006, 0.0001, 0.09, 20e6, 200_000},
		"2 % random, 2 Mbit/s":          {0.02, 1, 0.0009, 0.0004, 0.2, 2e6, 60_000},
		"0.1 % random, 20 Mbit/s":       {0.001, 1, 0.00005, 0.0001, 0.025, 20e6, 60_000},
		"5 % in bursts of 4, 20 Mbit/s": {0.05, 4, 0.0030, 0.002, 0.225, 20e6, 60_000},
		"5 % in bursts of 4, 60 Mbit/s": {0.05, 4, 0.0030, 0.002, 0.225, 60e6, 30_000},
	} {
		t.Run(name, func(t *testing.T) {
			const seeds = 3
			residual, audio := 0.0, 0.0 // means, since one window that fails loses several packets
			for seed := range uint64(seeds) {
				r, a, overhead := simulateSliding(t, x.loss, x.burst, x.rate, seed, x.packets)
				t.Logf("residual %.4f %%, audio %.4f %%, overhead %.1f %%", 100*r, 100*a, 100*overhead)
				residual, audio = residual+r/seeds, audio+a/seeds
				require.LessOrEqual(t, overhead, x.overhead)
			}
			require.LessOrEqual(t, residual, x.residual)
			require.LessOrEqual(t, audio, x.audio)
		})
	}
}

func simulateSliding(t *testing.T, loss, burst, rate float64, seed uint64, packets int) (residual, audioResidual, overhead float64) {
	s := runSliding(t, loss, burst, rate, seed, packets)
	left, audio, leftAudio := 0, 0, 0
	for i, late := range s.late {
		if s.sizes[i] <= shortSymbol {
			audio++
			if late > 60*ms {
				leftAudio++
			}
		}
		if late > 60*ms {
			left++
		}
	}
	return float64(left) / float64(packets), float64(leftAudio) / float64(audio), float64(s.bytes) / float64(s.media)
}

func runSliding(t *testing.T, loss, burst, rate float64, seed uint64, packets int) *slidingTest {
	rng := rand.New(rand.NewPCG(seed, 5))
	path := linktest.NewGilbert(seed, loss, burst)
	s := newSlidingTest(PlanFor(150*ms, loss, burst))
	s.least = MaxWork
	at := time.Duration(0)
	for range packets {
		n := linktest.MixedLength(rng)
		at += time.Duration(float64(n*8) / rate * float64(time.Second))
		s.dec.Work.Open(at)
		before := s.dec.Work.Left
		s.mend(t, path, at)
		s.seq++
		in := wire.Inbound{Header: wire.Header{Flow: 1, LinkSeq: uint32(s.seq), Class: wire.ClassBase, AudioLevel: rtpstream.NoAudioLevel}, Packet: s.pool.Get(), Size: n}
		b := in.Packet.Buffer()[:n]
		for i := range b {
			b[i] = byte(s.seq) + byte(i*i)
		}
		b[0], b[1] = 0x80, 96
		require.NoError(t, in.Packet.Parse(n))
		s.media += n
		s.leave(in, path.Lost(), at)
		for seq, in := range s.sent {
			if at-s.at[seq] > 210*ms { // retransmitted
				s.arrive(in, at)
			}
		}
		s.spent += before - s.dec.Work.Left
		s.least = min(s.least, s.dec.Work.Left)
	}
	return s
}

// The packets that a symbol covers may arrive in any order, before or after it, and may be of any kind and length.
func TestSlidingSymbolsRestoreAnyPackets(t *testing.T) {
	testneed.WithoutRace(t)
	s := newSlidingTest(Plan{loss: 0.05, burst: 4})
	path := linktest.NewGilbert(1, 0, 1)
	var held []wire.Inbound
	at := ms
	for i := range 3000 {
		at += 500 * time.Microsecond
		in := s.packet()
		switch s.rng.IntN(12) {
		case 0:
			s.leave(in, true, at)
		case 1: // arrives later
			s.leave(in, true, at)
			held = append(held, in)
		default:
			s.leave(in, false, at)
		}
		if len(held) > 3 {
			if _, missing := s.sent[uint64(held[0].Header.LinkSeq)+s.track.Base]; missing {
				s.arrive(held[0], at)
			}
			held = held[1:]
		}
		if i > 200 {
			s.mend(t, path, at)
		}
		require.LessOrEqual(t, len(s.dec.sliding.all), MaxEquations)
	}
	require.Less(t, len(s.sent), 150, "the first of them, and the last")
	require.Greater(t, len(s.late), 2800)
	for _, in := range s.sent {
		in.Packet.Release()
	}
	s.dec.Clear()
	require.Empty(t, s.dec.sliding.all)
}

// Whatever a peer sends, memory and work are bounded.
func TestInvalidSlidingSymbols(t *testing.T) {
	s := newSlidingTest(Plan{loss: 0.05, burst: 4})
	rng := rand.New(rand.NewPCG(4, 4))
	symbol := make([]byte, maxSymbolBytes)
	for i := range symbol {
		symbol[i] = byte(rng.Uint32())
	}
	for i := range 2000 {
		base := s.track.Base + 1 + uint64(i/3)
		h := wire.ParityHeader{Packets: 1 + rng.IntN(MaxPackets), Index: rng.IntN(256), Span: 255 * ms}
		s.track.Announce(uint32(base-s.track.Base)+uint32(h.Packets)-1, ms)
		for _, in := range s.dec.addSlidingSymbol(base, &h, symbol[:1+rng.IntN(maxSymbolBytes)], s.track, ms) {
			in.Packet.Release()
		}
		require.LessOrEqual(t, len(s.dec.sliding.all), MaxEquations)
		require.LessOrEqual(t, len(s.dec.sliding.spare), MaxEquations+2)
		require.LessOrEqual(t, len(s.dec.sliding.seqs), MaxUnknowns)
		require.Less(t, s.dec.sliding.rowsDone, MaxRows+2*MaxEquations*MaxUnknowns)
	}
	s.dec.Clear()
}

// While the number of symbols per window changes, every few successive symbols contain their share of long ones.
func TestLengthsAreSpreadEvenly(t *testing.T) {
	var e SlidingEncoder
	e.Follow(NewLadder(Plan{loss: 0.02, burst: 1}))
	h := wire.Header{Flow: 1}
	rng := rand.New(rand.NewPCG(3, 9))
	rtp := make([]byte, 1150)
	now := ms
	var long, due []float64 // long symbols so far, and how many there should be
	for seq := uint64(1); seq < 20_000; seq++ {
		size := 1150
		if seq%3 == 0 {
			size = 120
		}
		if seq/40%2 == 0 { // bursts with pauses between them
			now += 200 * time.Microsecond
		} else {
			now += time.Duration(300+rng.IntN(400)) * time.Microsecond
		}
		e.Add(seq, &h, rtp[:size], now)
		for now >= e.symbolDue {
			_, symbol, ok := e.Symbol(now)
			require.True(t, ok)
			share := 0
			for _, s := range e.sizes[:e.count] {
				if s > 600 {
					share++
				}
			}
			is := 0.0
			if len(symbol) > 600 {
				is = 1
			}
			long, due = append(long, is), append(due, float64(share)/float64(e.count))
		}
	}
	require.Greater(t, len(long), 1000)
	for from := 0; from+30 < len(long); from++ {
		have, want := 0.0, 0.0
		for i := from; i < from+30; i++ {
			have, want = have+long[i], want+due[i]
		}
		require.InDelta(t, want, have, 3.5) // steps taken from the first size each time leave 4.3
	}
}

// Cameras send frames in bursts. The number of symbols between two packets depends more on the packets than on the
// time. There are symbols during a pause as well.
func TestSymbolsFollowPackets(t *testing.T) {
	var e SlidingEncoder
	e.Follow(NewLadder(Plan{loss: 0.02, burst: 1}))
	h := wire.Header{Flow: 1}
	rtp := make([]byte, 1150)
	now, seq := ms, uint64(0)
	var burst, calm int
	take := func(n *int) {
		for now >= e.symbolDue && e.Planned > 0 {
			if _, _, ok := e.Symbol(now); ok {
				*n++
			}
		}
	}
	for range 100 {
		for range 66 { // packets for 11 ms …
			seq++
			now += ms / 6
			take(&burst)
			e.Add(seq, &h, rtp, now)
		}
		for range 22 { // … and none for 22 ms
			now += ms
			take(&calm)
		}
	}
	require.Greater(t, float64(burst), 1.5*float64(calm), "a third of the time, all of the packets")
	last := 0
	for range 60 { // after the last packet
		now += ms
		take(&last)
	}
	require.GreaterOrEqual(t, last, 3, "what came last has symbols too")
}

func TestStrideGoesEverywhere(t *testing.T) {
	for n := 1; n <= MaxSymbols; n++ {
		been := make(map[int]bool)
		for i := range n {
			been[i*stride(n)%n] = true
		}
		require.Len(t, been, n)
	}
}

func BenchmarkSliding(b *testing.B) {
	for name, plan := range map[string]Plan{"thousandth": {0.001, 1}, "random": {0.02, 1}, "bursts": {0.05, 4}} {
		b.Run(name, func(b *testing.B) {
			var e SlidingEncoder
			e.Follow(NewLadder(plan))
			h := wire.Header{Flow: 1}
			rtp := make([]byte, 1150)
			b.ReportAllocs()
			var i uint64
			for b.Loop() {
				i++
				now := time.Duration(i) * 430 * time.Microsecond
				e.Add(i, &h, rtp, now)
				for now >= e.symbolDue {
					e.Symbol(now)
				}
			}
		})
	}
}

// A packet that arrives after a long time without parity is not kept, although symbols that cover it may be.
func TestSlidingWindowIsForgotten(t *testing.T) {
	s := newSlidingTest(PlanFor(150*ms, 0.02, 1))
	now, n := ms, 0
	for ; len(s.dec.sliding.all) == 0; n++ { // three of four packets are lost: no symbol can recover them
		require.Less(t, n, 1000)
		s.leave(s.packet(), n%4 != 0, now)
		s.mend(t, linktest.NewGilbert(1, 0, 1), now)
		now += 400 * time.Microsecond
	}
	wanting := s.dec.sliding.all[0].unknown[0]
	s.arrive(s.sent[wanting], now+2*parityIdle)
	require.False(t, s.dec.has(wanting))
}

// Repair of a loss that is higher than parity is made for is expensive, but no frame of a correct peer is refused.
func TestHonestRepairIsWithinTheAllowance(t *testing.T) {
	testneed.WithoutRace(t)
	for _, x := range []struct{ loss, burst, rate, left float64 }{
		{0.05, 4, 60e6, 0.75},
		{0.05, 4, 100e6, 0.75},
		{0.10, 4, 100e6, 0.25},
		{0.20, 4, 100e6, 0.25},
	} {
		t.Run(fmt.Sprintf("%v in bursts of %v at %v Mbit a second", x.loss, x.burst, x.rate/1e6), func(t *testing.T) {
			s := runSliding(t, x.loss, x.burst, x.rate, 1, 10_000)
			t.Logf("%.0f steps at most of %d saved up, %.0f a packet", MaxWork-s.least, MaxWork, s.spent/10_000)
			require.Greater(t, s.least, x.left*MaxWork)
		})
	}
}
