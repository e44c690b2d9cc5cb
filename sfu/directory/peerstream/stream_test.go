package peerstream

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

// The queue to a peer that cannot be reached stays within its limits: snapshots replace records, a room's reliable data has its share, and only the
// latest lossy data is kept.
func TestFrameQueueIsBounded(t *testing.T) {
	cfg := Config{QueueFrames: 100, QueueBytes: 100_000}
	stream := func(lossy bool) (*Stream, *prometheus.CounterVec) {
		dropped := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "dropped_total"}, []string{"reason"})
		return New(cfg, Deps{Spawn: func(func(context.Context)) bool { return false }, Dropped: dropped}, "b", "directory", lossy), dropped
	}
	check := func(s *Stream) {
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
		require.Positive(t, testutil.ToFloat64(dropped.WithLabelValues(DropQueueFull)))
		require.Positive(t, testutil.ToFloat64(dropped.WithLabelValues(DropRoomFull)))
		require.True(t, s.Send(make([]byte, size), "another"), "another room has its share")
	}
	s, _ := stream(true)
	for i := range 1000 {
		require.True(t, s.Send(append(make([]byte, 999), byte(i)), ""))
		require.LessOrEqual(t, s.bytes, cfg.QueueBytes)
	}
	require.Equal(t, byte(999%256), s.queue[len(s.queue)-1].b[999])
}
