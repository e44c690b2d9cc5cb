package media

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const playoutID = 4

// playoutDelays runs a stream for a while, in which the client misses a packet at an interval, or none for 0. It was lost on the way to the client, or else
// before this node. playoutDelays returns each new least delay in the packets.
func (c *lossyClient) playoutDelays(t *testing.T, length, lossEvery time.Duration, toClient bool) (delays []time.Duration) {
	const step = 40 * time.Millisecond // of a report
	for passed := step; passed <= length; passed += step {
		c.s.updatePlayout(c.at)
		p := c.picture(3)
		if lossEvery != 0 && passed%lossEvery == 0 {
			c.say(t, nackOf(p[1].SequenceNumber))
			if toClient {
				p = slices.Delete(p, 1, 2)
			}
		}
		c.report(t, 0, p...)
		if x := p[0].GetExtension(playoutID); x != nil {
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
	require.Empty(t, c.playoutDelays(t, 10*time.Second, time.Second, false), "losses between nodes")
	require.Empty(t, c.playoutDelays(t, 20*time.Second, 5*time.Second, true), "rare losses")
	require.Empty(t, c.playoutDelays(t, 10*time.Second, 0, true))
	require.Empty(t, c.playoutDelays(t, 480*ms, 80*ms, true), "one burst")

	require.Subset(t, c.playoutDelays(t, 6*time.Second, time.Second, true), []time.Duration{30 * ms, 60 * ms, 90 * ms, repairPlayout})
	require.Equal(t, []time.Duration{repairPlayout}, c.playoutDelays(t, playoutFor-time.Second, 0, true))

	down := c.playoutDelays(t, 5*time.Second, 0, true)
	require.Len(t, down, int(repairPlayout/playoutDown)+1)
	require.Zero(t, down[len(down)-1])
	require.Equal(t, []time.Duration{0}, c.playoutDelays(t, time.Second, 0, true), "browsers keep the latest value")
}

func TestLossesLeaveThePlayoutDelayOfARoomAlone(t *testing.T) {
	c := newPlayoutClient(t, func(b *Binding) { b.Playout = PlayoutExtension{playoutID, PlayoutDelay{Min: time.Second}.Encode()} })
	require.Equal(t, []time.Duration{time.Second}, c.playoutDelays(t, 10*time.Second, time.Second, true))
}

func TestLossesOfAPublisherAtThisNodeDelayPictures(t *testing.T) {
	c := newPlayoutClient(t, func(b *Binding) { b.PlayoutID = playoutID })
	c.s.media = c.in.NewReceiver(mesh.Source{ID: "TR_L", Kind: mesh.Video}, nil, nil).Media
	for range 5 {
		c.at += time.Second
		c.say(t, nackOf(0))
		c.s.updatePlayout(c.at)
	}
	require.Equal(t, PlayoutExtension{playoutID, PlayoutDelay{Min: 2 * playoutUp}.Encode()}, c.s.bound.Load().Playout)
}

func TestRepairsBetweenNodesDelayPicturesOnlyIfTheyFreeze(t *testing.T) {
	for _, tc := range []struct {
		picturesLate uint16 // at 30 a second
		every        time.Duration
		delayed      bool
	}{{5, time.Second, true}, {2, time.Second, false}, {5, 10 * time.Second, false}} {
		c := newPlayoutClient(t, func(b *Binding) { b.PlayoutID = playoutID })
		c.say(t, nackOf(0))
		write := func(seq uint16) {
			c.seq = seq
			c.putAt(0, uint32(seq)*3000, true, append(rtpstream.VP8Descriptor{Start: true}.Append(nil), 1))
			c.receive(1)
		}
		for range 3 {
			c.at += tc.every
			missing := c.seq + 1
			for i := range tc.picturesLate {
				write(missing + 1 + i)
			}
			write(missing)
			c.seq += tc.picturesLate
			c.s.updatePlayout(c.at)
		}
		require.Equal(t, tc.delayed, c.s.bound.Load().Playout.ID != 0, "%+v", tc)
	}
}
