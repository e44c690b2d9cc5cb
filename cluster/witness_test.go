package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestOthersHearANodeWhosePathAloneHasFailed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		a, b := startIndexed(m, "a"), startIndexed(m, "b")
		startIndexed(m, "c")
		defer a.Watch("b")()
		a.Cut(b.Node)
		time.Sleep(3 * time.Second)
		require.True(t, a.Gone("b"))
		require.True(t, a.HeardByOthers(t.Context(), "b", "key"))
		b.Kill()
		require.False(t, a.HeardByOthers(t.Context(), "b", "key"))
	})
}

func TestSilentNodeIsFoundAgainAfterItsWatchHasEnded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		a, b := startIndexed(m, "a"), startIndexed(m, "b")
		release := a.Watch("b")
		time.Sleep(2 * time.Second)
		a.Cut(b.Node)
		time.Sleep(3 * time.Second)
		require.Empty(t, a.Others())
		release()
		time.Sleep(10 * time.Second)
		m.Switch.Heal()
		time.Sleep(10 * time.Second)
		require.Equal(t, []mesh.NodeID{"b"}, a.Others())
	})
}
