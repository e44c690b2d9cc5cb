package quota

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const (
	shop  mesh.Project = "shop"
	other mesh.Project = "other"

	delay = 40 * time.Millisecond
)

type testNode struct {
	*Quota
	process *clustertest.Node
	stop    func()

	present    atomic.Bool
	recordings atomic.Pointer[[]Place]
	bitRate    atomic.Int64 // in each direction; the node has one subscriber
	ceiling    atomic.Int64
}

type testMesh struct {
	*clustertest.Mesh
	t        *testing.T
	projects *project.Table
	version  uint64
	nodes    []*testNode // The home of the shop comes first.
}

func inMesh(t *testing.T, limits project.Limits, test func(t *testing.T, m *testMesh)) {
	testbubble.Run(t, func(t *testing.T) {
		m := &testMesh{Mesh: clustertest.New(t), t: t, projects: project.NewTable()}
		m.Delay(delay)
		m.setLimits(limits)
		for _, id := range []mesh.NodeID{"a", "b", "c", "d"} {
			m.nodes = append(m.nodes, m.start(id))
		}
		time.Sleep(time.Second)
		home := slices.IndexFunc(m.nodes, func(n *testNode) bool { return n.homeOf(shop) == n.process.Self() })
		m.nodes[0], m.nodes[home] = m.nodes[home], m.nodes[0]
		test(t, m)
	})
}

func (m *testMesh) setLimits(l project.Limits) {
	m.version++
	m.projects.Store(project.NewSet(&project.Project{ID: shop, State: project.Active, Limits: l, Version: m.version}, &project.Project{ID: other, State: project.Active}))
}

func (m *testMesh) start(id mesh.NodeID) *testNode {
	n, began := &testNode{process: m.Add(id)}, time.Now()
	n.recordings.Store(new([]Place))
	n.Quota = New(Deps{
		Cluster: n.process.Cluster, Projects: m.projects,
		Present:    func(context.Context, Place) bool { return n.present.Load() },
		Recordings: func() []Place { return *n.recordings.Load() },
		Bytes: func() map[mesh.Project]Bytes {
			bytes := uint64(time.Since(began).Seconds() * float64(n.bitRate.Load()) / 8)
			return map[mesh.Project]Bytes{shop: {bytes, bytes}}
		},
		Subscribers: func(f func(mesh.Project, int64, int64) int64) {
			n.ceiling.Store(f(shop, n.bitRate.Load(), n.bitRate.Load()))
		},
	}, prometheus.NewRegistry())
	n.process.Start()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	m.t.Cleanup(n.stop)
	return n
}

func (n *testNode) kill() {
	n.process.Kill()
	n.stop()
}

func (n *testNode) reportsSent() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.number
}

func person(name any) Place { return Place{Participant, shop.Room("hall"), fmt.Sprint(name)} }

func room(name string) Place { return Place{Kind: Room, Room: shop.Room(name)} }

func (n *testNode) take(t *testing.T, wanted ...Place) (release func()) {
	t.Helper()
	release, err := n.Take(t.Context(), wanted...)
	require.NoError(t, err)
	return release
}

func (n *testNode) refuses(t *testing.T, limit string, wanted ...Place) {
	t.Helper()
	_, err := n.Take(t.Context(), wanted...)
	var refused *project.Refusal
	require.ErrorAs(t, err, &refused)
	require.Equal(t, http.StatusTooManyRequests, refused.Status)
	require.Equal(t, "limit", refused.Code)
	require.Contains(t, refused.Text, "(limits."+limit+")")
}

// storm has 50 people join on each node at once, and returns how many got in.
func storm(t *testing.T, name string, nodes []*testNode) int {
	var admitted atomic.Int32
	var joins sync.WaitGroup
	for i := range 50 * len(nodes) {
		joins.Go(func() {
			time.Sleep(time.Duration(i) * time.Millisecond)
			if _, err := nodes[i%len(nodes)].Take(t.Context(), person(fmt.Sprint(name, i))); err == nil {
				admitted.Add(1)
			}
		})
	}
	joins.Wait()
	return int(admitted.Load())
}

func TestStormNeverPassesTheLimit(t *testing.T) {
	inMesh(t, project.Limits{Participants: 70}, func(t *testing.T, m *testMesh) {
		require.Equal(t, 70, storm(t, "first", m.nodes))
		time.Sleep(time.Minute)
		require.Zero(t, storm(t, "second", m.nodes))
		refusals := 0.0
		for _, n := range m.nodes {
			refusals += testutil.ToFloat64(n.metrics.refusals.WithLabelValues("shop", "participants"))
		}
		require.EqualValues(t, 330, refusals)
		require.EqualValues(t, 70, testutil.ToFloat64(m.nodes[1].metrics.limits))
	})
}

func TestPlaces(t *testing.T) {
	inMesh(t, project.Limits{Participants: 2, Rooms: 1}, func(t *testing.T, m *testMesh) {
		a, b, c := m.nodes[0], m.nodes[1], m.nodes[2]
		require.NoError(t, c.Check(t.Context(), person("nobody"), room("unopened")))
		alice := a.take(t, person("alice"), room("hall"))
		b.refuses(t, "rooms", person("eve"), room("second"))
		bob := b.take(t, person("bob"), room("hall")) // Neither the check nor Eve has kept a place.
		require.Error(t, c.Check(t.Context(), person("carol")))
		c.refuses(t, "participants", person("carol"))

		again := c.take(t, person("alice"))
		alice()
		alice()
		b.refuses(t, "participants", person("carol"))
		again()
		time.Sleep(5 * delay)
		b.take(t, person("carol"))

		moved := c.Reserve(t.Context(), person("moved"))
		a.take(t, person("moved"))
		moved()
		bob()
		m.setLimits(project.Limits{Participants: 1})
		time.Sleep(5 * delay)
		a.take(t, person("carol"), room("second"))
		c.refuses(t, "participants", person("bob"))
	})
}

func TestProjectWithoutLimitsCausesNoMessage(t *testing.T) {
	inMesh(t, project.Limits{Participants: 1}, func(t *testing.T, m *testMesh) {
		n := m.nodes[1]
		n.take(t, person("alice"))()
		time.Sleep(5 * time.Second)
		sent, began := n.reportsSent(), time.Now()
		n.take(t, Place{Participant, other.Room("hall"), "alice"})
		require.NoError(t, n.Request(other))
		require.Equal(t, began, time.Now())
		time.Sleep(time.Minute)
		require.Equal(t, sent, n.reportsSent(), "nor does a limited one of which the node has nothing")
		m.nodes[0].home.mu.Lock()
		defer m.nodes[0].home.mu.Unlock()
		require.Empty(t, m.nodes[0].home.books)
	})
}

func TestNewLimitCountsThosePresent(t *testing.T) {
	inMesh(t, project.Limits{}, func(t *testing.T, m *testMesh) {
		require.Equal(t, 200, storm(t, "early", m.nodes))
		m.setLimits(project.Limits{Participants: 210})
		time.Sleep(time.Second)
		require.Equal(t, 10, storm(t, "late", m.nodes))
	})
}

func TestPlacesOfADeadNodeComeFree(t *testing.T) {
	inMesh(t, project.Limits{Participants: 2}, func(t *testing.T, m *testMesh) {
		dead, b := m.nodes[1], m.nodes[2]
		dead.take(t, person("alice"))
		dead.take(t, person("bob"))
		dead.kill()
		b.refuses(t, "participants", person("carol"))
		b.take(t, person("alice"))
		time.Sleep(forgetAfter + reportInterval)
		b.take(t, person("carol"))
		b.refuses(t, "participants", person("dave"))
	})
}

func TestHomeDies(t *testing.T) {
	inMesh(t, project.Limits{Participants: 4}, func(t *testing.T, m *testMesh) {
		rest := m.nodes[1:]
		for i, n := range m.nodes {
			n.take(t, person(i))
		}
		time.Sleep(2 * reportInterval)
		m.nodes[0].kill()
		began := time.Now()
		rest[0].refuses(t, "participants", person("new"))
		require.LessOrEqual(t, time.Since(began), askTimeout)
		rest[0].present.Store(true)
		rest[0].take(t, person(3))
		rest[0].present.Store(false)

		time.Sleep(10 * time.Second)
		require.Equal(t, 1, storm(t, "later", rest), "only the place on the former home is free")
	})
}

func TestHomeRestarts(t *testing.T) {
	inMesh(t, project.Limits{Participants: 30}, func(t *testing.T, m *testMesh) {
		rest := m.nodes[1:]
		require.Equal(t, 30, storm(t, "before", rest))
		time.Sleep(2 * reportInterval)
		m.nodes[0].kill()
		m.start(m.nodes[0].process.Self())
		for i := range 30 {
			require.Zero(t, storm(t, fmt.Sprint("after", i), rest))
		}
	})
}

func TestRecordingsCountWhileTheyRun(t *testing.T) {
	inMesh(t, project.Limits{Recordings: 2}, func(t *testing.T, m *testMesh) {
		a, b := m.nodes[1], m.nodes[2]
		recording := func(id string) Place { return Place{Recording, shop.Room("hall"), id} }
		release := a.take(t, recording("1"))
		a.recordings.Store(&[]Place{recording("1")})
		a.take(t, recording("2"))
		release()
		time.Sleep(2 * reportInterval)
		b.refuses(t, "recordings", recording("3"))
		a.recordings.Store(new([]Place))
		time.Sleep(2 * reportInterval)
		b.take(t, recording("3"))
	})
}

// flood sends requests for some seconds, at a rate for each node, and returns how many were served.
func flood(nodes []*testNode, seconds int, rates ...int) int {
	var served atomic.Int32
	var senders sync.WaitGroup
	for i, rate := range rates {
		senders.Go(func() {
			for range rate * seconds {
				if nodes[len(nodes)-1-i].Request(shop) == nil {
					served.Add(1)
				}
				time.Sleep(time.Second / time.Duration(rate))
			}
		})
	}
	senders.Wait()
	return int(served.Load())
}

func TestRequests(t *testing.T) {
	inMesh(t, project.Limits{Requests: 100}, func(t *testing.T, m *testMesh) {
		for _, rates := range [][]int{{95}, {23, 23, 23, 23}, {80, 10, 2, 1}} {
			all := 0
			for _, rate := range rates {
				all += 20 * rate
			}
			require.Equal(t, all, flood(m.nodes, 20, rates...), "below the limit: %v", rates)
			time.Sleep(15 * time.Second)
		}
		for _, rates := range [][]int{{500}, {60, 60, 60, 60}, {500, 500, 500, 500}, {500, 50, 5, 1}} {
			require.InEpsilon(t, (20+burstSeconds)*100, flood(m.nodes, 20, rates...), 0.08, "above the limit: %v", rates)
			time.Sleep(15 * time.Second)
		}
		for range burstSeconds * 100 {
			require.NoError(t, m.nodes[1].Request(shop))
		}
		require.ErrorContains(t, m.nodes[1].Request(shop), "project shop has reached its limit of requests, 100 a second (limits.requests): send fewer")

		m.setLimits(project.Limits{Requests: 1})
		time.Sleep(15 * time.Second)
		require.InDelta(t, 60+burstSeconds, flood(m.nodes, 60, 10, 10, 10, 10), 6, "fewer requests a second than nodes")
	})
}

func TestCeilingReachesAllNodesAndOutlivesTheHome(t *testing.T) {
	inMesh(t, project.Limits{}, func(t *testing.T, m *testMesh) {
		rest := m.nodes[1:]
		for _, n := range rest {
			n.bitRate.Store(1e6)
		}
		m.setLimits(project.Limits{Mbit: 5})
		time.Sleep(10 * time.Second)
		m.nodes[0].kill()
		for range 10 {
			for _, n := range rest {
				require.InEpsilon(t, (aim*5e6-3e6)/3, n.ceiling.Load(), 0.01)
			}
			time.Sleep(time.Second)
		}
		m.setLimits(project.Limits{})
		time.Sleep(2 * reportInterval)
		require.Zero(t, rest[0].ceiling.Load())
	})
}

func TestNowOfAProjectWithoutLimits(t *testing.T) {
	inMesh(t, project.Limits{}, func(t *testing.T, m *testMesh) {
		for i, n := range m.nodes {
			n.take(t, person(i), room("hall"))
			n.take(t, Place{Kind: Room, Room: other.Room("hall")})
			n.bitRate.Store(1e6)
		}
		m.nodes[1].recordings.Store(&[]Place{{Recording, shop.Room("hall"), "1"}})
		for range 2 {
			now, missing := m.nodes[2].Now(t.Context(), shop)
			require.Empty(t, missing)
			require.InDelta(t, 8, now.Mbit, 0.01)
			require.Equal(t, Totals{4, 1, 1, now.Mbit}, now)
			time.Sleep(5 * time.Second)
		}
	})
}
