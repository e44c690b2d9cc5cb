package test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const inLondon = "client_ip=131.111.1.1"

func (n *testNode) explainEdges(t *testing.T, query string) (list api.Edges) {
	t.Helper()
	n.get(t, "/v1/edges?explain=1&"+query, &list)
	return list
}

func TestRuleOverrulesTheMap(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) {
			c.Networks = []node.NetworkRule{{Name: "VPN", Addresses: []netip.Prefix{netip.MustParsePrefix("10.8.0.0/16")}, Region: "ap-south"}}
		}, "us-east", "eu-west", "ap-south")
		for query, want := range map[string]struct{ node, reason, network string }{
			inLondon:                      {"eu-west", "distance", "131.111.1.0/24"},
			inLondon + "&region=ap-south": {"ap-south", "requested", "131.111.1.0/24"},
			"client_ip=10.8.3.4":          {"ap-south", "rule", "10.8.3.0/24"},
			"client_ip=10.9.3.4":          {"us-east", "asked", "10.9.3.0/24"},
		} {
			list := nodes[0].explainEdges(t, query)
			require.EqualValues(t, want.node, list.Edges[0].Node, query)
			require.Equal(t, want.reason, list.Why.Reason, query)
			require.Equal(t, want.network, list.Why.Network, query)
			require.Equal(t, want.reason == "distance" || want.reason == "asked", list.Edges[0].Probe, query)
			s := list.Edges[0].Score
			require.InDelta(t, s.TotalMs, s.PathMs+s.RoomMs+s.LoadMs, 0.2)
		}
	})
}

// Whichever node the second person asks, also one that has nobody in the room, it names the node of the first.
func TestTwoPeopleInOneCityMeetAtOneNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "eu-west", "eu-west")
		for _, first := range nodes[1:] {
			room := "at-" + string(first.cfg.ID)
			join(t, first, room, "alice", personOptions{})
			for _, asked := range nodes {
				require.Eventually(t, func() bool {
					e := asked.explainEdges(t, inLondon+"&room="+room).Edges[0]
					return e.Node == first.cfg.ID && e.Score.RoomMs < 0
				}, patience(t), 100*time.Millisecond, "%s asked for %s", asked.cfg.ID, room)
			}
		}
	})
}
