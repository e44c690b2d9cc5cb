package loss

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLosses(t *testing.T) {
	const ms = time.Millisecond
	var l List
	ask := func(now time.Duration) []uint16 {
		return l.DueNACKs(now, NACKPolicy{Attempts: 10, Interval: MaxNACKInterval}, nil)
	}
	l.Received(65533, 0, NACKDelay)
	l.Received(65537, 0, NACKDelay) // three are missing, around the end of a cycle
	require.Empty(t, ask(NACKDelay-1), "they may be late only")
	l.Received(65535, ms, NACKDelay)
	require.Equal(t, []uint16{65534, 0}, ask(NACKDelay))
	require.Empty(t, ask(NACKDelay+MaxNACKInterval-1))
	l.Received(65536, 20*ms, NACKDelay)
	l.Received(65536, 20*ms, NACKDelay)
	require.Equal(t, []uint16{65534}, ask(NACKDelay+MaxNACKInterval))
	for i := 2; i < 10; i++ {
		require.Equal(t, []uint16{65534}, ask(NACKDelay+time.Duration(i)*MaxNACKInterval))
	}
	require.Empty(t, ask(time.Hour), "asked for in vain")
	require.Empty(t, l.Missing)

	l.Received(70000, 0, NACKDelay)
	require.Empty(t, ask(time.Hour), "so many are for a keyframe to mend")
	for i := range uint64(maxLost) { // every second one
		l.Received(70002+2*i, 0, NACKDelay)
	}
	l.Received(70002+2*maxLost+4, 0, NACKDelay)
	require.Len(t, l.Missing, maxLost, "the oldest are forgotten")
	require.Equal(t, uint64(70002+2*maxLost+3), l.Missing[maxLost-1].Index)
}

// On a short path a NACK is repeated as soon as the retransmission should have arrived.
func TestNACKIntervalFollowsTheRoundTrip(t *testing.T) {
	const ms = time.Millisecond
	var l List
	require.Equal(t, MaxNACKInterval, l.RetryInterval())
	now := time.Second
	for i := uint64(1); i < 200; i += 2 {
		l.Received(i, now, 0)
		l.DueNACKs(now, NACKPolicy{Attempts: 10, Interval: l.RetryInterval()}, nil)
		now += 40 * ms
		l.Received(i-1, now, 0)
	}
	require.Equal(t, 50*ms, l.RetryInterval())
}
