package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEphemeralMembersLearnOfADrainWithoutRoundsOfGossip(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca, cfg := testCA(t), testConfig()
		var nodes []*node
		for i := range 7 {
			cfg.Profile, cfg.tune = "wan", nil
			nodes = append(nodes, startWith(t, testNetwork(t, ca, mesh.NodeID(fmt.Sprint("edge-", i))), cfg, func(n *mesh.NodeInfo) { n.Ephemeral = true }))
			cfg = testConfig(nodes[0].addr.String())
		}
		require.Eventually(t, func() bool { return len(nodes[0].Members()) == len(nodes) }, time.Minute, time.Second)
		for range 2 {
			time.Sleep(5 * time.Second)
			nodes[0].UpdateSelf(func(self *mesh.NodeInfo) { self.Draining = true })
			time.Sleep(100 * time.Millisecond)
			for _, n := range nodes {
				known, _ := n.Lookup("edge-0")
				require.True(t, known.Draining)
			}
			nodes[0].UpdateSelf(func(self *mesh.NodeInfo) { self.Draining = false })
		}
	})
}
