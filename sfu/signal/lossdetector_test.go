package signal

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A late ping or a longer round trip means that packets were lost. A constantly long round trip does not.
func TestLossDetector(t *testing.T) {
	const second, ms = time.Second, time.Millisecond
	start := time.Unix(1, 0)
	for _, c := range []struct {
		name  string
		at    []time.Duration
		rtt   []time.Duration
		lossy bool
	}{
		{"steady", []time.Duration{0, second, 2*second + 50*ms}, []time.Duration{0, 300 * ms, 350 * ms}, false},
		{"late", []time.Duration{0, second, 2*second + 300*ms}, []time.Duration{0, 0, 0}, true},
		{"answered late", []time.Duration{0, second, 2 * second}, []time.Duration{0, 300 * ms, 550 * ms}, true},
		{"lossy for a while", []time.Duration{0, 2 * second, 3 * second}, []time.Duration{0, 0, 0}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var p lossDetector
			for i := range c.at {
				p.observe(start.Add(c.at[i]), c.rtt[i], second)
			}
			last := start.Add(c.at[len(c.at)-1])
			require.Equal(t, c.lossy, last.Before(p.lossyUntil))
			require.False(t, last.Add(lossyFor).Before(p.lossyUntil))
		})
	}
}

// Pings that a node read late because of its own delay are no sign of loss. Later ones are.
func TestOwnDelayIsNoLoss(t *testing.T) {
	g := newLossGuard()
	lossy := func(lostAt, now int64) bool {
		return g.allowPong(time.UnixMilli(lostAt).Add(lossyFor).UnixNano(), time.UnixMilli(now))
	}
	g.woke(time.UnixMilli(1000), time.UnixMilli(1050), time.Second)
	require.True(t, lossy(1050, 1100), "a timer may be a little late")
	g.woke(time.UnixMilli(2000), time.UnixMilli(2500), time.Second)
	require.False(t, lossy(2490, 2600), "read before the writer woke")
	require.False(t, lossy(3500, 10_000), "reported by the next ping")
	require.True(t, lossy(5000, 10_000))
	require.False(t, lossy(5000, 70_000))
}

// However many links look lossy, the pongs for them have a bound.
func TestPongsForLossyLinksAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		const clients, seconds = 400, 3
		d := DefaultConfig()
		f := newFixture(t, func(c *Config) {
			c.QuietInterval, c.LossyInterval, c.ClientPingTimeout = d.QuietInterval, d.LossyInterval, time.Minute
		})
		var all []*client
		for range clients {
			c, _, _ := f.join(t)
			all = append(all, c)
		}
		for range 2 { // the second ping is late
			time.Sleep(5 * time.Second)
			for _, c := range all {
				c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: 1}})
			}
		}
		time.Sleep(2 * time.Second)
		before := f.metric(t, "messages_total", "out", "pong")
		time.Sleep(seconds * time.Second)
		perSecond := (f.metric(t, "messages_total", "out", "pong") - before) / seconds
		require.InDelta(t, maxLossyPongs, perSecond, clients)
	})
}
