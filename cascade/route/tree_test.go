package route

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// largeMesh has the origin us0, so many further nodes in its region, and so many in the region eu.
func largeMesh(us, eu int) (all []Node) {
	for i := range us + 1 {
		all = append(all, Node{ID: mesh.NodeID(fmt.Sprint("us", i)), Region: "us"})
	}
	for i := range eu {
		all = append(all, Node{ID: mesh.NodeID(fmt.Sprint("eu", i)), Region: "eu"})
	}
	return all
}

func idsOf(nodes []Node) (ids []mesh.NodeID) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

func allUp(mesh.NodeID, mesh.NodeID) (Link, bool) { return Link{RTT: ms}, true }

// upstreams says from where each node pulls a source.
type upstreams map[mesh.NodeID]mesh.NodeID

// pullAll lets the nodes of a room pull a source of us0, and also the nodes that they pull from. view returns the room as a node
// knows it.
func pullAll(s *Snapshot, source mesh.SourceID, room []mesh.NodeID, view func(mesh.NodeID) []mesh.NodeID) upstreams {
	from, serving := upstreams{}, map[mesh.NodeID]bool{}
	var pull func(mesh.NodeID, Role)
	pull = func(id mesh.NodeID, role Role) {
		if id == "us0" || serving[id] {
			return
		}
		serving[id] = role == Serving
		q := Query{Self: id, Origin: "us0", Source: source, Role: role}
		if slices.Contains(room, id) {
			q.Room = view(id)
		}
		from[id] = s.Best(q).From
		pull(from[id], Serving)
	}
	for _, id := range room {
		pull(id, Watcher)
	}
	return from
}

func agreed(s *Snapshot, source mesh.SourceID, room []mesh.NodeID) upstreams {
	return pullAll(s, source, room, func(mesh.NodeID) []mesh.NodeID { return room })
}

// shape returns the most links from the origin to a node, the most nodes of its own region that pull from one node, and the copies
// that leave the origin's region.
func (u upstreams) shape(t *testing.T) (links, children, copies int) {
	t.Helper()
	served := map[mesh.NodeID]int{}
	for id, from := range u {
		if id[:2] == from[:2] {
			served[from]++
			children = max(children, served[from])
		} else {
			copies++
		}
		n := 0
		for ; id != "us0"; id = u[id] {
			if n++; n > len(u) {
				t.Fatalf("%s is in a loop", id)
			}
		}
		links = max(links, n)
	}
	return links, children, copies
}

func TestTreeShape(t *testing.T) {
	testneed.WithoutRace(t)
	for _, tc := range []struct{ nodes, links, children int }{
		{3, 2, 3}, {8, 2, 8}, {10, 3, 8}, {56, 3, 8}, {58, 4, 8}, {440, 4, 8}, {600, 4, 12},
	} {
		all := largeMesh(tc.nodes, tc.nodes)
		for i := range max(1, 100/tc.nodes) {
			links, children, copies := agreed(NewSnapshot(all, allUp), mesh.SourceID(fmt.Sprint("TR_", i)), idsOf(all)).shape(t)
			require.Equal(t, []int{tc.links, tc.children, 1}, []int{links, children, copies}, "%d nodes in each region", tc.nodes)
		}
	}
}

// The size of the room counts, not that of the region.
func TestSmallRoomHasNoFurtherHop(t *testing.T) {
	all := largeMesh(100, 100)
	s := NewSnapshot(all, allUp)
	room := slices.Concat(idsOf(all[:1+fanOut]), idsOf(all[len(all)-fanOut:]))
	require.Equal(t, agreed(s, "TR_1", room), pullAll(s, "TR_1", room, func(mesh.NodeID) []mesh.NodeID { return nil }))
}

// A node that knows no trees would fetch a second copy for its children, and refuse paths of more than three links.
func TestFlatNodeKeepsTheMeshFlat(t *testing.T) {
	all := append(largeMesh(70, 70), Node{ID: "as0", Region: "as", Flat: true})
	links, children, copies := agreed(NewSnapshot(all, allUp), "TR_1", idsOf(all[:141])).shape(t)
	require.Equal(t, []int{2, 70, 1}, []int{links, children, copies})
}

// When a node leaves or comes, few others change their parent.
func TestTreeIsStable(t *testing.T) {
	all := largeMesh(0, 50)
	s, room := NewSnapshot(all, allUp), idsOf(all)
	changes, moved, most := 0, 0, 0
	for i := range 4 {
		source := mesh.SourceID(fmt.Sprint("TR_", i))
		with := agreed(s, source, room)
		for gone := 1; gone < len(room); gone++ {
			n := 0
			for id, from := range agreed(s, source, slices.Delete(slices.Clone(room), gone, gone+1)) {
				if with[id] != from {
					n++
				}
			}
			changes, moved, most = changes+1, moved+n, max(most, n)
		}
	}
	t.Logf("%.1f of 50 nodes move on average, %d at most", float64(moved)/float64(changes), most)
	require.Less(t, moved, 2*changes)
	require.LessOrEqual(t, most, 2*fanOut+2, "the children of the node that left, and those of the one that takes its place")
}

// Every node misses a different fifth of the room.
func TestDisagreementMakesNoLoopAndNoCopy(t *testing.T) {
	all := largeMesh(80, 80)
	s, room, random := NewSnapshot(all, allUp), idsOf(all), rand.New(rand.NewPCG(1, 2))
	for i := range 20 {
		_, _, copies := pullAll(s, mesh.SourceID(fmt.Sprint("TR_", i)), room, func(mesh.NodeID) []mesh.NodeID {
			return slices.DeleteFunc(slices.Clone(room), func(mesh.NodeID) bool { return random.IntN(5) == 0 })
		}).shape(t)
		require.Equal(t, 1, copies)
	}
}

func TestParentFails(t *testing.T) {
	all := largeMesh(30, 30)
	s, room := NewSnapshot(all, allUp), idsOf(all)
	from := agreed(s, "TR_1", room)
	gateway, _ := s.Gateway("TR_1", "eu")
	for id, parent := range from {
		if parent == "us0" || parent == gateway {
			continue
		}
		q := Query{Self: id, Origin: "us0", Source: "TR_1", Room: room}
		standby, ok := s.Standby(q, s.Best(q), NextHop{})
		require.True(t, ok)
		require.NotEqual(t, parent, standby.From)
		require.Equal(t, from[parent], from[standby.From], "the standby is on the parent's level")
		dead := NewSnapshot(all, func(a, b mesh.NodeID) (Link, bool) { return Link{RTT: ms, Down: a == parent || b == parent}, true })
		require.Equal(t, standby.From, Route{}.Update(0, s, q).Update(1, dead, q).From)

		leaving := slices.Clone(all)
		leaving[slices.Index(room, parent)].Draining = true
		after := agreed(NewSnapshot(leaving, allUp), "TR_1", room)
		for child, p := range after {
			require.NotEqual(t, parent, p, "%s pulls from a draining node", child)
		}
		_, children, copies := after.shape(t)
		require.Equal(t, []int{fanOut, 1}, []int{children, copies})
	}
}

// In a mesh of one region, the only way around a failed link leads over another node of the region.
func TestParentTakesDetourInItsRegion(t *testing.T) {
	all := largeMesh(70, 0)
	room := idsOf(all)
	from := agreed(NewSnapshot(all, allUp), "TR_1", room)
	for id, parent := range from {
		if parent != "us0" {
			continue
		}
		s := NewSnapshot(all, func(a, b mesh.NodeID) (Link, bool) { return Link{RTT: ms, Down: a == "us0" && b == id}, true })
		q := Query{Self: id, Origin: "us0", Source: "TR_1", Role: Serving, Room: room}
		r := Route{}.Update(0, s, q)
		require.Equal(t, ViaDetour, r.Kind)
		require.Equal(t, mesh.NodeID("us0"), from[r.From], "the detour is on the first level")
		_, usable := s.costOf(r.NextHop, q)
		require.True(t, usable)
	}
}
