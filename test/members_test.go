package test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// idleMesh starts nodes in three regions, and lets them settle.
func idleMesh(t *testing.T, size int) []*testNode {
	nodes := startMesh(t, slices.Repeat([]mesh.Region{"us-east", "eu-west", "ap-south"}, size/3)...)
	time.Sleep(10 * time.Second)
	return nodes
}

// heldAlive returns the nodes that a node's status calls alive.
func (n *testNode) heldAlive(t *testing.T) (ids []mesh.NodeID) {
	for _, m := range slices.DeleteFunc(n.status(t).Nodes, func(m api.NodeStatus) bool { return m.State != "alive" }) {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestAllNodesNoticeAFailedRegionBeforeGossipDoes(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := idleMesh(t, 12)
		var failed, left []*testNode
		var want []mesh.NodeID
		for _, n := range nodes {
			if n.cfg.Region == "eu-west" {
				failed = append(failed, n)
			} else {
				left, want = append(left, n), append(want, n.cfg.ID)
			}
			require.Len(t, n.heldAlive(t), len(nodes))
		}
		for _, n := range failed {
			n.cut(t, nodes...)
		}
		time.Sleep(2500 * time.Millisecond)
		for _, n := range left {
			require.ElementsMatch(t, want, n.heldAlive(t), "on %s", n.cfg.ID)
		}
		for _, n := range failed {
			n.mend(t, nodes...)
		}
		time.Sleep(20 * time.Second)
		for _, n := range nodes {
			require.Len(t, n.heldAlive(t), len(nodes), "on %s", n.cfg.ID)
		}
	})
}

func TestIdleNodeSendsAsMuchInALargerMesh(t *testing.T) {
	testneed.WithoutRace(t)
	packets := map[int]float64{}
	for _, size := range []int{3, 24} {
		testbubble.RunWithLibraries(t, func(t *testing.T) {
			idleMesh(t, size)
			before := testbubble.Switch(t).Stats().Sent()
			time.Sleep(25 * time.Second)
			packets[size] = float64(testbubble.Switch(t).Stats().Sent()-before) / 25 / float64(size)
		})
	}
	t.Logf("packets of a node in a second, by the size of the mesh: %v", packets)
	require.Less(t, packets[24], 1.25*packets[3])
}

// unlinked returns those of some nodes to which a node has no link.
func (n *testNode) unlinked(t *testing.T, nodes []*testNode) []*testNode {
	links := n.status(t).Links
	return slices.DeleteFunc(slices.Clone(nodes), func(o *testNode) bool {
		return o == n || slices.ContainsFunc(links, func(l api.LinkStatus) bool { return l.Peer == o.cfg.ID })
	})
}

// The leader lets a room go to another node only if it has noticed the failure of the owner itself.
func TestOwnerWithoutALinkToTheLeaderIsReplacedInTime(t *testing.T) {
	testneed.WithoutRace(t)
	for name, c := range map[string]struct {
		reported bool // The owner is cut off from its neighbours too.
		within   time.Duration
	}{
		"its neighbours report it": {true, 2300 * time.Millisecond},
		"nobody reports it":        {false, 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				nodes := idleMesh(t, 6)
				leader := nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return n.cfg.ID == n.ownership.Status().Leader })]
				far := leader.unlinked(t, nodes)
				require.Len(t, far, 3)
				owner := far[slices.IndexFunc(far, func(n *testNode) bool { return len(n.unlinked(t, far)) > 0 })]
				edge := owner.unlinked(t, far)[0]
				ownerOf := func() mesh.NodeID {
					e, _ := edge.ownership.Lookup("board")
					return e.Owner
				}
				joinForData(t, owner, "board", "alice")
				time.Sleep(time.Second)
				joinForData(t, edge, "board", "bob")
				time.Sleep(2 * time.Second)
				require.Equal(t, owner.cfg.ID, ownerOf())

				if !c.reported {
					nodes = []*testNode{leader, edge}
				}
				owner.cut(t, nodes...)
				time.Sleep(c.within)
				require.Equal(t, edge.cfg.ID, ownerOf())
				owner.mend(t, nodes...)
			})
		})
	}
}
