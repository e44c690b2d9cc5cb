package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRates(t *testing.T) {
	const ms = time.Millisecond
	s := NewSource(SourceInfo{MIMEType: "video/VP8", ClockRate: 90000}, nil).Stream(0)
	now := time.Second
	feed := func(d time.Duration, bytes int, temporals ...uint8) {
		for i := 0; d > 0; i++ {
			p := &Packet{size: bytes, payloadEnd: bytes, Arrival: now, FrameInfo: FrameInfo{Temporal: temporals[i%len(temporals)]}}
			if len(temporals) == 1 {
				p.Withheld = 1
			}
			s.rates.count(p)
			now += 10 * ms
			d -= 10 * ms
		}
	}
	near := func(want float64, spatial, temporal uint8) {
		t.Helper()
		require.InEpsilon(t, want, float64(s.Rate(spatial, temporal)), 0.06)
	}
	feed(400*ms, 1000, 0, 1)
	require.Zero(t, s.Rate(0, 0), "no rate is known yet")
	feed(2*time.Second, 1000, 0, 1)
	near(400_000, 0, 0)
	near(400_000, 0, 1)
	require.Zero(t, s.Rate(0, 2))
	require.Zero(t, s.Rate(1, 0))
	require.Zero(t, s.Rate(0, 9))

	feed(10*time.Second, 1000, 0)
	near(800_000, 0, 0)
	near(400_000, 0, 1) // the layer is not sent to this node

	now += 10 * time.Second
	feed(300*ms, 10, 0, 1)
	near(800_000, 0, 0) // a pause does not lower the rate

	s.rates.count(&Packet{size: 1 << 20, Arrival: now})
	s.rates.count(&Packet{size: 1 << 20, payloadEnd: 1, Arrival: now, Past: true})
	feed(15*time.Second, 100, 0, 5)
	near(40_000, 0, 0)
	near(40_000, 0, 3)
	require.Less(t, s.Rate(0, 1), uint32(10_000))
}

func TestKeyframeRate(t *testing.T) {
	s := NewSource(SourceInfo{MIMEType: "video/VP8", ClockRate: 90000}, nil).Stream(0)
	peak := uint32(0)
	for frame := range 600 {
		packets := 1
		if frame%200 == 100 {
			packets = 100
		}
		for i := range packets {
			p := &Packet{size: 1000, payloadEnd: 1000, Arrival: time.Duration(frame) * 50 * time.Millisecond}
			p.Timestamp, p.Keyframe = uint32(frame*4500), packets > 1 && i == 0
			s.rates.count(p)
		}
		if peak = max(peak, s.Rate(0, 0)); frame > 10 {
			require.InEpsilon(t, 160_000, s.Rate(0, 0)-s.KeyframeRate(), 0.05, "frame %d", frame)
		}
	}
	require.Greater(t, peak, uint32(500_000))
}
