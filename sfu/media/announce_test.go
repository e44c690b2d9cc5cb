package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A client gets padding on a stream without media, less and less often. Media continues its sequence numbers and ends it.
func TestStreamWithoutMediaIsAnnounced(t *testing.T) {
	for _, kind := range []mesh.MediaKind{mesh.Video, mesh.Audio} {
		x := newBench(t, kind, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 3})
		x.s.announce.sent = 0
		tick := func(until time.Duration) {
			for ; x.now < until; x.now += quickTick {
				x.s.tick(x.now, x.buf)
			}
		}
		tick(announceAfter)
		require.Empty(t, x.sent(), "media may still come")
		tick(time.Second)
		require.Len(t, x.sent(), 3)
		tick(time.Minute)
		list := x.sent()
		require.Len(t, list, announcements)
		for i, p := range list {
			require.True(t, p.header.Padding)
			require.Empty(t, p.payload)
			require.EqualValues(t, 96, p.header.PayloadType)
			require.EqualValues(t, 7, p.header.SSRC)
			require.Equal(t, list[0].header.SequenceNumber+uint16(i), p.header.SequenceNumber)
		}
		x.write(0, true)
		x.drain(x.now)
		list = x.sent()
		require.Len(t, list, announcements+1)
		require.NotEmpty(t, list[announcements].payload)
		require.Equal(t, list[0].header.SequenceNumber+announcements, list[announcements].header.SequenceNumber)

		x = newBench(t, kind, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 3})
		x.s.announce.sent = 0
		x.write(0, true)
		x.drain(x.now)
		tick(time.Minute)
		require.Len(t, x.sent(), 1, "a stream with media needs none")
	}
}

// An announcement must not take the sequence number of a keyframe that waits for the pacer.
func TestNoAnnouncementWhileAReplayWaits(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96})
	x.s.announce.sent = 0
	x.write(0, true)
	x.write(0, false)
	x.g.pacer = pacer{pace: 1, debt: 1}
	x.s.tick(2*announceAfter, x.buf)
	require.Len(t, x.s.backlog.packets, 2)
	require.Empty(t, x.sent())

	x.g.pacer = pacer{}
	require.False(t, x.s.sendBacklog(backlogStep, 2*announceAfter, x.buf))
	list := x.sent()
	require.Len(t, list, 2)
	require.NotEmpty(t, list[0].payload)
	x.drain(2 * announceAfter)
}
