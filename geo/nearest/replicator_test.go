package nearest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

type replicatorNode struct {
	*world
	replicator *Replicator
	stop       func()
}

func startReplicator(t *testing.T, m *clustertest.Mesh, dir string, id mesh.NodeID, learns bool) replicatorNode {
	n, w := m.Add(id), newWorld(t, 1)
	if w.now = time.Now(); !learns {
		w.table = nil
	}
	rp := NewReplicator(w.table, filepath.Join(dir, string(id)), n.Cluster, slog.New(slog.DiscardHandler))
	n.Start()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- rp.Run(ctx) }()
	stop := sync.OnceFunc(func() { cancel(); <-done; n.Stop() })
	t.Cleanup(stop)
	return replicatorNode{w, rp, stop}
}

func TestAllNodesLearnFromEach(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, dir := clustertest.New(t), t.TempDir()
		var nodes []replicatorNode
		for i := range 10 {
			nodes = append(nodes, startReplicator(t, m, dir, mesh.NodeID(fmt.Sprint("n", i)), true))
		}
		time.Sleep(3 * time.Second)
		nodes[4].calls(3, client, "dubai", 172*ms)
		nodes[7].calls(3, client, "frankfurt", 51*ms)
		time.Sleep(7 * time.Second)
		for i, n := range nodes {
			require.EqualValues(t, "frankfurt", n.first(client, false), i)
			require.Empty(t, n.table.takeNews(1), "a figure is passed on once")
		}
	})
}

func TestFiguresOutlastRestarts(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		const networks = 30000 // enough to need several answers
		m, dir := clustertest.New(t), t.TempDir()
		a := startReplicator(t, m, dir, "a", true)
		for i := range networks {
			a.calls(1, numbered(i), "dubai", 50*ms)
		}
		want := contents(a.table)
		a.stop()
		a = startReplicator(t, m, dir, "a", true)
		time.Sleep(time.Second)
		require.Equal(t, want, contents(a.table), "from its file")

		require.NoError(t, os.WriteFile(filepath.Join(dir, "b"), a.table.encode()[:1000], 0o600))
		b := startReplicator(t, m, dir, "b", true)
		time.Sleep(10 * time.Second)
		require.Equal(t, want, contents(b.table), "from the other node, because its file is cut short")

		b.stop()
		a.calls(1, client, "dubai", 50*ms)
		time.Sleep(10 * time.Second)
		b = startReplicator(t, m, dir, "b", true)
		time.Sleep(10 * time.Second)
		require.Equal(t, networks+1, b.table.Len(), "with what it has missed")

		b.stop()
		startReplicator(t, m, dir, "b", false)
		a.calls(1, client, "dubai", 50*ms)
		time.Sleep(2 * saveInterval)
		require.NoFileExists(t, filepath.Join(dir, "b"))
	})
}

func TestFloodOfFiguresIsRefused(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, dir := clustertest.New(t), t.TempDir()
		a, b := startReplicator(t, m, dir, "a", true), startReplicator(t, m, dir, "b", true)
		startReplicator(t, m, dir, "c", true)
		time.Sleep(3 * time.Second)
		flood := make([]byte, shareFigures*recordBytes)
		var err error
		for i := 0; i < 20 && err == nil; i++ {
			_, err = a.replicator.tell.Call(t.Context(), "c", &flood)
		}
		require.ErrorIs(t, err, cluster.ErrLimit)
		_, err = b.replicator.tell.Call(t.Context(), "c", &flood)
		require.NoError(t, err)
	})
}
