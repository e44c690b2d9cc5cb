package sender

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// A link that loses packets sends parity, unless that is turned off.
func TestLossesBringParity(t *testing.T) {
	for _, known := range []uint32{0, wire.Features} {
		s, lanes, f, cam := newTestSender(t, 2)
		now := 10 * ms
		for i := range 300 {
			if i%100 == 0 { // small links have copies instead, and the rate is known after one round
				s.AdaptRepair(150*ms, 0.05, 4, known, now)
			}
			now += ms
			s.feed(f, cam, 1, now)
			s.Tick(now)
			for _, l := range lanes {
				b, _ := s.Fill(l, nil, now)
				for len(b) > 0 {
					_, rest, err := wire.Next(b)
					require.NoError(t, err)
					b = rest
				}
			}
		}
		require.Equal(t, known != 0, s.stats.Parity.Load() > 0)
		s.Close()
	}
}

// A peer that reports false losses and requests everything again and again gets 1 Mbit/s of repair, on its own link
// only. If the path becomes narrower, what was saved up is gone within a second.
func TestPeerCannotExceedItsRepairBudget(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 2)
	defer s.Close()
	buf := make([]byte, 0, 2048)
	sent := uint64(0) // repair sent before the present second
	for now := ms; now < 20*time.Second; now += 10 * ms {
		s.feed(f, cam, 1, now)
		if now%(100*ms) == ms {
			s.AdaptRepair(150*ms, 0.5, 8, wire.Features, now)
		}
		s.Retransmit([]wire.NackEntry{{Base: uint32(s.next - min(s.next-1, 33)), Bits: math.MaxUint32}}, now, 0)
		s.Tick(now)
		for _, l := range lanes {
			for ok := true; ok; {
				_, ok = s.Fill(l, buf, now)
			}
		}
		switch spent := s.stats.Overhead.Load(); now {
		case 10*time.Second + ms:
			require.LessOrEqual(t, float64(spent), fec.RepairRate/8*now.Seconds()+fec.StartSavings)
			require.Greater(t, float64(spent), 0.8*fec.RepairRate/8*now.Seconds(), "it has that")
			s.mu.Lock() // layers are withheld from now on
			s.rate.on = true
			s.rate.ctl.LimitToWindows(2e6, now)
			s.rate.ctl.Want(3e6, 3e6, 0)
			s.mu.Unlock()
		case 12*time.Second + ms:
			sent = spent
		case 19*time.Second + ms:
			media := float64(s.stats.Out.Bytes[stats.KindIndex(false)].Load()) / 19 * 7
			require.LessOrEqual(t, float64(spent-sent), media*fec.RepairPercent/100+fec.StartSavings)
		}
	}
}
