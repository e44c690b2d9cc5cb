package directory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// joinCrowd puts n participants with the longest metadata, slowly enough for any link of these tests.
func (n *node) joinCrowd(count int) {
	metadata := strings.Repeat("m", mesh.MaxMetadataBytes)
	h, _ := n.Open(n.c.t.Context(), call, mesh.Room{})
	for i := range count {
		p := n.participant(fmt.Sprint("p", i), 1)
		p.Metadata = metadata
		h.Put(p)
		n.c.pass(100 * time.Millisecond)
	}
}

// A room that is larger than the queue between two nodes is listed, reaches a new edge, and outlasts its owner.
func TestRoomLargerThanTheQueue(t *testing.T) {
	testneed.WithoutRace(t)
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(fastPath)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		crowd := DefaultConfig().QueueBytes/mesh.MaxMetadataBytes + 2
		a.join("alice")
		c.pass(time.Second)
		b.joinCrowd(crowd)
		people, err := cc.Directory.Participants(c.t.Context(), call)
		require.NoError(t, err)
		require.Len(t, people, crowd+1)
		cc.join("carol")
		c.pass(5 * time.Second)
		require.Equal(t, crowd+1, len(cc.roster))

		c.quorum(false, "b") // so that its records have to travel to the next owner
		c.kill("a")
		c.pass(10 * time.Second)
		require.Equal(t, []mesh.NodeID{"c"}, c.owners())
		require.Equal(t, crowd, len(cc.roster))
		require.Equal(t, 1, cc.gone)
	})
}

// A snapshot that takes longer than every timeout is not sent again and again, and nobody seems to leave meanwhile.
func TestSnapshotOnASlowLink(t *testing.T) {
	testneed.WithoutRace(t)
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(fastPath)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		const crowd = 16
		a.join("alice")
		c.pass(time.Second)
		cc.join("carol")
		b.joinCrowd(crowd)
		slow := testnet.Link{Delay: fastPath, Rate: 10e6}
		require.NoError(t, c.Switch.Set(b.process.Addr, cc.process.Addr, slow))
		c.quorum(false, "b")
		c.kill("a")
		c.pass(30 * time.Second)
		require.Equal(t, []mesh.NodeID{"c"}, c.owners())
		require.Equal(t, crowd, len(cc.roster))
		require.Equal(t, 1, cc.gone)
		require.Zero(t, testutil.ToFloat64(b.metrics.dropped.WithLabelValues(dropQueueFull)))
	})
}
