package raft

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// A leader that lost its log and returns before others notice must not be told that it leads. If it believed this and confirmed it
// to others, no new leader would be elected.
func TestReturnedLeaderIsNotToldThatItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		nodes := startThree(t, m, dir)
		d := start(t, m, "d", "sa", dir)
		eventually(t, "it knows the group", func() bool { return d.Status().Ready })
		d.setRemote(&ownershippb.Group{ClusterId: d.Status().ClusterID, Leader: "d", Term: 9, Voters: []string{"d"}})
		require.NotEqual(t, mesh.NodeID("d"), d.Status().Leader)
		eventually(t, "the real leader", func() bool { return d.Status().Leader == nodes[0].Status().Leader })
		for _, n := range append(nodes, d) {
			n.stop(t)
		}
	})
}
