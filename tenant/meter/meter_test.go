package meter

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// world is a mesh with the project acme, and a database in memory. A bubble's time begins at midnight.
type world struct {
	*clustertest.Mesh
	t        *testing.T
	dir      string
	projects *project.Table
	away     atomic.Bool

	mu       sync.Mutex
	rows     map[sqldb.UsageKey]sqldb.Used
	requests int
	folds    []string
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	testbubble.Run(t, func(t *testing.T) {
		test(t, &world{
			Mesh: clustertest.New(t), t: t, dir: t.TempDir(), rows: map[sqldb.UsageKey]sqldb.Used{},
			projects: project.NewTable(&project.Project{ID: "acme", State: project.Active, Version: 1}),
		})
	})
}

func (w *world) do(r *sqldb.UsageRequest) *sqldb.UsageResponse {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.requests++; r.Fold != "" {
		w.folds = append(w.folds, r.Fold)
	}
	for _, row := range r.Write {
		w.rows[row.UsageKey] = row.Max(w.rows[row.UsageKey])
	}
	out := new(sqldb.UsageResponse)
	for key, used := range w.rows {
		if r.Sum != nil && key.Day >= r.Sum.From && key.Day <= r.Sum.To {
			out.Sums = append(out.Sums, sqldb.UsageRow{UsageKey: key, Used: used})
		}
	}
	return out
}

func (w *world) asked() (requests int, folds []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.requests, slices.Clone(w.folds)
}

// stored returns the participants' time by day.
func (w *world) stored() map[string]time.Duration {
	days := map[string]time.Duration{}
	for _, r := range w.do(&sqldb.UsageRequest{Sum: &sqldb.UsageQuery{To: "9"}}).Sums {
		days[r.Day] += time.Duration(r.ConnectedMs) * time.Millisecond
	}
	return days
}

type node struct {
	*Meter
	net     *clustertest.Node
	metrics *prometheus.Registry
	stop    func()
	dead    atomic.Bool
}

// start runs a node on which a participant of acme stays for a time from now.
func (w *world) start(id mesh.NodeID, stay time.Duration) *node {
	n, began := &node{net: w.Add(id), metrics: prometheus.NewRegistry()}, time.Now()
	n.Meter = New(Deps{
		Cluster: n.net.Cluster, Projects: w.projects, Region: "eu", File: filepath.Join(w.dir, string(id)), HasDatabase: func() bool { return false },
		Read: func() map[mesh.Project]Reading {
			return map[mesh.Project]Reading{"acme": {Connected: min(time.Since(began), stay)}}
		},
		Database: func(_ context.Context, r *sqldb.UsageRequest) (*sqldb.UsageResponse, error) {
			if w.away.Load() || n.dead.Load() {
				return nil, errors.New("away")
			}
			return w.do(r), nil
		},
	}, slog.New(slog.DiscardHandler), n.metrics)
	n.net.Start()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = n.Run(ctx) })
	n.stop = func() { cancel(); wg.Wait() }
	w.t.Cleanup(n.stop)
	return n
}

func (n *node) kill() {
	n.dead.Store(true)
	n.net.Kill()
	n.stop()
}

// series returns the values of a metric by their last label.
func (n *node) series(t *testing.T, name string) map[string]float64 {
	families, err := n.metrics.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if labels := m.GetLabel(); f.GetName() == name {
				values[labels[len(labels)-1].GetValue()] = m.GetCounter().GetValue()
			}
		}
	}
	return values
}

const firstDay = "2000-01-01"

func TestVisitIsSplitAtMidnightAndAnIdleNodeWritesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		time.Sleep(24*time.Hour - 12500*time.Millisecond)
		w.start("a", 20*time.Second)
		time.Sleep(35 * time.Second)
		require.Equal(t, map[string]time.Duration{firstDay: 12500 * time.Millisecond, "2000-01-02": 7500 * time.Millisecond}, w.stored())
		before, folds := w.asked()
		require.Equal(t, []string{"1999-09-03", "1999-09-04"}, folds)
		time.Sleep(time.Minute)
		after, _ := w.asked()
		require.Equal(t, before, after)
		require.NoFileExists(t, filepath.Join(w.dir, "a"))
	})
}

func TestNeighbourWritesWhatAKilledNodeHasCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.start("a", time.Hour), w.start("b", 0)
		time.Sleep(17500 * time.Millisecond)
		w.away.Store(true)
		a.kill()
		time.Sleep(time.Minute)
		require.Equal(t, 10*time.Second, w.stored()[firstDay].Round(10*time.Second))
		w.away.Store(false)
		report, err := b.Report(t.Context(), nil, time.Now(), time.Now())
		require.NoError(t, err)
		require.Equal(t, []mesh.Missing{{Node: "a", Problem: "no answer in time"}}, report.Missing)
		require.Equal(t, 17*time.Second, w.stored()[firstDay])
	})
}

func TestNewNeighbourGetsWhatWaitsForTheDatabase(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.away.Store(true)
		nodes := map[mesh.NodeID]*node{"a": w.start("a", 3*time.Second), "b": w.start("b", 0), "c": w.start("c", 0)}
		time.Sleep(5500 * time.Millisecond)
		first := nodes["a"].neighbour()
		nodes[first].kill()
		w.Unlist(first)
		time.Sleep(10 * time.Second)
		nodes["a"].kill()
		w.away.Store(false)
		time.Sleep(2 * writeInterval)
		require.Equal(t, 3*time.Second, w.stored()[firstDay])
	})
}

func TestRowsOutlastARestartWhileTheDatabaseIsAway(t *testing.T) {
	for days, want := range map[int]time.Duration{keepDays: 2500 * time.Millisecond, keepDays + 1: 0} {
		inWorld(t, func(t *testing.T, w *world) {
			w.away.Store(true)
			a := w.start("a", time.Hour)
			time.Sleep(2500 * time.Millisecond)
			a.stop()
			a.net.Stop()
			w.away.Store(false)
			time.Sleep(time.Duration(days) * 24 * time.Hour)
			a = w.start("a", 0)
			time.Sleep(writeInterval + time.Second)
			require.Equal(t, want, w.stored()[firstDay])
			require.Equal(t, float64(days-keepDays), a.series(t, "meridian_project_usage_dropped_total")["expired"])
			require.NoFileExists(t, filepath.Join(w.dir, "a"))
		})
	}
}

func TestReportHasWhatAllNodesHaveJustCounted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, os.WriteFile(filepath.Join(w.dir, "a"), []byte("{damaged"), 0o600))
		a, b := w.start("a", 1100*time.Millisecond), w.start("b", 1200*time.Millisecond)
		time.Sleep(1500 * time.Millisecond)
		b.Pushed("acme")
		for before := range daysOfAll + 1 { // The day is at each place of a request, and in a second one.
			report, err := a.Report(t.Context(), nil, time.Now().AddDate(0, 0, -before), time.Now().AddDate(0, 0, 10))
			require.NoError(t, err)
			require.Empty(t, report.Missing)
			require.Len(t, report.Rows, 2)
			require.Equal(t, sqldb.Used{ConnectedMs: 2300, Pushes: 1}, report.Rows[0].Plus(report.Rows[1].Used))
		}
	})
}

func TestMeshWithoutProjectsAndDatabaseHasOnlyMetrics(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const metric = "meridian_project_participant_seconds_total"
		w.projects.Store(project.NewSet())
		a := w.start("a", 70*time.Second)
		time.Sleep(60500 * time.Millisecond)
		_, err := a.Report(t.Context(), nil, time.Now(), time.Now())
		require.ErrorIs(t, err, ErrOff)
		require.Equal(t, map[string]float64{"default": 0, "acme": 60.5}, a.series(t, metric))
		requests, _ := w.asked()
		require.Zero(t, requests)
		require.NoFileExists(t, filepath.Join(w.dir, "a"))

		w.projects.Store(project.NewSet(&project.Project{ID: "acme", State: project.Deleted, Version: 3}))
		time.Sleep(30 * time.Second)
		require.Equal(t, 70*time.Second, w.stored()[firstDay], "storing begins with the day of the first project, however late a node learns of it")
		require.Equal(t, map[string]float64{"default": 0}, a.series(t, metric))
	})
}

func TestCopyWithoutAValidKeyIsRefused(t *testing.T) {
	for _, key := range []sqldb.UsageKey{{Day: "today", Region: "eu", Counter: "A"}, {Day: firstDay, Region: "\x00", Counter: "A"}, {Day: firstDay, Region: "eu"}} {
		require.ErrorIs(t, new(Meter).take(&batch{[]sqldb.UsageRow{{UsageKey: key}}}), cluster.ErrInvalid)
	}
}

func TestAccountLosesNoFractionsAndBearsAWrap(t *testing.T) {
	start := Reading{Connected: math.MaxInt64 - time.Millisecond, BytesIn: math.MaxUint64}
	a, sum := account{counted: start}, sqldb.Used{}
	for r, i := start, 0; i < 10; i++ {
		r.Connected, r.BytesIn = r.Connected+700*time.Microsecond, r.BytesIn+5
		sum = sum.Plus(a.advance(r))
	}
	require.Equal(t, sqldb.Used{ConnectedMs: 7, BytesIn: 50}, sum)
}

func TestUsageOutlastsAScaleInWithoutTheDatabase(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.away.Store(true)
		nodes := map[mesh.NodeID]*node{"a": w.start("a", 3*time.Second), "b": w.start("b", 0), "c": w.start("c", 0)}
		time.Sleep(5500 * time.Millisecond)
		neighbour := nodes["a"].neighbour()
		nodes["a"].kill()
		w.Describe("a", func(info *mesh.NodeInfo) { info.Draining = true })
		nodes[neighbour].stop()
		w.away.Store(false)
		time.Sleep(time.Minute)
		require.Equal(t, 3*time.Second, w.stored()[firstDay])
	})
}
