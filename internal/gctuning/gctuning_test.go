package gctuning

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The percentage follows the memory in use and the frequency of collections, and does not oscillate near a limit.
func TestPolicy(t *testing.T) {
	g := policy{percent: percentFewClients}
	for _, step := range []struct {
		megabytes, cycles uint64
		want              int
	}{
		{0, 5, percentFewClients},
		{60, 2, percentFewClients},
		{60, 1, percentFewClients},
		{60, 0, percentIdle},
		{60, 4, percentIdle},
		{60, 5, percentFewClients},
		{127, 2, percentFewClients},
		{128, 2, percentManyClients},
		{100, 0, percentManyClients},
		{100, 1, byMemoryLimit},
		{120, 2, percentManyClients},
		{120, 0, percentManyClients},
		{120, 0, byMemoryLimit},
		{95, 0, percentIdle},
		{100, 1, percentIdle},
		{40, 9, percentFewClients},
		{100, 9, percentBusy},
		{100, 1, percentBusy},
		{100, 2, percentBusy},
		{100, 0, percentBusy},
		{100, 0, percentIdle},
		{4000, 9, percentManyClients},
	} {
		before := g.percent
		require.Equal(t, before != step.want, g.update(step.megabytes<<20, step.cycles))
		require.Equal(t, step.want, g.percent, "%d MB in use, %d times", step.megabytes, step.cycles)
	}
}

func TestSurgeLastsUntilACheckWithoutOne(t *testing.T) {
	g := policy{percent: percentIdle, calm: idleChecks}
	require.True(t, g.surge())
	require.False(t, g.surge())
	require.False(t, g.update(busyHeap, 0))
	require.Equal(t, percentSurge, g.percent)
	require.True(t, g.update(busyHeap, 0))
	require.Equal(t, percentFewClients, g.percent)
}
