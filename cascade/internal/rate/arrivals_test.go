package rate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

func TestRateLogFindsWhenAPacketLeft(t *testing.T) {
	var l Log
	_, ok := l.Find(1)
	require.False(t, ok)
	for i := range uint64(3 * logMarks) { // two packets a millisecond, a megabyte a second
		l.Add(Mark{Seq: i + 1, Bytes: i * 500, At: time.Duration(i) * time.Millisecond / 2})
	}
	for _, seq := range []uint64{3*logMarks - 1, 3*logMarks - 1000, 2 * logMarks} {
		m, ok := l.Find(seq)
		require.True(t, ok)
		require.InDelta(t, seq, m.Seq, 1)
		require.LessOrEqual(t, m.Seq, seq)
	}
	_, ok = l.Find(10)
	require.False(t, ok, "forgotten")
	m, ok := l.Find(1 << 40)
	require.True(t, ok)
	require.InDelta(t, 3*logMarks, m.Seq, 2)
}

func TestArrivalCounterCountsEachPacketOnce(t *testing.T) {
	var s Arrivals
	_, ok := s.Report(100, time.Second)
	require.False(t, ok)
	s.Arrived(5, time.Second)
	s.Arrived(4, time.Second+ms) // overtaken
	r, ok := s.Report(100, time.Second+3*ms)
	require.True(t, ok)
	require.Equal(t, wire.Report{Clock: 1_003_000, Seq: 5, Age: 3000, Bytes: 100, Packets: 2}, r)
	r, _ = s.Report(100, time.Hour)
	require.Less(t, time.Duration(r.Age)*time.Microsecond, wire.MaxReportAge)
}

func TestBaseDelayForgets(t *testing.T) {
	var b congestion.MinDelay
	b.Add(40*ms, 0)
	for at := time.Duration(0); at < 25*time.Second; at += 100 * ms {
		b.Add(60*ms, at)
		if at < congestion.DefaultWindow {
			require.Equal(t, 40*ms, b.Delay())
		}
	}
	require.Equal(t, 60*ms, b.Delay())
	b.Add(35*ms, 26*time.Second)
	require.Equal(t, 35*ms, b.Delay())
}
