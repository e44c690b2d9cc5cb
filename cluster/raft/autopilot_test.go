package raft

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// fleet is a mesh whose nodes are named by letters. "a" may found it, and x, y and z are ephemeral.
type fleet struct {
	t       *testing.T
	mesh    *memMesh
	dir     string
	up      map[mesh.NodeID]*testNode
	revoked sync.Map
	drains  sync.Map // nodes that drain, of which gossip tells nobody else
	acked   []string // keys of the records that were acknowledged
	puts    int
}

func inFleet(t *testing.T, name, nodes string, test func(*testing.T, *fleet)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fleet{t: t, mesh: newMemMesh(), dir: t.TempDir(), up: map[mesh.NodeID]*testNode{}}
			f.start(nodes)
			time.Sleep(10 * time.Second)
			f.requireAll()
			test(t, f)
		})
	})
}

func letters(nodes string) []mesh.NodeID { return idsFromStrings(strings.Split(nodes, ""), len(nodes)) }

func (f *fleet) start(nodes string) {
	for _, id := range letters(nodes) {
		f.up[id] = startWith(f.t, f.mesh, id, mesh.Region("r"+id), f.dir, func(d *Deps) {
			f.mesh.update(id, func(i *mesh.NodeInfo) { i.Ephemeral = id >= "x" })
			d.Dismissed = func(id mesh.NodeID) bool { _, is := f.revoked.Load(id); return is }
			f.drains.Delete(id)
			members := d.Members
			d.Members = func() []mesh.NodeInfo {
				all := members()
				for i, m := range all {
					_, drains := f.drains.Load(id)
					all[i].Draining = m.Draining || drains && m.ID == id
				}
				return all
			}
		}, func(c *Config) { c.Bootstrap = id == "a" })
	}
}

func (f *fleet) kill(nodes string) {
	for _, id := range letters(nodes) {
		f.mesh.leave(id)
	}
	for _, id := range letters(nodes) {
		f.up[id].kill(f.t)
		require.NoError(f.t, f.up[id].err)
		delete(f.up, id)
	}
}

// drain stops nodes together, before gossip has told anybody.
func (f *fleet) drain(nodes string) { f.drainWith(nodes, func() (_, _ time.Duration) { return 0, 0 }) }

// drainWith is drain with a time after which each node begins, and one that it takes to move its clients.
func (f *fleet) drainWith(nodes string, times func() (after, takes time.Duration)) {
	var wg sync.WaitGroup
	for _, id := range letters(nodes) {
		n := f.up[id]
		after, takes := times()
		delete(f.up, id)
		wg.Go(func() {
			time.Sleep(after)
			f.drains.Store(id, true)
			time.Sleep(takes)
			_ = n.HandOver(ctx10(f.t))
			n.kill(f.t)
			assert.NoError(f.t, n.err)
		})
	}
	wg.Wait()
}

// backUp returns a function that puts a copy of a node's present data folder in its place.
func (f *fleet) backUp(id mesh.NodeID) (restore func()) {
	synctest.Wait()
	folder, backup := filepath.Join(f.dir, string(id)), f.t.TempDir()
	require.NoError(f.t, os.CopyFS(backup, os.DirFS(folder)))
	if fileID(filepath.Join(backup, logFile)) == unknownFile {
		f.t.Skip("this system cannot tell a file from its copy")
	}
	return func() {
		wipe(f.t, f.dir, id)
		require.NoError(f.t, os.CopyFS(folder, os.DirFS(backup)))
	}
}

func (f *fleet) failWrites(id mesh.NodeID, err error) {
	s := f.up[id].currentStore().guarded
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = func() error { return err }
}

func (f *fleet) nodes() (nodes []*testNode) {
	for _, id := range slices.Sorted(maps.Keys(f.up)) {
		nodes = append(nodes, f.up[id])
	}
	return nodes
}

func (f *fleet) put(at mesh.NodeID, within time.Duration) error {
	ctx, cancel := context.WithTimeout(f.t.Context(), within)
	defer cancel()
	f.puts++
	key := fmt.Sprint(f.puts)
	err := f.up[at].Store().Put(ctx, kv.Record{Key: key, Version: 1})
	if err == nil {
		f.acked = append(f.acked, key)
	}
	return err
}

// requireAll checks that the live nodes take a write, and have all acknowledged ones.
func (f *fleet) requireAll() {
	f.t.Helper()
	requireOneGroup(f.t, f.nodes()...)
	require.NoError(f.t, f.put(f.nodes()[0].id, 20*time.Second))
	for _, n := range f.nodes() {
		require.NoError(f.t, n.Sync(ctx10(f.t)), n.id)
		require.True(f.t, n.CaughtUp())
		for _, key := range f.acked {
			require.NotZero(f.t, n.Store().Get(key), "record %s at %s", key, n.id)
		}
	}
}

func (f *fleet) awaitVoters(want string) {
	f.t.Helper()
	eventually(f.t, "voters "+want, func() bool {
		return !slices.ContainsFunc(f.nodes(), func(n *testNode) bool { return !slices.Equal(letters(want), n.Status().Voters) })
	})
}

func requireNoLeader(t *testing.T, why string, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		require.Empty(t, n.Status().Leader, n.id)
		require.Contains(t, n.Status().WaitsFor, why, n.id)
		votes := slices.Contains(n.Status().Voters, n.id) && !n.currentStore().recovering.Load()
		require.Equal(t, votes, n.Status().Role == RoleCandidate, n.id)
	}
}

func TestFixedNodesTakeTheirSeatsBack(t *testing.T) {
	for name, stop := range map[string]func(*fleet, string){"kill": (*fleet).kill, "drain": (*fleet).drain} {
		inFleet(t, name, "abcxyz", func(t *testing.T, f *fleet) {
			for _, id := range letters("abc") {
				stop(f, string(id))
				time.Sleep(80 * time.Second)
				require.NotContains(t, f.up["x"].Status().Voters, id)
				f.start(string(id))
				f.requireAll()
			}
			f.awaitVoters("abc")
			f.kill("xyz")
			f.requireAll()
		})
	}
}

func TestDrainingVotersHandOver(t *testing.T) {
	for _, c := range []struct{ nodes, drain, voters string }{
		{"ab", "a", "b"},
		{"abc", "a", "abc"},
		{"abcd", "a", "bcd"},
		{"abcd", "ac", ""},
		{"abx", "x", "ab"},
		{"axy", "xy", "a"},
		{"axyz", "xyz", "a"},
		{"abcdefgh", "abc", "defgh"},
	} {
		inFleet(t, c.nodes+"-"+c.drain, c.nodes, func(t *testing.T, f *fleet) {
			began := time.Now()
			f.drain(c.drain)
			require.Less(t, time.Since(began), 4*time.Second)
			require.True(t, slices.ContainsFunc(f.nodes(), func(n *testNode) bool { return n.Status().Role == RoleLeader }))
			f.requireAll()
			if leader, _ := leaderOf(t, f.nodes()); c.voters != "" {
				require.Equal(t, letters(c.voters), leader.Status().Voters)
			}
		})
	}
}

func TestStoppedMeshReturnsWithoutItsEphemeralNodes(t *testing.T) {
	inFleet(t, "together", "axy", func(_ *testing.T, f *fleet) {
		f.drain("axy")
		f.start("a")
		f.requireAll()
	})
	inFleet(t, "fixed nodes first", "abcxyz", func(_ *testing.T, f *fleet) {
		for _, id := range "abcxyz" {
			f.drain(string(id))
		}
		f.start("abc")
		f.requireAll()
	})
}

func TestEphemeralOneOfTwoVotersWaitsForTheOther(t *testing.T) {
	inFleet(t, "away", "axy", func(t *testing.T, f *fleet) {
		f.awaitVoters("axy")
		r, _, _ := f.up["a"].running()
		require.NoError(t, r.RemoveServer("y", 0, time.Second).Error())
		f.kill("ay")
		time.Sleep(5 * time.Second)
		ctx := ctx10(t)
		require.ErrorIs(t, f.up["x"].HandOver(ctx), ErrNoLeader)
		require.Error(t, ctx.Err(), "it has not waited")
	})
}

// The signals that stop a whole mesh never arrive at once. Any two of its three fixed nodes are still a quorum afterwards.
func TestStoppedMeshKeepsItsVoters(t *testing.T) {
	for seed := range uint64(12) {
		inFleet(t, fmt.Sprint(seed), "abcx", func(_ *testing.T, f *fleet) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			time.Sleep(time.Minute)
			f.awaitVoters("abc")
			f.drainWith("abcx", func() (after, takes time.Duration) {
				return time.Duration(rnd.IntN(400)) * time.Millisecond, time.Duration(rnd.IntN(2)) * 3 * time.Second
			})
			f.start([]string{"ab", "bc", "ac"}[seed%3])
			f.requireAll()
			f.awaitVoters("abc")
		})
	}
}

func TestRemovedVoterStopsCampaigning(t *testing.T) {
	inFleet(t, "away", "abcd", func(t *testing.T, f *fleet) {
		f.kill("c")
		f.awaitVoters("abd")
		f.start("c")
		time.Sleep(10 * time.Second)
		r, _, err := f.up["c"].running()
		require.NoError(t, err)
		require.Equal(t, raft.Follower, r.State())
		require.Equal(t, 1, f.up["c"].logged.Count("no longer votes"))
		f.drain("d")
		f.awaitVoters("abc")
		f.requireAll()
	})
}

// Raft §4.1: a server grants its vote without consulting its configuration.
func TestVoterThatMissedAPromotionVotes(t *testing.T) {
	inFleet(t, "away", "abcd", func(_ *testing.T, f *fleet) {
		f.kill("c")
		f.drain("a")
		f.awaitVoters("bcd")
		f.kill("b")
		time.Sleep(5 * time.Second)
		f.start("c")
		f.requireAll()
	})
}

func TestWatchersKnowThatThereIsNoLeader(t *testing.T) {
	inFleet(t, "voters away", "abcdxyz", func(t *testing.T, f *fleet) {
		f.drain("a")
		f.start("a")
		time.Sleep(10 * time.Second)
		f.kill("bcd")
		time.Sleep(10 * time.Second)
		requireNoLeader(t, "voters that are away: b, c, d", f.nodes()...)
		require.True(t, f.up["a"].CaughtUp())

		f.kill("axyz")
		f.start("axyz") // "a" has no log, and may found a group
		time.Sleep(time.Minute)
		requireNoLeader(t, "voters that are away: b, c, d", f.nodes()...)
		require.False(t, f.up["a"].CaughtUp())
		f.start("bc")
		f.requireAll()
	})
}

func TestLostLogHasNoVote(t *testing.T) {
	for _, name := range []string{"empty", "stale", "stale from when it was alone", "empty, and the other copy is gone"} {
		inFleet(t, name, "a", func(t *testing.T, f *fleet) {
			lose := f.backUp("a")
			f.start("bc")
			f.awaitVoters("abc")
			if name == "stale" {
				lose = f.backUp("a")
			} else if strings.HasPrefix(name, "empty") {
				lose = func() { wipe(t, f.dir, "a") }
			}
			f.kill("c")
			f.requireAll()
			f.kill("ab")
			lose()
			for range 2 { // a restart does not give the vote back
				f.start("ca")
				require.ErrorIs(t, f.put("c", time.Minute), ErrNoLeader)
				requireNoLeader(t, "voters that are away: b. Voters whose log is lost or a copy have no vote until they have caught up: a", f.nodes()...)
				f.kill("ac")
			}
			if f.start("ca"); strings.HasSuffix(name, "gone") {
				f.revoked.Store(mesh.NodeID("b"), true)
				f.acked = f.acked[:1]
				f.requireAll()
				warning := f.up["c"].Warning()
				require.Contains(t, warning, "may lack the latest changes")
				f.kill("c")
				f.start("c")
				require.Equal(t, warning, f.up["c"].Warning(), "after a restart")
				f.kill("ac")
				time.Sleep(lossReportedFor)
				f.start("c")
				require.Empty(t, f.up["c"].Warning())
				return
			}
			f.start("b")
			f.requireAll()
			time.Sleep(time.Second)
			f.kill("b") // now "a" votes
			f.requireAll()
		})
	}
}

func TestCopiedDataFoldersStart(t *testing.T) {
	for _, nodes := range []string{"a", "ab", "abc", "abcd"} {
		inFleet(t, nodes, nodes, func(_ *testing.T, f *fleet) {
			f.kill(nodes)
			for _, id := range letters(nodes) {
				f.backUp(id)()
			}
			f.start(nodes)
			f.requireAll()
		})
	}
	inFleet(t, "a watcher knows more than the only voter's copy", "ab", func(_ *testing.T, f *fleet) {
		restore := f.backUp("a")
		f.requireAll()
		f.kill("a")
		restore()
		f.start("a")
		time.Sleep(10 * time.Second)
		f.requireAll()
	})
}

func TestFullDisk(t *testing.T) {
	for _, id := range letters("ab") { // the leader, a follower
		inFleet(t, string(id), "abcdx", func(_ *testing.T, f *fleet) {
			f.failWrites(id, syscall.ENOSPC)
			f.failWrites("d", syscall.ENOSPC) // the first choice as a successor
			f.requireAll()
			f.awaitVoters(strings.Replace("abcx", string(id), "", 1))
			f.requireAll()
			f.failWrites(id, nil)
			f.awaitVoters("abc")
		})
	}
}

// Deleting entries needs no space, and storing the leader's does.
func TestDiskFillsWhileEntriesAreReplaced(t *testing.T) {
	inFleet(t, "former leader", "abc", func(t *testing.T, f *fleet) {
		f.mesh.split(1, "a")
		require.Error(t, f.put("a", time.Second))
		require.NoError(t, f.put("b", 10*time.Second))
		f.failWrites("a", syscall.ENOSPC)
		f.mesh.split(0, "a")
		time.Sleep(5 * time.Second)
		f.failWrites("a", nil)
		time.Sleep(15 * time.Second)
		f.kill("c")
		f.requireAll() // This needs a's log.
	})
}

// Followers with full disks answer heartbeats, so their leader neither commits nor steps down.
func TestLeaderStopsThoughNothingCommits(t *testing.T) {
	inFleet(t, "full followers", "abc", func(t *testing.T, f *fleet) {
		f.failWrites("b", syscall.ENOSPC)
		f.failWrites("c", syscall.ENOSPC)
		require.Error(t, f.put("a", time.Second))
		rescue := time.AfterFunc(10*time.Second, func() { f.mesh.split(1, "a") })
		f.up["a"].stop(t)
		require.True(t, rescue.Stop(), "it stopped only when it lost its followers")
	})
}

func TestReturningFollowerCatchesUpAtOnce(t *testing.T) {
	inFleet(t, "partition", "abc", func(t *testing.T, f *fleet) {
		for phase := time.Duration(0); phase < maxFollowBackoff; phase += maxFollowBackoff / 5 {
			f.mesh.split(1, "c")
			require.NoError(t, f.put("a", 5*time.Second))
			time.Sleep(30*time.Second + phase)
			f.mesh.split(0, "c")
			time.Sleep(700 * time.Millisecond)
			require.NotZero(t, f.up["c"].Store().Get(fmt.Sprint(f.puts)))
		}
	})
}

// Any nodes crash, drain and are cut off, and one at a time loses its disk. No acknowledged write is lost, a node that has caught up has
// those from before its start, and after healing fixed nodes hold the seats.
func TestAcknowledgedWritesSurvive(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range seeds(3) {
		all := []string{"abc", "abcd", "abcxy", "abcde", "abcdefx"}[seed%5]
		inFleet(t, fmt.Sprint("seed=", seed), all, func(t *testing.T, f *fleet) {
			rng, ids := rand.New(rand.NewPCG(seed, 0)), letters(all)
			for range 3 {
				victim := ids[1+rng.IntN(len(ids)-1)] // not "a", which cannot tell an empty disk from a new mesh while it is alone
				lose := []func(){f.backUp(victim), func() { wipe(t, f.dir, victim) }}
				ackedAtStart := map[mesh.NodeID]int{}
				for range 16 {
					id, fault := ids[rng.IntN(len(ids))], rng.IntN(5)
					t.Log(time.Now().Format(time.TimeOnly), id, "up:", f.up[id] != nil, "fault:", fault, "victim:", victim)
					switch {
					case f.up[id] == nil:
						if id == victim {
							lose[fault%2]()
						}
						f.start(string(id))
						ackedAtStart[id] = len(f.acked)
					case fault < 2:
						f.kill(string(id))
					case fault == 2:
						f.drain(string(id))
					default:
						f.mesh.split(fault%2, id)
					}
					time.Sleep([]time.Duration{0, 300, 1000, 2000, 5000, 12_000, 65_000}[rng.IntN(7)] * time.Millisecond)
					for _, n := range f.nodes() {
						if last := ackedAtStart[n.id] - 1; last >= 0 && n.CaughtUp() {
							require.NotZero(t, n.Store().Get(f.acked[last]), n.id)
						}
						_ = f.put(n.id, 100*time.Millisecond)
					}
				}
				for _, id := range ids {
					if f.mesh.split(0, id); f.up[id] == nil {
						f.start(string(id))
					}
				}
				time.Sleep(40 * time.Second)
				f.requireAll()
				voters := f.up["a"].Status().Voters
				require.Contains(t, []int{3, 5}, len(voters))
				require.Less(t, slices.Max(voters), mesh.NodeID("x"))
			}
		})
	}
}
