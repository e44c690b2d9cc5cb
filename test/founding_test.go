package test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// machines returns the configurations of nodes with these names. The first founds the mesh, and is the seed of the others. Certificates lie outside the
// data folders, so that a node can lose its data.
func machines(t *testing.T, names ...mesh.NodeID) (configs []node.Config) {
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	for i, name := range names {
		cfg := testConfig(t, ca, dir, "eu-west", name)
		cfg.DataDir = filepath.Join(cfg.DataDir, "data")
		if cfg.Mesh.Bootstrap = i == 0; i > 0 {
			cfg.Mesh.Seeds = []string{configs[0].Mesh.Listen.String()}
		}
		configs = append(configs, cfg)
	}
	return configs
}

// runReady runs a node, and waits until it is ready.
func runReady(t *testing.T, cfg node.Config) *testNode {
	t.Helper()
	n := runNode(t, cfg)
	n.awaitReady(t)
	return n
}

func (n *testNode) awaitReady(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, patience(t), 20*time.Millisecond, "%s is not ready", n.cfg.ID)
}

// requireOneMesh waits until all nodes have the same leader, and each can open a room.
func requireOneMesh(t *testing.T, voters int, nodes ...*testNode) {
	t.Helper()
	require.Eventually(t, func() bool {
		want := nodes[0].status(t).Ownership
		return want.Leader != "" && len(want.Voters) == voters && !slices.ContainsFunc(nodes, func(n *testNode) bool {
			got := n.status(t).Ownership
			return got.Leader != want.Leader || !slices.Equal(got.Voters, want.Voters)
		})
	}, patience(t), 100*time.Millisecond)
	for _, n := range nodes {
		service := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret)
		require.Eventually(t, func() bool { // the current leader may belong to a group that is about to be replaced
			_, err := service.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "room of " + string(n.cfg.ID)})
			return err == nil
		}, patience(t), 100*time.Millisecond)
	}
}

// The first node of a mesh loses its disk. Its configuration still has mesh.bootstrap: true and no seeds.
func TestFirstNodeLosesItsDisk(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := machines(t, "a", "b", "c")
		founder := configs[0]
		a, b := runReady(t, founder), runReady(t, configs[1])

		t.Log("a mesh of two nodes has one voter, and it loses its disk")
		require.Equal(t, []mesh.NodeID{"a"}, b.status(t).Ownership.Voters)
		kill(t, a)
		require.NoError(t, os.RemoveAll(founder.DataDir))
		a = runReady(t, founder)
		requireOneMesh(t, 1, a, b)

		t.Log("the other nodes are running")
		c := runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		kill(t, a)
		require.NoError(t, os.RemoveAll(founder.DataDir))
		patient := founder
		patient.Mesh.Profile = "lan" // it waits half a second with profile dev, otherwise three
		a = runReady(t, patient)
		requireOneMesh(t, 3, a, b, c)
		require.NotContains(t, a.log.String(), "new group started")

		t.Log("one other node is running, and notices the founder too late")
		kill(t, a, c)
		require.NoError(t, os.RemoveAll(founder.DataDir))
		a.cut(t, b)
		a = runReady(t, founder)
		require.Equal(t, []mesh.NodeID{"a"}, a.status(t).Ownership.Voters, "a group of its own")
		require.Contains(t, a.log.String(), "new group started")
		a.mend(t, b)
		a.awaitNoLeader(t, "voters that are away: c")
		requireOneMesh(t, 3, a, b, runReady(t, configs[2]))
	})
}

// All nodes restart, and the only seed does not come back.
func TestNodesFindEachOtherWithoutTheirSeed(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		configs := machines(t, "a", "b", "c")
		a, b, c := runReady(t, configs[0]), runReady(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, a, b, c)
		for _, n := range []*testNode{b, c} {
			require.Eventually(t, func() bool {
				text, err := os.ReadFile(filepath.Join(n.cfg.DataDir, "peers.json"))
				var f struct{ Peers []struct{ Node string } }
				return err == nil && json.Unmarshal(text, &f) == nil && len(f.Peers) == 2
			}, patience(t), 100*time.Millisecond)
		}
		kill(t, a, b, c)
		b, c = runNode(t, configs[1]), runReady(t, configs[2])
		requireOneMesh(t, 3, b, c)

		t.Log("a node that may found a mesh has lost its log, and reaches no other node")
		kill(t, b, c)
		founder := configs[1]
		founder.Mesh.Bootstrap, founder.Mesh.Seeds = true, nil
		require.NoError(t, os.RemoveAll(filepath.Join(founder.DataDir, "ownership")))
		b = runNode(t, founder)
		peers := filepath.Join(founder.DataDir, "peers.json")
		require.Eventually(t, func() bool { return strings.Contains(b.log.String(), peers) }, patience(t), 100*time.Millisecond)
		_, reasons := b.page(t, "/readyz")
		require.Contains(t, reasons, "c ("+c.cfg.Mesh.Listen.String()+")")
		require.Contains(t, reasons, "remove "+peers)
		require.NoError(t, os.Remove(peers))
		b.awaitReady(t)
	})
}
