package fec

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const ms = time.Millisecond

// codec is a decoder with packets for it.
type codec struct {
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

func TestNoParityWhereItDoesNotHelp(t *testing.T) {
	require.False(t, PlanFor(40*ms, 0.02, 1).needed(), "a NACK is early enough")
	require.False(t, PlanFor(150*ms, 0.0004, 1).needed(), "nothing to speak of is lost")
	var e SlidingEncoder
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

// symbols returns how many symbols a rung needs for so many packets.
func (l *Ladder) symbols(rung, packets int) (n int) {
	for n < MaxSymbols && int(l.minPackets[rung][n]) <= packets {
		n++
	}
	return n
}
