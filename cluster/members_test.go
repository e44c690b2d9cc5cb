package cluster_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// changesOf returns a function that takes the changes which a node has seen since the latest call.
func changesOf(c *cluster.Cluster) func() []cluster.Change {
	var mu sync.Mutex
	var changes []cluster.Change
	c.Subscribe(func(change cluster.Change) {
		mu.Lock()
		defer mu.Unlock()
		changes = append(changes, change)
	})
	return func() (taken []cluster.Change) {
		mu.Lock()
		defer mu.Unlock()
		taken, changes = changes, nil
		return taken
	}
}

func TestRequestThatGivesUpEarlyStillLeadsToAVerdict(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		_, a, b, _ := echoMesh(t)
		b.Kill()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := a.echo.Call(ctx, "b", &text{})
		require.Error(t, err)
		time.Sleep(1700 * time.Millisecond)
		require.False(t, a.Alive("b"))
		require.False(t, a.Gone("b"))
		time.Sleep(500 * time.Millisecond)
		require.True(t, a.Gone("b"))
	})
}

func TestWatchThatEndsDuringASilenceStillLeadsToAVerdict(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		release := a.Watch("b")
		time.Sleep(time.Second)
		m.Switch.Partition([]netip.Addr{a.Addr}, []netip.Addr{b.Addr})
		for a.Alive("b") {
			time.Sleep(10 * time.Millisecond)
		}
		release()
		time.Sleep(20 * time.Second)
		gone := a.Gone("b")
		m.Switch.Heal()
		time.Sleep(3 * time.Second)
		require.True(t, a.Alive("b"), "it answers again")
		require.True(t, gone)
	})
}

func TestNodeThatIsHeardButDoesNotHearIsGone(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		defer a.Watch("b")()
		defer b.Watch("a")()
		time.Sleep(time.Second)
		changes := changesOf(a.Cluster)
		m.Switch.Block(a.Addr, b.Addr)
		time.Sleep(20 * time.Second)
		require.True(t, b.Gone("a"))
		require.Equal(t, []cluster.Change{{Node: "b"}}, changes(), "once, whatever arrives from it")
		m.Switch.Heal()
		time.Sleep(1500 * time.Millisecond)
		require.Equal(t, []cluster.Change{{Node: "b", Live: true}}, changes())
	})
}

func TestEachRestartIsToldOnce(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		defer a.Watch("b")()
		changes, process := changesOf(a.Cluster), b.Node
		for _, restart := range []struct {
			name  string
			after time.Duration
		}{
			{"at once", 0},
			{"just before the verdict", 1200 * time.Millisecond},
			{"long after it", 17 * time.Second},
		} {
			process.Kill()
			time.Sleep(restart.after)
			process = m.Add("b")
			process.Start()
			time.Sleep(time.Second)
			require.Contains(t, a.Live(), mesh.NodeID("b"), restart.name)
			time.Sleep(5 * time.Second)
			require.Equal(t, []cluster.Change{{Node: "b"}, {Node: "b", Live: true}}, changes(), restart.name)
		}
	})
}

// The restart meets a pending dial at each stage of its retransmissions.
func TestRestartedNodeIsLiveWithinASecond(t *testing.T) {
	for after := 12200 * time.Millisecond; after < 20*time.Second; after += 250 * time.Millisecond {
		testbubble.Run(t, func(t *testing.T) {
			m, a, b, _ := echoMesh(t)
			defer a.Watch("b")()
			time.Sleep(time.Second)
			b.Kill()
			time.Sleep(after)
			m.Add("b").Start()
			time.Sleep(time.Second)
			require.Contains(t, a.Live(), mesh.NodeID("b"), "restarted after %v", after)
		})
	}
}

func TestStrangerIsGoneUnlessItIsAwaited(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, _, _ := echoMesh(t)
		require.True(t, a.Gone("late"))
		defer a.Watch("late")()
		time.Sleep(time.Second)
		require.False(t, a.Gone("late"), "gossip may be about to list it")
		require.False(t, a.Alive("late"))
		time.Sleep(2 * time.Second)
		require.True(t, a.Gone("late"))
		m.Add("late").Start()
		time.Sleep(time.Second)
		require.True(t, a.Alive("late"))
	})
}

// ringOf returns a mesh whose nodes watch their neighbours, with a round trip of 100 ms.
func ringOf(t *testing.T, size int) (*clustertest.Mesh, []*clustertest.Node) {
	m := clustertest.New(t)
	m.Neighbours = true
	m.Delay(50 * time.Millisecond)
	var nodes []*clustertest.Node
	for i := range size {
		nodes = append(nodes, m.Add(mesh.NodeID(fmt.Sprint("n", i))))
	}
	for _, n := range nodes {
		m.List(n.Self())
	}
	for _, n := range nodes {
		n.Start()
	}
	time.Sleep(5 * time.Second)
	return m, nodes
}

// requireLive requires that some nodes see each other as live, and no further one.
func requireLive(t *testing.T, nodes []*clustertest.Node) {
	t.Helper()
	var want []mesh.NodeID
	for _, n := range nodes {
		want = append(want, n.Self())
	}
	slices.Sort(want)
	for _, n := range nodes {
		require.Equal(t, want, n.Live(), "on %s", n.Self())
	}
}

func packetsIn(m *clustertest.Mesh, d time.Duration) float64 {
	before := m.Switch.Stats().Sent()
	time.Sleep(d)
	return float64(m.Switch.Stats().Sent() - before)
}

func TestWatchingNeighboursCostsTheSameInAnyMesh(t *testing.T) {
	perNode := map[int]float64{}
	for _, size := range []int{3, 30} {
		testbubble.Run(t, func(t *testing.T) {
			m, _ := ringOf(t, size)
			perNode[size] = packetsIn(m, 10*time.Second) / float64(size)
		})
	}
	require.InEpsilon(t, perNode[3], perNode[30], 0.1)
}

// Without links a neighbour takes a second to suspect a node, so these times are half a second longer than those of real nodes.
func TestAllNodesLearnOfFailuresWithoutGossip(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, c := range map[string]struct {
		failed int
		within time.Duration
	}{
		"one node":    {1, 3 * time.Second},
		"a region":    {8, 4 * time.Second},
		"all but two": {22, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				_, nodes := ringOf(t, 24)
				for _, n := range nodes[:c.failed] {
					n.Kill()
				}
				time.Sleep(c.within)
				requireLive(t, nodes[c.failed:])
			})
		})
	}
}

func TestEachHalfOfASplitMeshKnowsItself(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m, nodes := ringOf(t, 16)
		halves := make([][]netip.Addr, 2)
		for i, n := range nodes {
			halves[i/8] = append(halves[i/8], n.Addr)
		}
		m.Switch.Partition(halves...)
		time.Sleep(4 * time.Second)
		requireLive(t, nodes[:8])
		requireLive(t, nodes[8:])
		time.Sleep(10 * time.Second)
		m.Switch.Heal()
		time.Sleep(2 * time.Second)
		requireLive(t, nodes)
	})
}

func TestFalseReportsMakeNobodyGoneAndAreSoonIgnored(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m, nodes := ringOf(t, 12)
		liar, all, changes := nodes[0], nodes[0].Live(), changesOf(nodes[1].Cluster)
		idle := packetsIn(m, 20*time.Second)
		lie := func(times int) (packets float64) {
			for range times {
				liar.Report(append(slices.Clone(all), "nobody"))
				packets += packetsIn(m, time.Second)
			}
			return packets
		}
		lie(10)
		require.Less(t, lie(20), 1.3*idle)
		require.Empty(t, changes())

		nodes[11].Kill()
		time.Sleep(3 * time.Second)
		requireLive(t, nodes[:11])
	})
}
