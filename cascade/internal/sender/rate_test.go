package sender

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// A probe is filled with padding, not with packets that are sent again.
func TestProbeIsPadded(t *testing.T) {
	s, lanes, f, cam := newTestSender(t, 1)
	l := lanes[0]
	cam.Size = 1000
	now := time.Second
	s.LimitRate(true, now)
	s.rate.ctl.LimitToWindows(1e6, now)
	s.Want(5e6, 5e6, 0)
	padding, again := 0, 0
	for i := range 3000 {
		if i%20 == 0 {
			s.feed(f, cam, 1, now) // 400 kbit/s
		}
		s.Tick(now)
		for b, ok := s.Fill(l, nil, now); ok; b, ok = s.Fill(l, nil, now) {
			fr, _, err := wire.Next(b)
			require.NoError(t, err)
			var h wire.Header
			if fr.Type == wire.TypePadding {
				padding++
			} else if _, err = wire.ParseMedia(fr, &h); h.Retransmission {
				again++
			}
			require.NoError(t, err)
		}
		now += ms
	}
	require.Greater(t, padding, 10)
	require.Zero(t, again)
}

// If a peer sends no reports, the packets that it requests count as lost, and all others as received.
func TestSamplesFromRoundTrips(t *testing.T) {
	s := New(testConfig, new(stats.Counters), nil)
	require.False(t, s.SampleFromRTT(50*ms, time.Second), "nothing was sent")
	for i := range uint64(1000) {
		s.rate.sent(i+1, 1000*i, time.Second+time.Duration(i)*ms)
	}
	s.next = 1001
	for i := range 36 {
		if i > 0 {
			s.rate.requested = 5
		}
		s.SampleFromRTT(50*ms, time.Second+time.Duration(i+2)*rate.ReportEvery)
	}
	c := &s.rate.ctl
	delivered, sent, loss := c.Rates()
	require.InDelta(t, 0.2, loss, 0.001)
	require.InDelta(t, 8e6, sent, 1e4)
	require.InDelta(t, 6.4e6, delivered, 1e4)
	s.SampleFromRTT(50*ms, time.Hour)
	newest, known := c.Newest()
	require.True(t, known)
	require.Equal(t, 50*ms, newest.Delay)
	s.SampleFromRTT(50*ms, 2*time.Hour)
	same, _ := c.Newest()
	require.Equal(t, newest, same, "nothing new left")
	s.SampleFromRTT(0, 3*time.Hour)
	same, _ = c.Newest()
	require.Equal(t, newest, same, "no answer, no news")
}
