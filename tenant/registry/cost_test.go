package registry

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
)

func numbered(i int) mesh.Project { return mesh.Project(fmt.Sprintf("p%05d", i)) }

func createAndDelete(tb testing.TB, n *testNode, id mesh.Project) {
	tb.Helper()
	_, err := n.Create(tb.Context(), &project.Project{ID: id, Keys: []project.Key{newKey(id)}})
	require.NoError(tb, err)
	_, err = n.Change(tb.Context(), id, func(p *project.Project) error { remove(p); return nil })
	require.NoError(tb, err)
}

// churn creates and deletes the projects with some numbers, 25 a second, and waits until they are purged.
func churn(tb testing.TB, n *testNode, from, to int) {
	tb.Helper()
	for i := from; i < to; i++ {
		createAndDelete(tb, n, numbered(i))
		time.Sleep(40 * time.Millisecond)
	}
	time.Sleep(2 * lastPurgeAfter)
	require.Equal(tb, project.Deleted, n.get(numbered(to-1)).State)
}

func TestTenThousandthProjectCostsWhatTheHundredthDid(t *testing.T) {
	inMesh(t, func(t *testing.T, m *testMesh) {
		a, file := m.start("a", key1, "", true), filepath.Join(m.dir, "a", kv.FileName)
		listed := 0
		a.deps.Table.Watch(func(set *project.Set) { listed += len(set.All()) })
		type cost struct{ allocated, logged, written, listed, purges int }
		total := func() cost {
			synctest.Wait()
			var mem runtime.MemStats
			runtime.ReadMemStats(&mem)
			info, err := os.Stat(file)
			require.NoError(t, err)
			return cost{int(mem.TotalAlloc), m.raft.LogBytes(), int(info.Size()), listed, int(a.purged.Load())}
		}
		measure := func(from int) cost {
			before := total()
			churn(t, a, from, from+20)
			now := total()
			return cost{
				(now.allocated - before.allocated) / 20, (now.logged - before.logged) / 20,
				(now.written - before.written) / 20, (now.listed - before.listed) / 20, (now.purges - before.purges) / 20,
			}
		}
		churn(t, a, 0, 90)
		early := measure(90)
		addDeleted(t, a, 110, 9900)
		time.Sleep(2 * time.Hour) // The node purges them, and writes its copy anew.
		churn(t, a, 9900, 9990)
		late := measure(9990)
		t.Logf("for each project: %+v, and later %+v", early, late)
		require.InEpsilon(t, early.allocated, late.allocated, 0.2)
		require.InEpsilon(t, early.logged, late.logged, 0.05)
		require.InEpsilon(t, early.written, late.written, 0.05)
		require.InEpsilon(t, early.listed, late.listed, 0.2)
		require.Equal(t, early.purges, late.purges)
		_, err := a.Create(t.Context(), &project.Project{ID: "p00100"})
		require.ErrorContains(t, err, "not given again")
	})
}

// addDeleted stores what the projects with some numbers leave behind, in less time than churn.
func addDeleted(tb testing.TB, n *testNode, from, to int) {
	tb.Helper()
	var records []kv.Record
	for i := from; i < to; i++ {
		r, err := n.keys.seal(&project.Project{ID: numbered(i), State: project.Deleted, Version: 3})
		require.NoError(tb, err)
		records = append(records, r)
	}
	require.NoError(tb, n.store.Put(tb.Context(), records...))
}

// alone is the network of a node without others.
type alone struct{ cluster.Network }

func (alone) NodeID() mesh.NodeID { return "a" }

func (alone) HandleService(string, func(mesh.NodeID, io.ReadWriteCloser)) {}

// BenchmarkCreateAndDelete takes a project through its three records, after many others.
func BenchmarkCreateAndDelete(b *testing.B) {
	for _, past := range []int{100, 10_000} {
		b.Run(fmt.Sprint("after ", past), func(b *testing.B) {
			log, reg := slog.New(slog.DiscardHandler), prometheus.NewRegistry()
			nodes := cluster.New(cluster.Deps{Net: alone{}, Members: func() []mesh.NodeInfo { return nil }, Metrics: reg}, log)
			a := &testNode{store: kvtest.Start(b, b.TempDir()).Join(kvtest.NewGroup())}
			var err error
			a.Registry, err = New(Config{SealKey: key1}, Deps{Store: a.store.Store, Cluster: nodes, Table: project.NewTable()},
				log, reg)
			require.NoError(b, err)
			addDeleted(b, a, 0, past)
			require.NoError(b, a.sync(b.Context()))
			for i := past; b.Loop(); i++ {
				createAndDelete(b, a, numbered(i))
				require.NoError(b, a.markDeleted(b.Context(), numbered(i)))
			}
		})
	}
}
