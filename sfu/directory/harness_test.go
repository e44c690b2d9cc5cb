package directory

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testlog"
)

const call mesh.RoomName = "call"

// fastPath is a delay for tests that send megabytes. On a path without any, QUIC measures no round trip, and paces as if it took 100 ms.
const fastPath = time.Millisecond

// testMesh has nodes that can be cut off from each other, and one ownership table. Their media links notice a failure at once.
type testMesh struct {
	*clustertest.Mesh
	t       testing.TB
	mu      sync.Mutex
	nodes   map[mesh.NodeID]*node
	cut     map[[2]mesh.NodeID]bool
	table   map[mesh.RoomName]Ownership
	epoch   uint64
	deleted sync.Map     // tombstones, by mesh.RoomID
	delay   atomic.Int64 // of all paths, one way

	fullTable    atomic.Bool // Describe drops the settings.
	slowTable    atomic.Bool // A change of the table takes two seconds.
	allSeemAlive atomic.Bool // as to gossip, which takes long to notice a failure
	seemsDead    sync.Map    // nodes that seem dead to the others and vice versa, as when their links open later than their streams
}

// node is a directory with a recording handler. It also implements the directory's Owners.
type node struct {
	*Directory
	process  *clustertest.Node
	c        *testMesh
	id       mesh.NodeID
	stop     func()
	dead     bool
	quorum   bool
	lags     bool // Its view of the table gets no changes.
	behind   bool // Its view may lack changes from before its start.
	registry *prometheus.Registry
	logged   testlog.Log
	watchers []func(mesh.RoomName, Ownership, bool)
	view     map[mesh.RoomName]Ownership

	meta     mesh.Room
	roster   map[mesh.ParticipantID]mesh.Participant
	gone     int // received records of participants who left
	commands []Command
	data     []mesh.DataMessage
	gaps     []Gap
	passed   []string // voices and packets of data tracks
	ended    []int32
	events   []Event
}

func withCluster(t *testing.T, ids []mesh.NodeID, f func(*testMesh)) {
	t.Helper()
	testbubble.Run(t, func(t *testing.T) {
		c := newTestMesh(t)
		c.Mesh = clustertest.New(t)
		c.Link = func(from, to mesh.NodeID) (up, known bool) { return c.seemsAlive(from, to), true }
		for _, id := range ids {
			c.start(id)
		}
		f(c)
	})
}

func newTestMesh(t testing.TB) *testMesh {
	return &testMesh{t: t, nodes: map[mesh.NodeID]*node{}, cut: map[[2]mesh.NodeID]bool{}, table: map[mesh.RoomName]Ownership{}}
}

// add returns a node that has no directory yet.
func (c *testMesh) add(id mesh.NodeID) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = &node{
		c: c, id: id, quorum: true, registry: prometheus.NewRegistry(), view: maps.Clone(c.table), roster: map[mesh.ParticipantID]mesh.Participant{},
	}
	return c.nodes[id]
}

// run gives the node a directory, and runs that until stop or the end of the test.
func (n *node) run(deps Deps) {
	var err error
	deps.Owners, deps.Handler, deps.Observe = n, n, n.observe
	deps.RTT = func(mesh.NodeID) (time.Duration, bool) { return 2 * time.Duration(n.c.delay.Load()), true }
	n.Directory, err = New(DefaultConfig(), deps, n.logged.Logger(), n.registry)
	require.NoError(n.c.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = n.Run(ctx) })
	n.stop = func() { cancel(); wg.Wait() }
	n.c.t.Cleanup(n.stop)
}

func (c *testMesh) start(id mesh.NodeID) *node { return c.add(id).start() }

func (n *node) start() *node {
	n.process = n.c.Add(n.id)
	n.run(Deps{Cluster: n.process.Cluster})
	n.process.Start()
	synctest.Wait()
	return n
}

func (c *testMesh) Delay(d time.Duration) {
	c.delay.Store(int64(d))
	c.Mesh.Delay(d)
}

func (c *testMesh) seemsAlive(from, to mesh.NodeID) bool {
	_, here := c.seemsDead.Load(from)
	_, there := c.seemsDead.Load(to)
	return !here && !there && c.reaches(from, to) || c.allSeemAlive.Load()
}

// kill stops a node without a word to the others.
func (c *testMesh) kill(id mesh.NodeID) {
	c.mu.Lock()
	n := c.nodes[id]
	n.dead = true
	c.mu.Unlock()
	n.process.Kill()
	n.stop()
}

// partition separates the nodes in a, which lose their quorum, from those in b.
func (c *testMesh) partition(a, b []mesh.NodeID) {
	c.quorum(false, a...)
	for _, x := range a {
		for _, y := range b {
			c.block(x, y)
		}
	}
}

func (c *testMesh) block(a, b mesh.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[pair(a, b)] = true
	c.nodes[a].process.Cut(c.nodes[b].process)
}

// sever separates two nodes, and breaks their streams.
func (c *testMesh) sever(a, b mesh.NodeID) {
	c.block(a, b)
	c.nodes[a].process.Sever(c.nodes[b].process)
	synctest.Wait()
}

func (c *testMesh) heal() {
	c.mu.Lock()
	clear(c.cut)
	ids := slices.Collect(maps.Keys(c.nodes))
	c.mu.Unlock()
	c.Switch.Heal()
	c.quorum(true, ids...)
	c.publish()
}

func pair(a, b mesh.NodeID) [2]mesh.NodeID {
	if a > b {
		a, b = b, a
	}
	return [2]mesh.NodeID{a, b}
}

func (c *testMesh) reaches(a, b mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	x, y := c.nodes[a], c.nodes[b]
	return x != nil && y != nil && !x.dead && !y.dead && !c.cut[pair(a, b)]
}

// join opens the room and puts a participant. Its identity is its ID up to the first dot.
func (n *node) join(id string) *Handle {
	h, _ := n.Open(context.Background(), call, mesh.Room{})
	h.Put(n.participant(id, 1))
	return h
}

func (n *node) participant(id string, version uint32) mesh.Participant {
	identity := id
	if i := slices.Index([]byte(id), '.'); i > 0 {
		identity = id[:i]
	}
	return mesh.Participant{
		ID: mesh.ParticipantID(id), Identity: mesh.Identity(identity), Node: n.id, Version: version, State: mesh.StateActive,
		JoinedAt: time.Now(), Sources: []mesh.Source{{ID: mesh.SourceID("TR_" + id), Kind: mesh.Video}},
	}
}

// owners returns the nodes that consider themselves the room's owner.
func (c *testMesh) owners() (ids []mesh.NodeID) {
	synctest.Wait()
	for id, n := range c.nodes {
		for _, s := range n.Rooms() {
			if !n.dead && s.Room.Name == call && s.Role == RoleOwner {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

func (c *testMesh) quorum(has bool, ids ...mesh.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		c.nodes[id].quorum = has
		c.nodes[id].process.NoQuorum.Store(!has)
	}
}

// pass advances the time, and waits for everything that is due.
func (c *testMesh) pass(d time.Duration) {
	c.mu.Lock()   // orders the test's earlier accesses before those of the nodes
	c.mu.Unlock() //nolint:staticcheck // an empty critical section is the point
	time.Sleep(d)
	synctest.Wait()
}
