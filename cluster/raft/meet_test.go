package raft

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

var regions = map[mesh.NodeID]mesh.Region{"a": "us", "b": "eu", "c": "ap", "d": "sa", "e": "af"}

// wipe deletes a node's state.
func wipe(t *testing.T, dir string, id mesh.NodeID) {
	t.Helper()
	require.NoError(t, os.RemoveAll(filepath.Join(dir, string(id))))
}

// startAlone starts a node that may found a group and cannot see any other node.
func startAlone(t *testing.T, m *memMesh, id mesh.NodeID, dir string) *testNode {
	t.Helper()
	m.joinSide = 1
	defer func() { m.joinSide = 0 }()
	return start(t, m, id, regions[id], dir, bootstrap)
}

// requireOneGroup waits until the nodes form one group with a leader, and checks that none has stopped.
func requireOneGroup(t *testing.T, nodes ...*testNode) (cluster string) {
	t.Helper()
	eventually(t, "one group", func() bool {
		want := nodes[0].Status()
		for _, n := range nodes {
			select {
			case <-n.done:
				require.NoError(t, n.err, "%s has stopped", n.id)
			default:
			}
			if s := n.Status(); !s.Ready || s.ClusterID != want.ClusterID || s.Leader != want.Leader {
				return false
			}
		}
		return true
	})
	return nodes[0].Status().ClusterID
}

// A node that lost its disk and may found a group returns while it can see no other node, founds one and gets rooms. When it sees
// the others, it joins their group, and no node with state stops. The random parts of IDs and the timing of the first survey differ
// between rounds.
func TestEmptyFounderGivesWay(t *testing.T) {
	for _, others := range []string{"both", "one"} { // voters that are up and have their state
		for round := range 4 {
			t.Run(fmt.Sprintf("%s/%d", others, round), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m, dir := newMemMesh(), t.TempDir()
					nodes := startThree(t, m, dir)
					cluster := nodes[0].Status().ClusterID
					kept, _, err := nodes[1].Claim(ctx10(t), "kept", "RM_1", "b", time.Now().UTC(), "d")
					require.NoError(t, err)
					eventually(t, "all have it", func() bool {
						_, ok := nodes[2].Lookup("kept")
						return ok && nodes[1].fsm.index() == nodes[2].fsm.index()
					})
					nodes[0].kill(t)
					wipe(t, dir, "a")
					rest := nodes[1:]
					if others == "one" {
						rest[round%2].kill(t)
						rest = rest[1-round%2:][:1]
					}
					a := startAlone(t, m, "a", dir)
					eventually(t, "a group of its own", func() bool { return a.Status().Ready })
					for i := range 60 { // its log may become longer than the others'
						_, _, err := a.Claim(ctx10(t), mesh.RoomName(fmt.Sprintf("young-%d", i)), "RM_2", "a", time.Now(), "")
						require.NoError(t, err)
					}
					time.Sleep(time.Duration(round) * 70 * time.Millisecond)
					m.split(0, "a")
					all := append([]*testNode{a}, rest...)
					if others == "one" {
						time.Sleep(time.Minute)
						require.Equal(t, cluster, a.Status().ClusterID)
						requireNoLeader(t, "voters that are away", all...)
						away := nodes[1+round%2].id
						all = append(all, start(t, m, away, regions[away], dir))
					}
					require.Equal(t, cluster, requireOneGroup(t, all...))
					for _, n := range all {
						eventually(t, "the room is kept", func() bool { e, ok := n.Lookup("kept"); return ok && e == kept })
						require.Equal(t, 1, n.Status().Entries)
					}
					_, _, err = a.Claim(ctx10(t), "after", "RM_3", "a", time.Now(), "")
					require.NoError(t, err)
					for _, n := range all {
						n.stop(t)
					}
				})
			})
		}
	}
}

// A group with state stays although nodes without state have joined an empty founder's group.
func TestOldGroupStaysThoughTheNewOneHasMoreVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		nodes := startThree(t, m, dir)
		cluster := nodes[0].Status().ClusterID
		for _, n := range nodes {
			n.stop(t)
		}
		time.Sleep(2 * settledAfter)
		wipe(t, dir, "a")
		young := []*testNode{start(t, m, "a", "us", dir, bootstrap), start(t, m, "d", "sa", dir), start(t, m, "e", "af", dir)}
		eventually(t, "three voters", func() bool { return len(young[0].Status().Voters) == 3 })
		all := slices.Concat(young, []*testNode{start(t, m, "b", "eu", dir)})
		time.Sleep(time.Minute)
		requireNoLeader(t, "voters that are away: c", all...)
		all = append(all, start(t, m, "c", "ap", dir))
		require.Equal(t, cluster, requireOneGroup(t, all...))
		for _, n := range all {
			n.stop(t)
		}
	})
}

// All nodes were down, and one lost its disk. In whatever order they return, they form one mesh with the old state, and none founds
// another group.
func TestEveryOrderOfStarts(t *testing.T) {
	for _, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
		t.Run(order, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, dir := newMemMesh(), t.TempDir()
				nodes := startThree(t, m, dir)
				cluster := nodes[0].Status().ClusterID
				for _, n := range nodes {
					n.stop(t)
				}
				wipe(t, dir, "a")
				nodes = nil
				for _, id := range order {
					id := mesh.NodeID(id)
					nodes = append(nodes, start(t, m, id, regions[id], dir, func(c *Config) { c.Bootstrap = id == "a" }))
					time.Sleep(10 * time.Second) // enough time to found a group
				}
				require.Equal(t, cluster, requireOneGroup(t, nodes...))
				for _, n := range nodes {
					n.stop(t)
				}
			})
		})
	}
}

// Nodes return in a random order. One or two voters have lost their disks, and found another group, which new nodes join while they see
// none of the others. The rooms of the first group stay, even if it is only minutes old and has fewer voters.
func TestLongerHistoryWins(t *testing.T) {
	for seed := range seeds(4) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 0))
				m, dir := newMemMesh(), t.TempDir()
				nodes := startThree(t, m, dir)
				cluster := nodes[0].Status().ClusterID
				kept, _, err := nodes[0].Claim(ctx10(t), "kept", "RM_1", "a", time.Now().UTC(), "")
				require.NoError(t, err)
				time.Sleep(time.Second) // until all have it
				for _, n := range nodes {
					n.kill(t)
				}
				empty := []mesh.NodeID{"a", "d", "e", "b"}[:3+rng.IntN(2)]
				order := []mesh.NodeID{"a", "b", "c", "d", "e"}
				rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
				nodes = nil
				for _, id := range order {
					if m.joinSide = 0; slices.Contains(empty, id) {
						m.joinSide = 1
						wipe(t, dir, id)
					}
					nodes = append(nodes, start(t, m, id, regions[id], dir, func(c *Config) { c.Bootstrap = id == "a" }))
					time.Sleep(time.Duration(rng.IntN(5000)) * time.Millisecond)
				}
				time.Sleep(10 * time.Second)
				m.split(0, order...)
				refounded := requireOneGroup(t, nodes...) != cluster
				require.Equal(t, slices.Contains(empty, "b"), refounded, "only a group that lost most logs is replaced")
				for _, n := range nodes {
					eventually(t, "the room is kept", func() bool { e, ok := n.Lookup("kept"); return ok && e == kept })
				}
			})
		})
	}
}

// A mesh of two has one voter. If that returns without its log, the other node founds a replacement group with the rooms it has
// seen, and no node has to be restarted.
func TestGroupWithoutALiveVoterIsReplaced(t *testing.T) {
	for name, change := range map[string]func(*Config){"may found a group": bootstrap, "may not": func(*Config) {}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, dir := newMemMesh(), t.TempDir()
				a, b := start(t, m, "a", "us", dir, bootstrap), start(t, m, "b", "eu", dir)
				cluster := requireOneGroup(t, a, b)
				require.Equal(t, RoleWatcher, b.Status().Role)
				kept, _, err := b.Claim(ctx10(t), "kept", "RM_1", "b", time.Now().UTC(), "d")
				require.NoError(t, err)
				a.kill(t)
				eventually(t, "why there is no leader", func() bool { return b.Status().WaitsFor == "voters that are away: a" })
				time.Sleep(time.Minute)
				require.Equal(t, cluster, b.Status().ClusterID, "the voter may return with its log")

				wipe(t, dir, "a")
				a = start(t, m, "a", "us", dir, change)
				require.NotEqual(t, cluster, requireOneGroup(t, a, b))
				for _, n := range []*testNode{a, b} {
					eventually(t, "the room is kept", func() bool { e, ok := n.Lookup("kept"); return ok && e == kept })
				}
				next, _, err := a.Claim(ctx10(t), "next", "RM_2", "a", time.Now(), "")
				require.NoError(t, err)
				require.Greater(t, next.Epoch, kept.Epoch)
				checkHistories(t, a, b)

				// The replacement is stored like any other group.
				leader, rest := leaderOf(t, []*testNode{a, b})
				leader.stop(t)
				leader = start(t, m, leader.id, regions[leader.id], dir)
				requireOneGroup(t, leader, rest[0])
				eventually(t, "the room is kept", func() bool { e, ok := leader.Lookup("kept"); return ok && e == kept })
				leader.stop(t)
				rest[0].stop(t)
			})
		})
	}
}

// The machines of most voters are lost, and the operator has removed them from the mesh. The remaining voters continue with their
// rooms.
func TestVotersContinueWithoutRemovedNodes(t *testing.T) {
	for left, ids := range map[string][]mesh.NodeID{"one of three": {"a", "b", "c"}, "two of five": {"a", "b", "c", "d", "e"}} {
		t.Run(left, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, dir := newMemMesh(), t.TempDir()
				var out atomic.Bool
				var nodes []*testNode
				for _, id := range ids {
					dismiss := func(d *Deps) { d.Dismissed = func(id mesh.NodeID) bool { return out.Load() && id != "b" && id != "d" } }
					nodes = append(nodes, startWith(t, m, id, regions[id], dir, dismiss, func(c *Config) { c.Bootstrap = id == "a" }))
				}
				for _, n := range nodes {
					eventually(t, "all vote", func() bool { return len(n.Status().Voters) == len(ids) && n.isAttached() })
				}
				kept, _, err := nodes[0].Claim(ctx10(t), "kept", "RM_1", "a", time.Now().UTC(), "d")
				require.NoError(t, err)
				eventually(t, "all have it", func() bool {
					_, ok := nodes[1].Lookup("kept")
					return ok && nodes[0].fsm.index() == nodes[1].fsm.index()
				})
				var rest []*testNode
				for _, n := range nodes {
					if n.id == "b" || n.id == "d" {
						rest = append(rest, n)
					} else {
						n.kill(t)
					}
				}
				time.Sleep(time.Minute)
				require.False(t, rest[0].Status().Ready, "the others may return")
				out.Store(true)
				requireOneGroup(t, rest...)
				for _, n := range rest {
					eventually(t, "the room is kept", func() bool { e, ok := n.Lookup("kept"); return ok && e == kept })
				}
				next, _, err := rest[0].Claim(ctx10(t), "next", "RM_2", "b", time.Now(), "")
				require.NoError(t, err)
				require.Greater(t, next.Epoch, kept.Epoch)
				for _, n := range rest {
					n.stop(t)
				}
			})
		})
	}
}

// Two new nodes that may both found a group cannot see each other at first.
func TestTwoNewMeshesBecomeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		b := startAlone(t, m, "b", dir)
		eventually(t, "b alone", func() bool { return b.Status().Ready })
		a := start(t, m, "a", "us", dir, bootstrap)
		eventually(t, "a alone", func() bool { return a.Status().Ready })
		older := b.Status().ClusterID
		// Both sides have the same room with the same epoch.
		_, _, err := a.Claim(ctx10(t), "room", "RM_a", "a", time.Now(), "")
		require.NoError(t, err)
		e, _, err := b.Claim(ctx10(t), "room", "RM_b", "b", time.Now().UTC(), "")
		require.NoError(t, err)
		told := make(chan EventType, 10)
		a.Watch(func(e Event) { told <- e.Type })
		eventually(t, "its own room is told", func() bool { return len(told) == 1 })
		m.split(0, "b")
		require.Equal(t, older, requireOneGroup(t, a, b))
		eventually(t, "one room", func() bool { got, _ := a.Lookup("room"); return got == e })
		eventually(t, "its room ends and the other one is told", func() bool { return len(told) == 3 })
		require.Equal(t, []EventType{Set, Removed, Set}, []EventType{<-told, <-told, <-told})
		a.stop(t)
		b.stop(t)
	})
}

// A node that knows of others does not found a group while they are silent, and reports what it waits for.
func TestFounderWaitsForKnownNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, dir := newMemMesh(), t.TempDir()
		var who atomic.Value
		who.Store("eu-west-1")
		a := startWith(t, m, "a", "us", dir, func(d *Deps) { d.Awaits = func() string { return who.Load().(string) } }, bootstrap)
		time.Sleep(time.Hour)
		require.Empty(t, a.Status().ClusterID)
		require.Equal(t, "eu-west-1", a.Status().WaitsFor)
		who.Store("")
		eventually(t, "it begins", func() bool { return a.Status().Ready })
		require.Empty(t, a.Status().WaitsFor)
		a.stop(t)
	})
}

func TestGroupPrecedence(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	old, young := now.Add(-48*time.Hour), now.Add(-time.Minute)
	for name, c := range map[string]struct{ stays, goes groupStatus }{
		"with a log, without a log":         {groupStatus{voters: 1, here: 1, logs: 1, founded: young}, groupStatus{voters: 3, here: 3, founded: old}},
		"working old one, one voter":        {groupStatus{voters: 3, here: 2, logs: 1, founded: old}, groupStatus{voters: 3, here: 3, logs: 3, index: 9000, founded: young}},
		"old one that can never work again": {groupStatus{voters: 3, here: 3, logs: 3, founded: young}, groupStatus{voters: 5, here: 1, logs: 1, index: 9000, founded: old}},
		"a mesh, a machine of another mesh": {groupStatus{voters: 3, here: 3, logs: 3, founded: now.Add(-24 * time.Hour)}, groupStatus{voters: 1, here: 1, logs: 1, index: 9000, founded: old}},
		"a new one, its voter's larger one": {groupStatus{voters: 3, here: 2, logs: 1, founded: young, members: []mesh.NodeID{"a", "b", "c"}}, groupStatus{voters: 3, here: 3, logs: 3, founded: now, members: []mesh.NodeID{"a", "d", "e"}}},
		"older of two new ones":             {groupStatus{voters: 1, here: 1, logs: 1, founded: young}, groupStatus{voters: 1, here: 1, logs: 1, index: 9, founded: now}},
		"longer log":                        {groupStatus{voters: 1, here: 1, logs: 1, index: 9}, groupStatus{voters: 1, here: 1, logs: 1, index: 8}},
		"an ID":                             {groupStatus{id: "RC_2", logs: 1}, groupStatus{id: "RC_3", logs: 1}},
	} {
		require.True(t, c.stays.beats(c.goes, now), name)
		require.False(t, c.goes.beats(c.stays, now), name)
	}
}

func TestClusterIDs(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	first, later := newClusterID(foundedPrefix, now), newClusterID(foundedPrefix, now.Add(time.Second))
	require.True(t, now.Equal(foundedAt(first)))
	require.Less(t, first, later)
	require.Less(t, "RC_"+"yzzzzzzzzzzz", first)
	refounded := newClusterID(refoundedPrefix, now)
	require.True(t, now.Equal(foundedAt(refounded)))
	require.Less(t, refounded, "RC_222222222222")
	require.Zero(t, foundedAt("RC_222222222222"))
	require.LessOrEqual(t, len(first), 64, "limit of gossip metadata")
}
