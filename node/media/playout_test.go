package media

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const playoutID = 4

// playoutDelays runs a stream for a while, in which the client sends a NACK at an interval, or none for 0. It returns each new least delay in its packets.
func (c *lossyClient) playoutDelays(t *testing.T, length, nackEvery time.Duration) (delays []time.Duration) {
	const step = 50 * time.Millisecond
	for passed := step; passed <= length; passed += step {
		c.at += step
		if nackEvery != 0 && passed%nackEvery == 0 {
			c.say(t, nackOf(0))
		}
		c.s.updatePlayout(c.at)
		if x := c.picture(1)[0].GetExtension(playoutID); x != nil {
			delays = append(delays, time.Duration(int(x[0])<<4|int(x[1])>>4)*10*time.Millisecond)
		}
	}
	return slices.Compact(delays)
}

func newPlayoutClient(t *testing.T, change func(*Binding)) *lossyClient {
	c := newLossyClient(t)
	b := *c.s.bound.Load()
	change(&b)
	c.s.Bind(b)
	return c
}

func TestPicturesAreShownLaterWhileAClientKeepsLosingPackets(t *testing.T) {
	const ms = time.Millisecond
	c := newPlayoutClient(t, func(b *Binding) { b.PlayoutID = playoutID })
	require.Empty(t, c.playoutDelays(t, 20*time.Second, 5*time.Second), "rare losses")
	require.Empty(t, c.playoutDelays(t, 10*time.Second, 0))
	require.Empty(t, c.playoutDelays(t, 500*ms, 100*ms), "the same packet is asked for again")

	require.Subset(t, c.playoutDelays(t, 6*time.Second, time.Second), []time.Duration{30 * ms, 60 * ms, 90 * ms, repairPlayout})
	require.Equal(t, []time.Duration{repairPlayout}, c.playoutDelays(t, playoutFor-time.Second, 0))

	down := c.playoutDelays(t, 5*time.Second, 0)
	require.Len(t, down, int(repairPlayout/playoutDown)+1)
	require.Zero(t, down[len(down)-1])
	require.Equal(t, []time.Duration{0}, c.playoutDelays(t, time.Second, 0), "browsers keep the latest value")
}

func TestLossesLeaveThePlayoutDelayOfARoomAlone(t *testing.T) {
	c := newPlayoutClient(t, func(b *Binding) { b.Playout = PlayoutExtension{playoutID, PlayoutDelay{Min: time.Second}.Encode()} })
	require.Equal(t, []time.Duration{time.Second}, c.playoutDelays(t, 10*time.Second, time.Second))
}
