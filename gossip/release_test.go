package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestTooOldReleaseIsRefused(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca := testCA(t)
		current := func(n *mesh.NodeInfo) { n.Incarnation, n.Ephemeral = 1, true }
		seed := startWith(t, testNetwork(t, ca, "seed"), testConfig(), current)
		old := startNode(t, ca, "old", seed.addr.String())
		joiner := startWith(t, testNetwork(t, ca, "joiner"), testConfig(old.addr.String()), current)
		time.Sleep(5 * time.Second)
		for _, n := range []*node{seed, joiner} {
			_, member := n.Lookup("old")
			require.False(t, member)
			require.Regexp(t, "node old .* upgrade all nodes to 0\\.3 first", n.Status().Refusal)
		}

		old.stop()
		old.kill()
		startWith(t, testNetwork(t, ca, "old"), testConfig(seed.addr.String()), current)
		time.Sleep(5 * time.Second)
		upgraded, _ := seed.Lookup("old")
		require.True(t, upgraded.Ephemeral)
		require.Empty(t, seed.Status().Refusal)
	})
}
