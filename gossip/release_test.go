package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A node of release 0.3 is refused, whichever side joins the other. After its upgrade to 0.4 it is a member.
func TestTooOldReleaseIsRefused(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca := testCA(t)
		speaks := func(protocol uint32) func(*mesh.NodeInfo) {
			return func(n *mesh.NodeInfo) { n.Incarnation, n.Protocol = 1, protocol }
		}
		seed := startNode(t, ca, "seed")
		old := startWith(t, testNetwork(t, ca, "old"), testConfig(seed.addr.String()), speaks(0))
		joiner := startNode(t, ca, "joiner", old.addr.String())
		time.Sleep(5 * time.Second)
		const wayOut = "upgrade all nodes to 0.4 first"
		for _, n := range []*node{seed, joiner} {
			_, member := n.Lookup("old")
			require.False(t, member)
			require.Regexp(t, "node old .* "+wayOut, n.Status().Refusal)
			require.Equal(t, 1, n.logged.Count("node=old", wayOut))
		}

		old.stop()
		old.kill()
		startWith(t, testNetwork(t, ca, "old"), testConfig(seed.addr.String()), speaks(2))
		time.Sleep(5 * time.Second)
		_, member := seed.Lookup("old")
		require.True(t, member)
		require.Empty(t, seed.Status().Refusal)
	})
}
