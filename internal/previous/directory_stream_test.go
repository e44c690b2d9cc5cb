package previous

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/cluster"
)

// The queue to a peer that cannot be reached stays within its limits: snapshots replace records, a room's reliable data has its share, and only the
// latest lossy data is kept.
func TestFrameQueueIsBounded(t *testing.T) {
	cfg := FrameStreamConfig{QueueFrames: 100, QueueBytes: 100_000, Spawn: func(func(context.Context)) bool { return false }}
	stream := func(lossy bool) (*FrameStream, map[cluster.Drop]int) {
		dropped := map[cluster.Drop]int{}
		cfg.Lossy, cfg.Dropped = lossy, func(why cluster.Drop, frames int) { dropped[why] += frames }
		return NewFrameStream(cfg), dropped
	}
	check := func(s *FrameStream) {
		t.Helper()
		require.LessOrEqual(t, len(s.queue), cfg.QueueFrames)
		require.LessOrEqual(t, s.bytes, cfg.QueueBytes)
	}
	for _, size := range []int{10, 5000} {
		s, dropped := stream(false)
		for range 1000 {
			s.Send(make([]byte, size), "")
			s.Send(make([]byte, size), "call")
			check(s)
		}
		require.True(t, s.lost, "snapshots are needed")
		require.Positive(t, s.Waiting("call"))
		require.Zero(t, s.Waiting("another"))
		require.Positive(t, dropped[cluster.DropFull])
		require.Positive(t, dropped[cluster.DropShare])
		require.True(t, s.Send(make([]byte, size), "another"), "another room has its share")
	}
	s, _ := stream(true)
	for i := range 1000 {
		require.True(t, s.Send(append(make([]byte, 999), byte(i)), ""))
		require.LessOrEqual(t, s.bytes, cfg.QueueBytes)
	}
	require.Equal(t, byte(999%256), s.queue[len(s.queue)-1].b[999])
}
