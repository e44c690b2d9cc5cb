package test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

var someUsage = []store.UsageRow{{UsageKey: store.UsageKey{Day: "2026-12-01", Project: "shop", Region: "eu", Counter: "A"}, Used: store.Used{Pushes: 3}}}

func TestUsageGivesAMeshItsDatabase(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := roomsOnly(t)
		require.False(t, m.b.HasDatabase())
		_, err := m.b.Usage(t.Context(), &store.UsageRequest{Write: someUsage})
		require.NoError(t, err)
		require.True(t, m.b.HasDatabase())
		for _, n := range m.all() {
			out, err := n.Usage(t.Context(), &store.UsageRequest{Sum: &store.UsageQuery{From: "2026-12-01", To: "2026-12-01"}})
			require.NoError(t, err)
			require.Len(t, out.Sums, 1)
			require.Equal(t, someUsage[0].Used, out.Sums[0].Used)
		}
	})
}
