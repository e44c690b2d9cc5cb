package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

type indexNode struct {
	*clustertest.Node
	index *cluster.Index
}

func startIndexed(m *clustertest.Mesh, id mesh.NodeID) indexNode {
	n := indexNode{Node: m.Add(id)}
	n.index = cluster.NewIndex(n.Service("things", cluster.Limits{RequestBytes: 1 << 16, AnswerBytes: 1 << 16, Parallel: 16}), "index", 30)
	n.Start()
	return n
}

func (n indexNode) find(t *testing.T, key string) []mesh.NodeID {
	t.Helper()
	nodes, err := n.index.Find(t.Context(), key)
	require.NoError(t, err)
	return nodes
}

func TestIndexFindsKeysWhileNodesComeAndGo(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		a, b, c := startIndexed(m, "a"), startIndexed(m, "b"), startIndexed(m, "c")
		for i := range 20 {
			a.index.Set(fmt.Sprint(i), fmt.Sprint("key", i), "shared")
		}
		b.index.Set("0", "shared")
		for i := range 4 {
			startIndexed(m, mesh.NodeID(fmt.Sprint("late", i)))
		}
		time.Sleep(time.Second)
		c.Kill()
		c = startIndexed(m, "c")
		time.Sleep(3 * time.Second)
		require.Equal(t, []mesh.NodeID{"a", "b"}, c.find(t, "shared"))
		for i := range 20 {
			require.Equal(t, []mesh.NodeID{"a"}, c.find(t, fmt.Sprint("key", i)))
			require.Contains(t, c.find(t, "shared"), mesh.NodeID("a"), "it has items left")
			a.index.Set(fmt.Sprint(i))
			time.Sleep(time.Second)
			require.Empty(t, c.find(t, fmt.Sprint("key", i)))
		}
		require.Equal(t, []mesh.NodeID{"b"}, c.find(t, "shared"))
		b.Kill()
		startIndexed(m, "b")
		time.Sleep(3 * time.Second)
		require.Empty(t, c.find(t, "shared"), "the new process has not set it")
	})
}

func TestFloodOfKeysHurtsOnlyItsSender(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		a, b, c := startIndexed(m, "a"), startIndexed(m, "b"), startIndexed(m, "c")
		time.Sleep(time.Second)
		for i := range 300 {
			a.index.Set(fmt.Sprint(i), fmt.Sprint("key", i))
		}
		b.index.Set("0", "honest")
		time.Sleep(time.Second)
		require.Equal(t, []mesh.NodeID{"b"}, c.find(t, "honest"))
		found := 0
		for i := range 300 {
			if homes := c.Homes(fmt.Sprint("key", i), 2); homes[0] != "a" && homes[1] != "a" {
				found += len(c.find(t, fmt.Sprint("key", i)))
			}
		}
		require.LessOrEqual(t, found, 2*30)
	})
}
