package fec

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/rtpstream"
	"github.com/meridian-sfu/meridian/internal/testneed"
)

const ms = time.Millisecond

func TestCauchyMatrixInverts(t *testing.T) {
	testneed.WithoutRace(t)
	rng := rand.New(rand.NewPCG(3, 4))
	for i := range 300 {
		code := []Code{EvenCode, GradedCode}[i%2]
		m := 1 + rng.IntN(code.parity)
		rows, columns := rng.Perm(code.parity)[:m], rng.Perm(code.packets)[:m]
		var inv matrix
		inv.invert(code, rows, columns)
		for i := range m {
			for j := range m {
				var sum byte
				for k := range m {
					sum ^= products[inv[i][k]][code.coefficient(rows[k], columns[j])]
				}
				want := byte(0)
				if i == j {
					want = 1
				}
				require.Equal(t, want, sum)
			}
		}
	}
}

// codec is an encoder and a decoder with packets for both.
type codec struct {
	enc   BlockEncoder
	dec   Decoder
	pool  rtpstream.Pool
	stats stats.Counters
	rng   *rand.Rand
	seq   uint64
}

func newCodec() *codec {
	c := &codec{rng: rand.New(rand.NewPCG(9, 9))}
	c.dec = NewDecoder(&c.pool, &c.stats)
	c.dec.packets, c.dec.symbolAt = make([]keptPacket, maxKept), 1
	return c
}

// packet returns the packet of the next frame, sometimes one half of a packet.
func (c *codec) packet() wire.Inbound {
	c.seq++
	in := wire.Inbound{Header: wire.Header{
		Flow: uint32(1 + c.rng.IntN(200)), LinkSeq: uint32(c.seq), Encoding: uint8(c.rng.IntN(4)), Marker: c.rng.IntN(2) == 0,
		Class: wire.ClassBase, Temporal: uint8(c.rng.IntN(3)), AudioLevel: rtpstream.NoAudioLevel,
	}}
	in.Packet, in.Size = c.pool.Get(), 60+c.rng.IntN(1100)
	b := in.Packet.Buffer()[:in.Size]
	for i := range b {
		b[i] = byte(c.rng.Uint32())
	}
	b[0] = 0x80
	if c.rng.IntN(10) == 0 {
		in.Header.Total, in.Header.Second = uint16(in.Size+100), c.rng.IntN(2) == 0
	} else if err := in.Packet.Parse(in.Size); err != nil {
		panic(err)
	}
	return in
}

func (c *codec) raw(in *wire.Inbound) []byte { return in.Packet.Buffer()[:in.Size] }

// send returns a block of n packets, the header of its parity and the bodies of the parity frames.
func (c *codec) send(n int, code Code, plan Plan) (sent []wire.Inbound, h wire.ParityHeader, bodies [][]byte) {
	c.enc = BlockEncoder{LastPackets: n, credit: 1e9}
	c.enc.Follow(NewLadder(plan), code)
	sent = make([]wire.Inbound, n)
	for i := range sent {
		sent[i] = c.packet()
		c.enc.Add(c.seq, &sent[i].Header, c.raw(&sent[i]), ms)
	}
	c.enc.credit = 1e9
	h = c.enc.Finish()
	for i := range h.Parity {
		h.Index = i
		bodies = append(bodies, wire.AppendParity(nil, h, c.enc.rows[i][:c.enc.sizes[i]]))
	}
	return sent, h, bodies
}

// arrives gives a parity frame to the decoder.
func (c *codec) arrives(t *testing.T, h wire.ParityHeader, body []byte) (b *block, got []wire.Inbound) {
	return c.arrivesAt(t, uint64(h.Base), h, body)
}

// arrivesAt does so for a block that begins at an extended number.
func (c *codec) arrivesAt(t *testing.T, base uint64, h wire.ParityHeader, body []byte) (b *block, got []wire.Inbound) {
	h2, symbol, err := wire.ParseParity(wire.Frame{Type: h.Type(), Body: body})
	require.NoError(t, err)
	p := c.pool.Get()
	defer p.Release()
	copy(p.Buffer(), symbol)
	if b = c.dec.addBlockSymbol(base, &h2, p, len(symbol), ms); b != nil {
		got = append(got, c.dec.solveBlock(b, ms)...)
	}
	return b, got
}

func (c *codec) verify(t *testing.T, sent, got []wire.Inbound, lost map[int]bool) {
	for i := range got {
		j := int(got[i].Header.LinkSeq - sent[0].Header.LinkSeq)
		require.True(t, lost[j])
		delete(lost, j)
		want := sent[j].Header
		want.Retransmission = true
		require.Equal(t, want, got[i].Header)
		require.True(t, bytes.Equal(c.raw(&sent[j]), c.raw(&got[i])))
		got[i].Packet.Release()
	}
}

func TestParityRestoresAnyLostPackets(t *testing.T) {
	c := newCodec()
	for round := range 60 {
		n := 1 + c.rng.IntN(EvenCode.packets)
		sent, h, bodies := c.send(n, EvenCode, Plan{loss: 0.05, burst: 4})
		lost := make(map[int]bool)
		for _, i := range c.rng.Perm(n)[:min(n, h.Parity)] {
			lost[i] = true
		}
		for i := range sent {
			if !lost[i] {
				c.dec.keep(uint64(sent[i].Header.LinkSeq), &sent[i], ms)
			}
		}
		for _, i := range c.rng.Perm(h.Parity) {
			_, got := c.arrives(t, h, bodies[i])
			c.verify(t, sent, got, lost)
		}
		require.Empty(t, lost, "round %d: of %d, %d parity", round, n, h.Parity)
		for i := range sent {
			sent[i].Packet.Release()
		}
	}
}

// Whichever packets and symbols of a graded block are lost, exactly those packets are recovered that the lengths allow.
// After retransmissions, all are.
func TestGradedParityRestoresWhatLengthsAllow(t *testing.T) {
	testneed.WithoutRace(t)
	c := newCodec()
	restored, partly := 0, 0
	for round := range 200 {
		n := 2 + c.rng.IntN(GradedCode.packets-1)
		sent, h, bodies := c.send(n, GradedCode, Plan{loss: 0.05, burst: 4})
		require.LessOrEqual(t, h.Parity, GradedCode.parity)
		lost := make(map[int]bool)
		var lens, sizes []int
		for _, i := range c.rng.Perm(n)[:c.rng.IntN(min(n, h.Parity)+1)] {
			lost[i] = true
			lens = append(lens, wire.SymbolBytes(&sent[i].Header, sent[i].Size))
		}
		for i := range sent {
			if !lost[i] {
				c.dec.keep(uint64(sent[i].Header.LinkSeq), &sent[i], ms)
			}
		}
		was := len(lost)
		var b *block
		for _, i := range c.rng.Perm(h.Parity)[:h.Parity-c.rng.IntN(h.Parity/4+1)] {
			sizes = append(sizes, c.enc.sizes[i])
			at, got := c.arrives(t, h, bodies[i])
			if at != nil {
				b = at
			}
			c.verify(t, sent, got, lost)
		}
		require.Len(t, lost, leftOver(lens, sizes), "round %d: %d of %d lost, symbols %v", round, was, n, sizes)
		restored += was - len(lost)
		if len(lost) > 0 && len(lost) < was {
			partly++
		}
		for i := range sent { // the others are retransmitted
			if lost[i] && b != nil {
				delete(lost, i)
				c.dec.keep(uint64(sent[i].Header.LinkSeq), &sent[i], ms)
				c.verify(t, sent, c.dec.solveBlock(b, ms), lost)
			}
		}
		require.True(t, b == nil || len(lost) == 0 && b.done)
		for i := range sent {
			sent[i].Packet.Release()
		}
	}
	require.NotZero(t, restored)
	require.NotZero(t, partly, "blocks of which the short packets came back")
}

// leftOver returns how many missing packets of these lengths cannot be recovered by symbols of these sizes.
func leftOver(lost, sizes []int) int {
	slices.SortFunc(sizes, func(a, b int) int { return b - a })
	missing := append([]int(nil), lost...)
	for from := 0; len(missing) > 0; {
		if len(sizes) < len(missing) || sizes[len(missing)-1] <= from {
			break
		}
		from = sizes[len(missing)-1]
		missing = slices.DeleteFunc(missing, func(n int) bool { return n <= from })
	}
	return len(missing)
}

// TestLadder compares the ladder with losses drawn from the path that it is made for.
func TestLadder(t *testing.T) {
	testneed.WithoutRace(t)
	for _, plan := range []Plan{{0.02, 1}, {0.05, 4}, {0.001, 1}} {
		l := NewLadder(plan)
		for _, n := range []int{10, 60, 128} {
			for _, goal := range []float64{0.01, 0.002} {
				m := l.symbols(rungOf(goal), n)
				if m == MaxSymbols {
					continue
				}
				path, left := linktest.NewGilbert(1, plan.loss, plan.burst), 0
				const rounds = 20_000
				for range rounds {
					lost := 0
					for range n + m {
						if path.Lost() {
							lost++
						}
					}
					if lost > m {
						left += lost
					}
				}
				got := float64(left) / rounds / float64(n+m)
				require.Less(t, got, 1.25*goal, "%v: %d symbols for %d", plan, m, n)
			}
		}
		require.True(t, l.Fits(Plan{plan.loss * 1.02, plan.burst}))
		require.False(t, l.Fits(Plan{plan.loss * 1.05, plan.burst}))
		require.False(t, l.Fits(Plan{}))
	}
	require.Nil(t, NewLadder(Plan{}))
	require.True(t, NewLadder(Plan{}).Fits(Plan{}))
}

// TestResidualLossOfTheCode simulates the code for blocks on a path with losses. The previous release gets only blocks.
// Packets are those of cameras and microphones, and parity symbols leave between the packets of the next block.
func TestResidualLossOfTheCode(t *testing.T) {
	testneed.WithoutRace(t)
	for name, x := range map[string]struct {
		loss, burst, residual, audio, overhead float64
		rate                                   int
	}{
		"2 % random, 20 Mbit/s":         {0.02, 1, 0.0002, 0.0002, 0.085, 20e6}, // one more block that fails adds 0.007 %
		"2 % random, 2 Mbit/s":          {0.02, 1, 0.0012, 0.0006, 0.21, 2e6},
		"0.1 % random, 20 Mbit/s":       {0.001, 1, 0.0001, 0.0001, 0.03, 20e6},
		"5 % in bursts of 4, 20 Mbit/s": {0.05, 4, 0.0080, 0.003, 0.229, 20e6},
		"5 % in bursts of 4, 60 Mbit/s": {0.05, 4, 0.0080, 0.003, 0.229, 60e6},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2) {
				residual, audio, overhead := simulateCode(x.loss, x.burst, x.rate, seed, 200_000)
				t.Logf("residual %.4f %%, audio %.4f %%, overhead %.1f %%", 100*residual, 100*audio, 100*overhead)
				require.LessOrEqual(t, residual, x.residual)
				require.LessOrEqual(t, audio, x.audio)
				require.LessOrEqual(t, overhead, x.overhead)
			}
		})
	}
}

// simulateCode counts losses and does not compute symbols.
func simulateCode(loss, burst float64, rate int, seed uint64, packets int) (residual, audioResidual, overhead float64) {
	rng := rand.New(rand.NewPCG(seed, 5))
	path := linktest.NewGilbert(seed, loss, burst)
	ladder := NewLadder(PlanFor(150*ms, loss, burst))
	var e BlockEncoder
	e.Follow(ladder, GradedCode)
	type block struct {
		lost, parity, arrived []int
	}
	var now, before block
	sent, audio, bytes, parityBytes, left, leftAudio := 0, 0, 0, 0, 0, 0
	at := time.Duration(0)
	settle := func(b block) {
		over := leftOver(b.lost, b.arrived)
		left += over
		if over > 0 { // the longest ones are not recovered
			slices.Sort(b.lost)
			for _, n := range b.lost[len(b.lost)-over:] {
				if n <= shortSymbol {
					leftAudio++
				}
			}
		}
	}
	for i := range packets {
		n := linktest.MixedLength(rng)
		at += time.Duration(n*8) * time.Second / time.Duration(rate)
		if e.Full(at) {
			for _, size := range before.parity { // does not happen: the next block takes longer than its parity
				if !path.Lost() {
					before.arrived = append(before.arrived, size)
				}
			}
			settle(before)
			before = now
			now = block{}
			h := e.Finish()
			for r := range h.Parity {
				before.parity = append(before.parity, e.sizes[r])
				parityBytes += e.sizes[r] + wire.ParityHeaderBytes
			}
		}
		if len(before.parity) > 0 {
			if !path.Lost() {
				before.arrived = append(before.arrived, before.parity[0])
			}
			before.parity = before.parity[1:]
		}
		if e.count == 0 {
			e.open(uint64(i), at)
		}
		symbol := n + 6 // the bytes do not matter here
		e.lens[e.count] = uint16(symbol)
		e.count++
		e.bytes += symbol
		if symbol <= shortSymbol {
			e.short = max(e.short, symbol)
			audio++
		}
		if path.Lost() {
			now.lost = append(now.lost, symbol)
		}
		sent++
		bytes += n
	}
	return float64(left) / float64(sent), float64(leftAudio) / float64(audio), float64(parityBytes) / float64(bytes)
}

func TestNoParityWhereItDoesNotHelp(t *testing.T) {
	require.False(t, PlanFor(40*ms, 0.02, 1).needed(), "a NACK is early enough")
	require.False(t, PlanFor(150*ms, 0.0004, 1).needed(), "nothing to speak of is lost")
	var e BlockEncoder
	e.Add(1, &wire.Header{Flow: 1}, make([]byte, 100), ms)
	require.Zero(t, e.count)
	require.False(t, e.Wanted())
	require.Equal(t, never, e.Due())
	var m loss.Meter
	for range 80 {
		m.Add(200, 0, 0)
	}
	require.False(t, PlanFor(150*ms, m.Loss(), m.MeanBurst()).needed())
	for range 20 {
		m.Add(200, 10, 3)
	}
	require.InDelta(t, 3, m.MeanBurst(), 0.5)
}

func TestPathLoss(t *testing.T) {
	now, sent := time.Duration(0), uint64(0)
	var p PathLoss
	round := func(loss, burst float64) (float64, float64) {
		now += 100 * ms
		sent += 280
		return p.Update(loss, burst, sent, now)
	}
	idle, _ := p.Update(0, 1, 0, now)
	require.Equal(t, priorLoss, idle, "what is not known is reckoned with")
	for range 9 {
		loss, _ := round(0, 1)
		require.Equal(t, priorLoss, loss)
	}
	_, known := p.Mean(now)
	require.False(t, known)
	round(0, 1)
	round(0, 1)
	loss, _ := round(0, 1)
	require.Zero(t, loss, "for a second")

	rng := rand.New(rand.NewPCG(1, 1))
	var least, most float64
	for i := range 600 { // reports that vary
		loss, burst := round(0.02*(1+0.07*rng.NormFloat64()), 1)
		require.InDelta(t, 1, burst, 0.01)
		if i == 20 {
			least, most = loss, loss
		}
		least, most = min(least, loss), max(most, loss)
	}
	require.Greater(t, least, 0.0185)
	require.Less(t, most, 0.0280)
	loss, burst := round(0.05, 3)
	require.InDelta(t, 0.052, loss, 0.002, "what is far from the mean ends it")
	require.InDelta(t, 3, burst, 0.01)
	mean, known := p.Mean(now)
	require.True(t, known)
	require.InDelta(t, 0.05, mean.loss, 0.001)

	again := PathLoss{Known: mean}
	loss, burst = again.Update(0, 1, 0, 0)
	require.InDelta(t, priorShare*0.05, loss, 0.001, "the next link to the same peer begins with it")
	require.InDelta(t, 3, burst, 0.01)
	for range 50 {
		loss, _ = round(0, 1)
	}
	require.Zero(t, loss)

	loss, _ = p.AtStart(0, 1, 1, p.since+time.Second)
	require.Zero(t, loss, "nothing was lost")
	round(0.05, 1)
	loss, burst = p.AtStart(0.001, 1, 1, p.since+time.Second)
	require.Equal(t, []float64{startLoss, startBurst}, []float64{loss, burst}, "a small link that lost a packet has parity as over a poor path")
	loss, burst = p.AtStart(0.001, 1, 1, p.since+startTime)
	require.Equal(t, []float64{0.001, 1}, []float64{loss, burst})
}

// BenchmarkParity measures the parity of blocks for one packet, and BenchmarkSliding that of a sliding window. On the
// machine of docs/performance.md, parity costs 0.14 µs a packet at 0.1 % of loss, 0.64 µs at 2 %, and 2.0 µs at 5 % in
// bursts.
func BenchmarkParity(b *testing.B) {
	for name, plan := range map[string]Plan{"thousandth": {0.001, 1}, "random": {0.02, 1}, "bursts": {0.05, 4}} {
		b.Run(name, func(b *testing.B) {
			var e BlockEncoder
			e.Follow(NewLadder(plan), GradedCode)
			h := wire.Header{Flow: 1}
			rtp := make([]byte, 1150)
			e.LastPackets = 118
			b.ReportAllocs()
			var i uint64
			for b.Loop() {
				i++
				e.Add(i, &h, rtp, 0)
				if e.count == 118 {
					e.Finish()
				}
			}
		})
	}
}
