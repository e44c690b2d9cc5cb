package upstream

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// listener notes the longest time without a packet.
type listener struct {
	mu      sync.Mutex
	latest  time.Time
	longest time.Duration
}

func (l *listener) WritePacket(*rtpstream.Packet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latest, l.longest = time.Now(), max(l.longest, time.Since(l.latest))
}

// gap returns the longest time without a packet since the last call.
func (l *listener) gap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	gap := max(l.longest, time.Since(l.latest))
	l.longest = 0
	return gap
}

// audience is a room whose nodes all listen to the source on us1.
type audience struct {
	*testMesh
	listeners map[mesh.NodeID]*listener
}

// startAudience runs so many nodes besides us1 in its region, and so many in the region eu, behind an ocean.
func startAudience(t *testing.T, us, eu int) (a *audience, others []mesh.NodeID) {
	for i := range us {
		others = append(others, mesh.NodeID(fmt.Sprint("us", i+2)))
	}
	for i := range eu {
		others = append(others, mesh.NodeID(fmt.Sprint("eu", i+1)))
	}
	all := append([]mesh.NodeID{"us1"}, others...)
	rtts := map[[2]mesh.NodeID]time.Duration{}
	for i, x := range all {
		for _, y := range all[:i] {
			if rtts[[2]mesh.NodeID{x, y}] = 2 * ms; x[:2] != y[:2] {
				rtts[[2]mesh.NodeID{x, y}] = 80 * ms
			}
		}
	}
	return &audience{startMesh(t, rtts, all...), map[mesh.NodeID]*listener{}}, others
}

// join lets nodes enter the room.
func (a *audience) join(ids ...mesh.NodeID) {
	for _, id := range ids {
		a.listeners[id] = &listener{latest: time.Now()}
	}
	a.announce()
	for _, id := range ids {
		a.nodes[id].Watch(room, microphone, "us1").Subscribe(a.listeners[id]).SetDemand(rtpstream.Everything(1))
	}
}

// announce tells the nodes of the room who is in it.
func (a *audience) announce() {
	all := []mesh.NodeID{"us1"}
	for id := range a.listeners {
		all = append(all, id)
	}
	for _, id := range all {
		a.nodes[id].SetRoom(room, all)
	}
}

// gap returns the longest time for which a node had no packet since the last call.
func (a *audience) gap() (longest time.Duration) {
	for _, l := range a.listeners {
		longest = max(longest, l.gap())
	}
	return longest
}

// requireTree checks the flows that carry media, and returns the node between others that has the most children in a region.
func (a *audience) requireTree(t *testing.T, region mesh.NodeID) (inner mesh.NodeID) {
	t.Helper()
	children, copies := map[mesh.NodeID]int{}, 0
	for id, n := range a.nodes {
		if from := a.wayOf(id).From; a.listeners[id] != nil || n.Sources() > 0 && len(n.status().To) > 0 && a.wayOf(id).From == "us1" {
			require.True(t, n.status().Flowing, id)
			if from[:2] == id[:2] {
				children[from]++
			} else {
				copies++
			}
		}
	}
	require.Equal(t, 1, copies, "across the ocean")
	gateway, _ := a.nodes["us1"].Snapshot().Gateway("TR_1", "eu")
	for id, n := range children {
		require.LessOrEqual(t, n, 8, id)
		if id[:2] == region && id != "us1" && id != gateway && (n > children[inner] || n == children[inner] && id < inner) {
			inner = id
		}
	}
	require.NotEmpty(t, inner)
	return inner
}

func TestTreeGrowsAndHeals(t *testing.T) {
	testneed.SlowWithRace(t)
	treeGrowsAndHeals(t, 12, 20)
}

// treeGrowsAndHeals: a source reaches so many nodes in two regions as a tree. Nobody loses a packet while the room grows or an
// inner node leaves it, and the children of an inner node that dies are without sound for less than half a second.
func treeGrowsAndHeals(t *testing.T, us, eu int) {
	synctest.Test(t, func(t *testing.T) {
		a, nodes := startAudience(t, us, eu)
		for some := range slices.Chunk(nodes, len(nodes)/4) {
			a.join(some...)
			time.Sleep(time.Second)
			for _, id := range some {
				require.Less(t, a.listeners[id].gap(), time.Second, "%s has begun", id)
			}
			require.LessOrEqual(t, a.gap(), 40*ms, "while the room grows")
		}
		time.Sleep(time.Second)

		delete(a.listeners, a.requireTree(t, "eu"))
		a.announce()
		time.Sleep(time.Second)
		require.LessOrEqual(t, a.gap(), 40*ms, "an inner node has left")

		for _, region := range []mesh.NodeID{"eu", "us"} {
			dead := a.requireTree(t, region)
			for id := range a.nodes {
				a.cut(dead, id)
			}
			delete(a.listeners, dead)
			time.Sleep(time.Second)
			gap := a.gap()
			t.Logf("%s died: %v without sound", dead, gap)
			require.Less(t, gap, 500*ms)
			delete(a.nodes, dead)
			a.announce()
			time.Sleep(time.Second)
			require.LessOrEqual(t, a.gap(), 40*ms, "the tree closes the gap in its ranks")
		}
		a.requireTree(t, "eu")
	})
}

// status returns the state of the node's flows of the source.
func (n *testNode) status() cascade.RemoteStatus {
	r := n.cascade.Remote(room, microphone, "us1")
	defer r.Close()
	return r.Status()
}

// A parent whose link to the origin fails takes a detour within its region, not across the ocean and back, and keeps its children.
func TestParentLosesItsLinkToTheOrigin(t *testing.T) {
	testneed.SlowWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		a, nodes := startAudience(t, 10, 1)
		a.join(nodes...)
		time.Sleep(time.Second)
		parent := a.requireTree(t, "us")
		for _, id := range nodes { // as the nodes of a room do
			if id != parent {
				defer a.nodes[parent].cascade.Keep(id)()
			}
		}
		time.Sleep(4 * time.Second) // the links are measured and reported
		a.cut("us1", parent)
		a.gap()
		time.Sleep(time.Second)
		require.Less(t, a.gap(), time.Second)
		time.Sleep(avoidTime + time.Second) // children that were sent away would be back
		require.LessOrEqual(t, a.gap(), 40*ms)
		require.Equal(t, mesh.NodeID("us"), a.wayOf(parent).From[:2])
		require.NotEmpty(t, a.nodes[parent].status().To)
	})
}
