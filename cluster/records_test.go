package cluster_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

type note struct {
	cluster.Head
	Text string
}

type noteNode struct {
	*clustertest.Node
	mu    sync.Mutex
	notes *cluster.Records[note]
}

type noteMesh struct {
	*clustertest.Mesh
	nodes map[mesh.NodeID]*noteNode
	store func(key string) error

	lateGossip bool // gossip still lists the former process of a restarted node
}

func newNoteMesh(t *testing.T, nodes int) *noteMesh {
	m := &noteMesh{Mesh: clustertest.New(t), nodes: map[mesh.NodeID]*noteNode{}}
	m.Delay(oneWay)
	for i := range nodes {
		m.start(mesh.NodeID(fmt.Sprint("n", i)))
	}
	time.Sleep(time.Second)
	return m
}

func (m *noteMesh) start(id mesh.NodeID) *noteNode {
	n := &noteNode{Node: m.Add(id)}
	s := n.Service("notes", cluster.Limits{RequestBytes: 1 << 20, AnswerBytes: 1 << 20, Parallel: 16})
	n.notes = cluster.NewRecords(s, "notes", cluster.RecordsConfig[note]{
		Lock: &n.mu, Copies: 2, PerPeer: 100, Store: m.store,
		Head:    func(v *note) (cluster.Head, bool) { return v.Head, v.Key != "" },
		Changed: func(mesh.NodeID, *note, *note) {},
		Inherit: func(v *note) {
			next := *v
			next.Writer, next.Epoch = id, v.Epoch+1
			n.notes.Put(&next)
		},
	})
	if m.lateGossip {
		m.Describe(id, func(info *mesh.NodeInfo) { info.Incarnation = m.nodes[id].Incarnation() })
	}
	n.Start()
	m.nodes[id] = n
	return n
}

func (n *noteNode) write(key, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := note{Head: cluster.Head{Key: key, Place: key, Writer: n.Self()}}
	if old := n.notes.Get(key); old != nil {
		next = *old
	}
	next.Version, next.Text = next.Version+1, text
	n.notes.Put(&next)
}

func (n *noteNode) read(key string) *note {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.notes.Get(key)
}

// requireSettled checks that the writer and the first two other homes, and nobody else but some followers, have the same version, and returns it.
func (m *noteMesh) requireSettled(t *testing.T, key string, followers ...mesh.NodeID) *note {
	t.Helper()
	var holders []mesh.NodeID
	var version *note
	for id, n := range m.nodes {
		if v := n.read(key); v != nil {
			if version != nil {
				require.Equal(t, version, v, id)
			}
			holders, version = append(holders, id), v
		}
	}
	require.NotNil(t, version)
	homes := slices.DeleteFunc(m.nodes[version.Writer].Homes(key, 3), func(id mesh.NodeID) bool { return id == version.Writer })
	want := []mesh.NodeID{homes[0], homes[1], version.Writer}
	require.Subset(t, holders, want)
	require.Subset(t, append(want, followers...), holders)
	return version
}

func (m *noteMesh) ids() (ids []mesh.NodeID) {
	for id := range m.nodes {
		ids = append(ids, id)
	}
	return ids
}

func TestRecordHasCopiesThatMoveWithTheHomes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 4)
		for i := range 20 {
			m.nodes["n0"].write(fmt.Sprint(i), "first")
		}
		require.True(t, m.nodes["n0"].notes.Confirm(t.Context(), "0"))
		for i := range 4 {
			m.start(mesh.NodeID(fmt.Sprint("late", i)))
		}
		time.Sleep(2 * time.Second)
		for i := range 20 {
			m.requireSettled(t, fmt.Sprint(i))
			found, err := m.nodes["late0"].notes.Find(t.Context(), fmt.Sprint(i))
			require.NoError(t, err)
			require.Len(t, found, 1)
		}
	})
}

func TestCopyStaysUntilTheNewHomeHasIt(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 2)
		writer := m.nodes["n0"]
		for i := range 20 {
			writer.write(fmt.Sprint(i), "first")
		}
		require.True(t, writer.notes.Confirm(t.Context(), "19"))
		for i := range 4 {
			m.start(mesh.NodeID(fmt.Sprint("late", i))).Cut(writer.Node)
		}
		time.Sleep(time.Second)
		for i := range 20 {
			require.NotNil(t, m.nodes["n1"].read(fmt.Sprint(i)))
		}
		m.Switch.Heal()
		time.Sleep(20 * time.Second)
		for i := range 20 {
			m.requireSettled(t, fmt.Sprint(i))
		}
	})
}

func TestSuccessorTakesOverAndFollowersFollow(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 8)
		m.nodes["n0"].write("k", "first")
		time.Sleep(time.Second)
		var follower *noteNode
		for _, n := range m.nodes {
			if n.read("k") == nil {
				follower = n
			}
		}
		found, err := follower.notes.Find(t.Context(), "k")
		require.NoError(t, err)
		follower.mu.Lock()
		follower.notes.Take("n0", found[0])
		follower.mu.Unlock()
		time.Sleep(time.Second)

		m.nodes["n0"].Kill()
		delete(m.nodes, "n0")
		time.Sleep(3 * time.Second)
		v := m.requireSettled(t, "k", m.ids()...)
		require.EqualValues(t, 1, v.Epoch)
		m.nodes[v.Writer].write("k", "second")
		time.Sleep(time.Second)
		require.Equal(t, "second", follower.read("k").Text)
	})
}

func TestRestartedWriterGetsItsRecordsBack(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 5)
		m.nodes["n0"].write("k", "first")
		time.Sleep(time.Second)
		m.nodes["n0"].Kill()
		m.start("n0")
		time.Sleep(3 * time.Second)
		require.Equal(t, mesh.NodeID("n0"), m.requireSettled(t, "k").Writer)
	})
}

func TestRestartedCopyIsFilledAgain(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 3)
		m.nodes["n0"].write("k", "first")
		time.Sleep(5 * time.Minute)
		m.nodes["n1"].Kill()
		m.start("n1")
		time.Sleep(2 * time.Second)
		m.requireSettled(t, "k")
	})
}

func TestWriterThatWasCutOffYields(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 5)
		cut := m.nodes["n0"]
		cut.write("k", "first")
		time.Sleep(time.Second)
		cut.NoQuorum.Store(true)
		for _, n := range m.nodes {
			cut.Cut(n.Node)
		}
		cut.write("k", "unheard")
		require.False(t, cut.notes.Confirm(t.Context(), "k"))
		time.Sleep(time.Minute)
		m.Switch.Heal()
		cut.NoQuorum.Store(false)
		time.Sleep(10 * time.Second)
		v := m.requireSettled(t, "k", m.ids()...)
		require.Equal(t, "first", v.Text)
		require.EqualValues(t, 1, v.Epoch)
	})
}

func TestFloodOfRecordsHurtsOnlyItsSender(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 3)
		for i := range 500 {
			m.nodes["n0"].write(fmt.Sprint(i), "flood")
		}
		time.Sleep(time.Second)
		m.nodes["n1"].write("k", "first")
		time.Sleep(time.Second)
		m.requireSettled(t, "k")
		n := m.nodes["n2"]
		n.mu.Lock()
		defer n.mu.Unlock()
		require.Len(t, slices.Collect(n.notes.All()), 101)
	})
}

func TestCopyThatFailsIsReplaced(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 6)
		writer := m.nodes["n0"]
		writer.write("k", "first")
		time.Sleep(time.Minute)
		writer.mu.Lock()
		holder := writer.notes.Holders("k")[0]
		writer.mu.Unlock()
		m.nodes[holder].Kill() // It stays a member.
		delete(m.nodes, holder)
		time.Sleep(3 * time.Second)
		m.requireSettled(t, "k")
	})
}

func TestRecordsNeedNoProbesWhereNeighboursReport(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := &noteMesh{Mesh: clustertest.New(t), nodes: map[mesh.NodeID]*noteNode{}}
		m.Neighbours = true
		m.Delay(oneWay)
		for i := range 12 {
			m.start(mesh.NodeID(fmt.Sprint("n", i)))
		}
		packets := func() uint64 {
			time.Sleep(5 * time.Second)
			before := m.Switch.Stats().Sent()
			time.Sleep(10 * time.Second)
			return m.Switch.Stats().Sent() - before
		}
		idle := packets()
		for i := range 40 {
			m.nodes["n0"].write(fmt.Sprint(i), "first")
		}
		require.Less(t, packets(), idle*5/4)

		m.nodes["n0"].Kill()
		delete(m.nodes, "n0")
		time.Sleep(3 * time.Second)
		for i := range 40 {
			require.EqualValues(t, 1, m.requireSettled(t, fmt.Sprint(i), m.ids()...).Epoch)
		}
	})
}

func TestRecordThatWasTakenWhileItsWriterWasGoneIsFollowed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 6)
		writer := m.nodes["n0"]
		writer.write("k", "first")
		time.Sleep(time.Second)
		homes := writer.Homes("k", 6)
		n := m.nodes[homes[5]]
		if n == writer {
			n = m.nodes[homes[4]]
		}
		n.Cut(writer.Node)
		defer n.Watch("n0")()
		time.Sleep(5 * time.Second)
		n.mu.Lock()
		n.notes.Take("n1", writer.read("k"))
		n.mu.Unlock()
		time.Sleep(time.Minute) // The request to follow is given up.
		m.Switch.Heal()
		time.Sleep(10 * time.Second)
		writer.write("k", "second")
		time.Sleep(time.Second)
		require.Equal(t, "second", n.read("k").Text)
	})
}

// A request to follow a record can reach the writer's next process, which knows nothing of the record.
func TestFollowerReturnsARecordToItsRestartedWriter(t *testing.T) {
	for _, down := range []time.Duration{0, time.Second, 2600 * time.Millisecond} {
		testbubble.Run(t, func(t *testing.T) {
			m := newNoteMesh(t, 2)
			follower := m.nodes["n1"]
			follower.NoQuorum.Store(true)
			m.nodes["n0"].write("k", "first")
			time.Sleep(time.Second)
			answer := *follower.read("k")
			answer.Version++
			m.nodes["n0"].Kill()
			follower.mu.Lock()
			follower.notes.Take("n0", &answer)
			follower.mu.Unlock()
			time.Sleep(down)
			m.lateGossip = true
			m.start("n0")
			time.Sleep(20 * time.Second)
			for id, n := range m.nodes {
				require.Equal(t, &answer, n.read("k"), "at %s, after %v down", id, down)
			}
		})
	}
}
