package test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// userAt returns a name whose first home is a node.
func (m *cluster) userAt(name string, home *node) string {
	for n := 0; ; n++ {
		if id := fmt.Sprint(name, n); m.homesOf(id)[0] == home.id {
			return id
		}
	}
}

// callOnBAndC starts a call that needs only the nodes b and c. It returns the callee too.
func (m *cluster) callOnBAndC() (id, callee string) {
	callee = m.userAt("bob", m.c)
	phone := m.b.as(callee).connect("phone")
	for {
		c := m.b.as(m.userAt("alice", m.c)).call(callee)
		if phone.next("ring"); m.b.process.Home(c.ID) == m.c.id {
			return c.ID, callee
		}
		m.b.as(callee).act(c.ID, "decline")
		phone.next("ended")
	}
}

func TestCallOutlastsItsRegion(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := emptyCluster(t, nil)
		m.mesh.Neighbours, m.mesh.Regions = true, map[mesh.NodeID]mesh.Region{"b": "eu", "c": "eu"}
		for _, id := range "abcde" {
			m.start(mesh.NodeID(id), t.TempDir())
		}
		m.a, m.b, m.c = m.nodes["a"], m.nodes["b"], m.nodes["c"]
		time.Sleep(5 * time.Second)
		id, callee := m.callOnBAndC()
		time.Sleep(time.Second)
		m.b.kill()
		m.c.kill()
		time.Sleep(3 * time.Second)
		require.Equal(t, call.Active, m.a.as(callee).act(id, "accept").State)
	})
}

func TestUnstoredCallOutlastsItsNodes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newMeshOf(t, 5)
		m.a.kill()
		time.Sleep(2 * gossipTakes)
		m.a = m.nodes["d"] // homesOf asks this node.
		id, callee := m.callOnBAndC()
		m.b.as(callee).act(id, "decline")
		time.Sleep(3 * time.Second) // Its webhooks are safe, so it needs no successor.
		for _, n := range []*node{m.b, m.c} {
			n.kill()
			time.Sleep(2 * gossipTakes)
		}
		back := m.start("a", m.nodes["a"].dir)
		time.Sleep(patience)
		require.Equal(t, call.Outcome("declined"), back.as(callee).ok("GET", "/v1/calls/"+id, "").Outcome)
	})
}

// The two ends of a failed path disagree with all other nodes on the homes.
func TestCallIsFoundDespiteOneFailedPath(t *testing.T) {
	testneed.SlowWithRace(t)
	for _, end := range []string{"the node of the call", "the node that asks"} {
		t.Run(end, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newMeshOf(t, 7)
				fail := func(n, home *node) {
					n.process.Cut(home.process)
					t.Cleanup(n.process.Watch(home.id))
					time.Sleep(2 * gossipTakes)
				}
				var id, callee string
				if end == "the node of the call" {
					fail(m.b, m.c)
					for n := 0; id == "" || m.a.process.Home(id) != m.c.id; n++ {
						callee = m.userAt(fmt.Sprint("bob", n, "-"), m.b)
						m.b.as(callee).connect("phone")
						id = m.b.as(m.userAt(fmt.Sprint("alice", n, "-"), m.b)).call(callee).ID
					}
				} else {
					id, callee = m.callOnBAndC()
				}
				homes := m.a.process.Homes(id, 3)
				asker := m.all()[slices.IndexFunc(m.all(), func(n *node) bool { return n != m.b && !slices.Contains(homes, n.id) })]
				if time.Sleep(3 * time.Second); end == "the node that asks" {
					fail(asker, m.c)
				}
				require.Equal(t, call.Active, asker.as(callee).act(id, "accept").State)
			})
		})
	}
}
