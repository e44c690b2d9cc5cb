package receiver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// contextFrame returns the frame that the peer would send for a packet.
func contextFrame(t *testing.T, flow, linkSeq uint32, c *wire.Context, rtp []byte) wire.Frame {
	h := wire.Header{Flow: flow, LinkSeq: linkSeq, Class: wire.ClassRest, AudioLevel: rtpstream.NoAudioLevel}
	b, ok := wire.AppendContext(nil, &h, c, rtp, true)
	require.True(t, ok)
	f, _, err := wire.Next(b)
	require.NoError(t, err)
	return f
}

// TestContextsLive: a context is proposed after a packet with a full header. It serves for its range, and is renewed
// before the end of that. It outlives its flow, but does not serve the next flow with the same ID.
func TestContextsLive(t *testing.T) {
	var pool rtpstream.Pool
	var counts stats.Counters
	r := New(500*time.Millisecond, &pool, &counts)
	flow := &sourceFlow{linktest.NewCamera("TR_v", false, 1).Source}
	r.SetFlow(1, flow)

	seq := uint16(0)
	whole := func(timestamp, ssrc uint32, now time.Duration) {
		seq++
		f, _, err := wire.Next(linktest.MediaFrame(1, uint32(seq), linktest.RTPPacket(0x8060, seq, timestamp, ssrc, make([]byte, 30)...)))
		require.NoError(t, err)
		require.NoError(t, r.Take(f, now, true))
	}
	whole(1000, 5, 0)
	whole(2000, 5, 0)
	all := r.ProposeContexts(0)
	require.Len(t, all, 1, "one for an encoding")
	require.EqualValues(t, 1, all[0].GetFlowId())
	require.EqualValues(t, 5, all[0].GetSsrc())
	require.Empty(t, r.ProposeContexts(0))

	c := wire.NewContext(uint8(all[0].GetContext()), linktest.RTPPacket(0x8060, 0, 1000, 5))
	cut := func(c *wire.Context, timestamp, ssrc uint32, now time.Duration) error {
		seq++
		return r.Take(contextFrame(t, 1, uint32(seq), c, linktest.RTPPacket(0x8060, seq, timestamp, ssrc, make([]byte, 30)...)), now, true)
	}
	require.NoError(t, cut(c, 3000, 5, time.Second))
	require.Empty(t, r.ProposeContexts(time.Second), "it serves")
	require.NoError(t, cut(c, 3000+2*1<<20, 5, 20*time.Second))
	all = r.ProposeContexts(20 * time.Second)
	require.Len(t, all, 1, "due before its end")
	require.NotEqual(t, uint32(c.ID), all[0].GetContext())
	require.NoError(t, cut(c, 4000+2*1<<20, 5, 20*time.Second), "the one before still serves")

	whole(77, 6, 20500*time.Millisecond)
	require.Empty(t, r.ProposeContexts(20500*time.Millisecond), "not more than one a second")
	whole(77, 6, 22*time.Second)
	all = r.ProposeContexts(22 * time.Second)
	require.Len(t, all, 1, "another stream")
	require.EqualValues(t, 6, all[0].GetSsrc())

	r.SetFlow(1, nil)
	require.NoError(t, cut(c, 5000, 5, 23*time.Second), "on its way when the flow ended")
	require.EqualValues(t, 1, counts.Drops[stats.DropUnknownFlow].Load())
	r.SetFlow(1, flow)
	require.ErrorIs(t, cut(c, 6000, 5, 30*time.Second), wire.ErrContext)
	f, _, err := wire.Next([]byte{wire.FrameVersion<<6 | wire.TypeContextVideo<<2, 9, 0, 0, 1, 0, 0, 0, 0, 0, 1, 1})
	require.NoError(t, err)
	require.ErrorIs(t, r.Take(f, 30*time.Second, true), wire.ErrContext, "a flow that never was")
	r.Close()
}

// TestProposalsAreBounded: if many streams change at once, a round has a maximum number of proposals, and the next one
// continues.
func TestProposalsAreBounded(t *testing.T) {
	var pool rtpstream.Pool
	r := New(500*time.Millisecond, &pool, &stats.Counters{})
	told := map[uint32]bool{}
	for round := range 3 {
		for flow := range uint32(100) {
			if round == 0 {
				r.SetFlow(flow, &sourceFlow{})
			}
			r.contexts.note(flow, 0, linktest.RTPPacket(0x8060, 1, 1, flow), 0)
		}
		all := r.ProposeContexts(0)
		require.LessOrEqual(t, len(all), contextRound)
		for _, c := range all {
			require.False(t, told[c.GetFlowId()])
			told[c.GetFlowId()] = true
		}
	}
	require.Len(t, told, 100)
}
