package recording

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

var faultSeeds = flag.Int("fault-seeds", 6, "the number of schedules that TestAcknowledgedRequestsLast tries")

// snapshot returns a copy of the node's disk.
func (n *node) snapshot() string {
	synctest.Wait()
	dir := n.mesh.t.TempDir()
	require.NoError(n.mesh.t, os.CopyFS(dir, os.DirFS(n.dir)))
	return dir
}

// crash kills nodes at one moment. What they write or announce while they stop is lost.
func crash(nodes ...*node) {
	for _, n := range nodes {
		n.dir = n.snapshot()
		n.mute.Store(true)
		n.cutOff()
	}
	for _, n := range nodes {
		n.kill()
	}
	nodes[0].mesh.heal()
}

func (m *testMesh) all() (nodes []*node) {
	for _, id := range slices.Sorted(maps.Keys(m.nodes)) {
		nodes = append(nodes, m.nodes[id])
	}
	return nodes
}

func ownDisks(c *Config) { c.Storage.Folder = "" }

// A seed chooses a mesh, and the fault that follows each acknowledgement.
func TestAcknowledgedRequestsLast(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range *faultSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			storage := []func(*Config){nil, ownDisks}[random.IntN(2)]
			inMeshOf(t, "abcdefghi"[:3+2*random.IntN(4)], storage, func(t *testing.T, m *testMesh) {
				m.net.Delay(time.Duration(random.IntN(80)) * time.Millisecond)
				s := schedule{m, random, map[mesh.NodeID][]string{}}
				r, err := s.anyNode().Start(t.Context(), ofAda())
				require.NoError(t, err)
				r = first(s.fail(r.Node))
				require.Equal(t, Active, r.State)
				require.Equal(t, 1, m.recording())

				_, err = s.anyNode().Stop(t.Context(), r.ID)
				require.NoError(t, err)
				joins := m.joins.Load()
				r = first(s.fail(r.Node))
				require.True(t, r.Ended(), r.State)
				require.Contains(t, m.states(), Starting)
				require.Contains(t, m.states(), r.State)

				require.NoError(t, s.anyNode().Delete(t.Context(), r.ID))
				require.Empty(t, s.fail(r.Node))
				require.Equal(t, joins, m.joins.Load(), "nobody has recorded since the stop")
				for _, n := range m.all() {
					require.Empty(t, filesIn(t, n.storage.Folder, n.files.dir), n.id)
				}
			})
		})
	}
}

type schedule struct {
	*testMesh
	random *rand.Rand
	stale  map[mesh.NodeID][]string // earlier disks
}

func (s schedule) anyNode() *node { return s.all()[s.random.IntN(len(s.nodes))] }

// fail crashes the largest minority, with the recording's node, or all nodes. The minority returns with empty, stale or intact disks. fail returns
// the list on which all nodes agree afterwards.
func (s schedule) fail(recorder mesh.NodeID) []Recording {
	nodes := s.all()
	s.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	at := slices.Index(nodes, s.nodes[recorder])
	nodes[0], nodes[at] = nodes[at], nodes[0]
	minority := len(nodes) / 2
	nodes = nodes[:[]int{minority, len(nodes)}[s.random.IntN(2)]]
	crash(nodes...)
	time.Sleep([]time.Duration{0, time.Second, 8 * time.Second}[s.random.IntN(3)])
	for i, n := range nodes {
		disks, disk := append([]string{n.dir, s.t.TempDir()}, s.stale[n.id]...), 0
		if i < minority {
			disk = s.random.IntN(len(disks))
		}
		s.t.Logf("node %s returns with disk %d (0: intact, 1: empty, else stale)", n.id, disk)
		n.dir = disks[disk]
		n.dir = n.snapshot()
	}
	for _, n := range nodes {
		s.start(n.id, n.dir)
	}
	time.Sleep(20 * time.Second)

	outline := func(list []Recording) (lines []string) {
		for _, r := range list {
			lines = append(lines, fmt.Sprint(r.ID, r.State, r.Node, r.Leg))
		}
		return lines
	}
	list := s.anyNode().List(s.t.Context(), Query{})
	for _, n := range s.all() {
		require.Equal(s.t, outline(list), outline(n.List(s.t.Context(), Query{Room: "r"})), n.id)
		s.stale[n.id] = append(s.stale[n.id], n.snapshot())
	}
	return list
}

func TestNodeThatIsCutOffActsButAcknowledgesNothing(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		id := m.a.record(ofAda())
		for _, n := range m.all() {
			n.cutOff()
		}
		time.Sleep(3 * time.Second)
		_, err := m.a.Stop(t.Context(), id)
		require.ErrorIs(t, err, ErrUnavailable)
		require.Zero(t, m.recording())
		require.ErrorIs(t, m.a.Delete(t.Context(), id), ErrUnavailable)
		_, err = m.a.Start(t.Context(), ofAda())
		require.ErrorIs(t, err, ErrUnavailable)
		require.Zero(t, m.recording())
		_, err = m.a.StartAutomatic(t.Context(), ofAda())
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Equal(t, 1, m.recording())
	})
}

func TestLostAnnouncementOfTheEndIsRepeated(t *testing.T) {
	for _, letters := range []string{"a", "abc"} {
		t.Run(letters, func(t *testing.T) {
			inMeshOf(t, letters, nil, func(t *testing.T, m *testMesh) {
				q := ofAda()
				q.Webhooks = []Webhook{{URL: "https://receiver.invalid"}}
				id := m.a.record(q)
				time.Sleep(time.Second)
				m.a.mute.Store(true)
				m.a.end(id)
				time.Sleep(time.Second)
				if crash(m.a); len(m.nodes) == 1 {
					m.start("a", m.a.dir)
				} else {
					m.net.Unlist("a")
				}
				time.Sleep(20 * time.Second)
				require.Equal(t, []State{Starting, Active, Complete}, m.states())
				m.locked(func() { require.Equal(t, q.Webhooks, m.announced[len(m.announced)-1].Request.Webhooks) })
			})
		})
	}
}

func TestRecordingThatOnlyALostNodeCouldFinishFails(t *testing.T) {
	inMeshOf(t, "abc", ownDisks, func(t *testing.T, m *testMesh) {
		m.refuseMirrors()
		id := m.a.record(ofAda())
		time.Sleep(time.Second)
		for range m.cfg.Composers {
			m.a.composers <- struct{}{}
		}
		_, err := m.b.Stop(t.Context(), id)
		require.NoError(t, err)
		crash(m.a)
		time.Sleep(4 * time.Minute)
		require.Equal(t, Ending, m.b.find(id).State, "the node may be rebooting")
		time.Sleep(2 * time.Minute)
		require.Equal(t, []State{Starting, Active, Ending, Failed}, m.states())
		require.Contains(t, m.b.find(id).Error, "node a failed")
	})
}

func TestEndedRecordingOutlastsItsNode(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		id := m.a.recordFor(time.Second, ofAda()).ID
		time.Sleep(20 * time.Second)
		for i, n := range m.all() { // Each node is replaced by one with another name.
			m.start(mesh.NodeID("xyz"[i:i+1]), t.TempDir())
			n.stop()
			time.Sleep(5 * time.Second)
		}
		x := m.nodes["x"]
		require.Len(t, x.List(t.Context(), Query{}), 1)
		time.Sleep(6 * time.Minute)
		require.NoError(t, x.Delete(t.Context(), id))
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
		m.locked(func() { require.Len(t, m.announced, 4, "nothing is announced twice") })

		a := m.start("a", m.a.dir)
		time.Sleep(3 * time.Second)
		require.Empty(t, a.List(t.Context(), Query{}))
		require.Empty(t, filesIn(t, a.files.dir))
	})
}

func TestCopiesKeepNothingOfADeletedRecording(t *testing.T) {
	inMeshOf(t, "abc", nil, func(t *testing.T, m *testMesh) {
		id := m.a.recordFor(time.Second, ofAda()).ID
		require.NoError(t, m.b.Delete(t.Context(), id))
		time.Sleep(time.Second)
		for _, n := range m.all() {
			text, err := os.ReadFile(filepath.Join(n.dir, "copies", id+".json"))
			require.NoError(t, err)
			require.NotRegexp(t, `["/_]ada[".]`, string(text))
		}
	})
}

func TestEndIsAnnouncedAlthoughTheStartWasNeverCommitted(t *testing.T) {
	inMeshOf(t, "ab", nil, func(t *testing.T, m *testMesh) {
		crash(m.b)
		m.a.cluster.Check("b")
		time.Sleep(5 * time.Second)
		r, err := m.a.StartAutomatic(t.Context(), ofAda())
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Empty(t, m.states(), "no other node could announce its end")
		m.a.end(r.ID)
		require.Equal(t, []State{Starting, Active, Ending, Complete}, m.states())
	})
}
