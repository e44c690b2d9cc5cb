package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func set(t *testing.T, n *kvtest.Node, key, data string) {
	t.Helper()
	require.NoError(t, n.Update(t.Context(), key, func(string) (string, error) { return data, nil }))
}

// joined returns a node that has caught up with a group.
func joined(t *testing.T, g *kvtest.Group, dir string) *kvtest.Node {
	t.Helper()
	n := kvtest.Start(t, dir).Join(g)
	synctest.Wait()
	require.True(t, n.CaughtUp())
	return n
}

func inBothFormats(t *testing.T, test func(t *testing.T, newGroup func() *kvtest.Group)) {
	for name, newGroup := range map[string]func() *kvtest.Group{"0.4": kvtest.NewGroup04, "upgraded": kvtest.NewGroup} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newGroup) }) })
	}
}

func ingress(id, text string) string { return fmt.Sprintf(`{"id":%q,"sealed":%q}`, id, text) }

func revocation(i int, version uint64) kv.Record {
	return kv.Record{Key: fmt.Sprintf("revoked/%021dA", i), Version: version}
}

func TestUpdatesOfManyNodesAllCount(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		g := newGroup()
		nodes := []*kvtest.Node{joined(t, g, ""), joined(t, g, "")}
		first := true
		require.NoError(t, nodes[0].Update(t.Context(), "list", func(data string) (string, error) {
			if first {
				first = false
				set(t, nodes[1], "list", "b")
			}
			return data + "a", nil
		}))
		require.Equal(t, "ba", nodes[1].Get("list").Data)

		var wg sync.WaitGroup
		for i := range 300 { // more than release 0.4 has shards
			wg.Go(func() {
				id := fmt.Sprint("IN_", i)
				assert.NoError(t, nodes[i%2].Update(t.Context(), "ingress/"+id, func(string) (string, error) {
					return ingress(id, "x"), nil
				}))
			})
		}
		wg.Wait()
		require.Equal(t, 300, nodes[0].Count("ingress"))
		set(t, nodes[0], "ingress/IN_7", "")
		require.Zero(t, nodes[1].Get("ingress/IN_7"))
		require.Equal(t, 299, nodes[1].Count("ingress"))
	})
}

func TestAKeyThatReturnsHasAnotherVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := joined(t, kvtest.NewGroup(), "")
		set(t, n, "k", "first")
		first := n.Get("k")
		require.NoError(t, n.Delete(t.Context(), first))
		set(t, n, "k", "second")
		require.ErrorIs(t, n.Delete(t.Context(), first), kv.ErrStale)
		require.Equal(t, "second", n.Get("k").Data)
	})
}

func TestQuotaCountsOnlyThePresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, large := joined(t, kvtest.NewGroup(), ""), strings.Repeat("x", 60<<10)
		put := func(key string, version uint64) error {
			return n.Put(t.Context(), kv.Record{Key: key, Version: version, Data: large})
		}
		for i := range 17 { // 1 MiB
			require.NoError(t, put(fmt.Sprint("mine/", i), 1))
		}
		require.ErrorIs(t, put("mine/more", 1), kv.ErrFull)
		require.NoError(t, put("mine/0", 2), "this adds nothing")
		require.NoError(t, put("yours/0", 1))
		set(t, n, "mine/0", "")
		require.NoError(t, put("mine/more", 1))

		for i := range 400 { // 23 MiB
			require.NoError(t, put(fmt.Sprint("project/", i), 1))
			require.NoError(t, put(fmt.Sprint("project/", i), kv.EndedProject+2))
		}
	})
}

func TestBadInput(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		n := joined(t, newGroup(), "")
		for _, list := range [][]kv.Record{
			{{Key: "", Version: 1}},
			{{Key: "k"}},
			{{Key: "\xff", Version: 1}},
			{{Key: strings.Repeat("k", kv.MaxKeyBytes+1), Version: 1}},
			{{Key: "k", Version: 1, Data: strings.Repeat("x", kv.MaxValueBytes+1)}},
			{{Key: "a/1", Version: 1}, {Key: "b/1", Version: 1}},
		} {
			require.ErrorIs(t, n.Put(t.Context(), list...), kv.ErrInvalid)
		}
	})
}

// A reader that takes changes at random times always arrives at the store's records.
func TestWatcherFollowsChangesAndWholeTables(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		g, random := newGroup(), rand.New(rand.NewPCG(1, 2))
		writer, reader := joined(t, g, ""), joined(t, g, "")
		w, known := reader.Watch("ingress/"), map[string]kv.Record{}
		for step := range 2000 {
			switch id := fmt.Sprint("IN_", random.IntN(8)); random.IntN(8) {
			case 0:
				reader.Cut()
			case 1:
				reader.Join(g)
			case 2:
				set(t, writer, "ingress/"+id, "")
			case 3:
				set(t, writer, "other/"+id, fmt.Sprint(step))
			case 4:
				for before, after := range w.Take() {
					require.NotEqual(t, before, after)
					require.Equal(t, known[max(before.Key, after.Key)], before)
					if delete(known, before.Key); after.Version != 0 {
						known[after.Key] = after
					}
				}
				require.ElementsMatch(t, slices.Collect(reader.All("ingress/")), slices.Collect(maps.Values(known)))
			default:
				set(t, writer, "ingress/"+id, ingress(id, fmt.Sprint(step)))
			}
			if step == 1000 {
				require.NoError(t, g.Commit(kv.Command{Upgrade: true}))
			}
		}
		reader.Join(g)
		synctest.Wait()
		<-w.Changed()
		set(t, writer, "other/k", "x")
		require.Empty(t, w.Changed(), "another prefix")
	})
}

func fill(t *testing.T, n *kvtest.Node) {
	t.Helper()
	require.NoError(t, n.Put(t.Context(), kv.Record{Key: "project/shop", Version: 3, Data: "three"}))
	require.NoError(t, n.Put(t.Context(), revocation(1, 50), revocation(2, 50)))
	set(t, n, "ingress/IN_1", ingress("IN_1", "one"))
	set(t, n, "ingress/IN_2", ingress("IN_2", "two"))
	set(t, n, "calls/database", "not kept")
}

func TestCopyFillsANewGroupAndBringsNothingBack(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		old, dir := newGroup(), t.TempDir()
		n := joined(t, old, dir)
		fill(t, n)
		first, second, third := testbubble.CopyDir(t, dir), testbubble.CopyDir(t, dir), testbubble.CopyDir(t, dir)

		set(t, n, "ingress/IN_1", "")
		require.NoError(t, n.Put(t.Context(), kv.Record{Key: "project/shop", Version: 4, Data: "four"}))
		returned := joined(t, old, first)
		require.Zero(t, returned.Get("ingress/IN_1"))
		require.Equal(t, "four", returned.Get("project/shop").Data)

		t.Log("a restore")
		g := newGroup()
		restored := kvtest.Start(t, second)
		require.Equal(t, revocation(1, 50), restored.Get(revocation(1, 0).Key), "without a quorum")
		require.Zero(t, restored.Get("ingress/IN_2"), "it may have been deleted")
		restored.Join(g)
		other := joined(t, g, "")
		require.Equal(t, kv.Record{Key: "project/shop", Version: 3, Data: "three"}, other.Get("project/shop"))
		require.Equal(t, 2, other.Count("ingress"))
		require.Equal(t, 2, other.Count("revoked"))
		require.Zero(t, other.Get("calls/database"))

		t.Log("another node is restored later")
		set(t, other, "ingress/IN_2", "")
		require.Zero(t, joined(t, g, third).Get("ingress/IN_2"))
	})
}

func TestInterruptedImportGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		fill(t, joined(t, kvtest.NewGroup(), dir))
		g, restored := kvtest.NewGroup(), testbubble.CopyDir(t, dir)
		other := joined(t, g, "")
		set(t, other, "ingress/IN_3", ingress("IN_3", "three"))
		g.Refuse(kvtest.ErrNoQuorum)
		first := kvtest.Start(t, restored).Join(g)
		synctest.Wait()
		restarted := testbubble.CopyDir(t, restored)
		first.Cut()
		g.Refuse(nil)
		joined(t, g, restarted)
		require.Equal(t, 3, other.Count("ingress"))
	})
}

func TestTwoGroupsMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stays := kvtest.NewGroup()
		a, b := joined(t, stays, ""), joined(t, kvtest.NewGroup(), t.TempDir())
		fill(t, b)
		require.NoError(t, b.Put(t.Context(), kv.Record{Key: "project/bank", Version: 1}))
		require.NoError(t, a.Put(t.Context(), kv.Record{Key: "project/shop", Version: 1, Data: "one"}))
		require.NoError(t, a.Put(t.Context(), revocation(1, 40), revocation(2, 60)))
		set(t, a, "ingress/IN_3", ingress("IN_3", "three"))

		stays.Refuse(kvtest.ErrNoQuorum)
		b.Join(stays)
		synctest.Wait()
		_, unimported := b.Problems()
		require.ErrorIs(t, unimported, kvtest.ErrNoQuorum)
		require.EqualValues(t, 50, b.Get(revocation(1, 0).Key).Version)
		stays.Refuse(nil)
		time.Sleep(5 * time.Second)
		for _, n := range []*kvtest.Node{a, b} {
			require.Equal(t, "one", n.Get("project/shop").Data, "the group decides")
			require.NotZero(t, n.Get("project/bank"))
			require.Equal(t, []kv.Record{revocation(1, 50), revocation(2, 60)}, slices.Collect(n.All("revoked/")))
			require.Equal(t, 3, n.Count("ingress"))
			require.Empty(t, slices.Collect(n.Pending("")))
			_, unimported = n.Problems()
			require.NoError(t, unimported)
		}
	})
}

func TestAnOfferOutlastsARestartWithoutAQuorum(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		g, dir := newGroup(), t.TempDir()
		n := joined(t, g, dir)
		fill(t, n)
		n.Stop()
		n = kvtest.Start(t, dir)
		n.Offer(revocation(3, 7), revocation(1, 49))
		n.Stop()
		kept, err := kv.ReadCopy(dir)
		require.NoError(t, err)
		require.Equal(t, 2, kept.Count("ingress"))
		joined(t, g, dir)
		require.Equal(t, []kv.Record{revocation(1, 50), revocation(2, 50), revocation(3, 7)},
			slices.Collect(joined(t, g, "").All("revoked/")))
	})
}

func TestFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, dir := kvtest.NewGroup(), t.TempDir()
		n, name := joined(t, g, dir), filepath.Join(dir, kv.FileName)
		read := func() string {
			synctest.Wait()
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			return string(b)
		}
		require.NoFileExists(t, name)
		for i := range 100 {
			set(t, n, "ingress/IN_1", fmt.Sprint(i, strings.Repeat("x", 50<<10)))
		}
		require.Less(t, len(read()), 2<<20)
		set(t, n, "ingress/IN_1", "")
		time.Sleep(time.Hour)
		require.NotContains(t, read(), "IN_1")

		t.Log("the disk refuses a write")
		require.NoError(t, os.Remove(name))
		require.NoError(t, os.MkdirAll(filepath.Join(name, "in the way"), 0o700))
		require.NoError(t, n.Put(t.Context(), revocation(1, 5)))
		unsaved, _ := n.Problems()
		require.Error(t, unsaved)
		require.NoError(t, os.RemoveAll(name))
		time.Sleep(5 * time.Second)
		require.NoError(t, n.Put(t.Context(), revocation(2, 5)))

		t.Log("a crash cuts the last record")
		whole := read()
		n.Stop()
		require.NoError(t, os.WriteFile(name, []byte(whole[:len(whole)-1]), 0o600))
		kept, err := kv.ReadCopy(dir)
		require.NoError(t, err)
		require.Equal(t, []kv.Record{revocation(1, 5)}, slices.Collect(kept.All("revoked/")))

		require.NoError(t, os.WriteFile(name, []byte("meridian store 2\n"), 0o600))
		_, err = kv.ReadCopy(dir)
		require.ErrorContains(t, err, name)
	})
}

// A change among many records costs the log, a follower and its disk what it does among few.
func TestCostOfAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, dir, next := kvtest.NewGroup(), t.TempDir(), 0
		n := joined(t, g, "")
		w := joined(t, g, dir).Watch("revoked/")
		cost := func(among int) (allocs float64, logged, written int64) {
			var list []kv.Record
			for ; next < among; next++ {
				list = append(list, revocation(next, 1))
			}
			require.NoError(t, n.Put(t.Context(), list...))
			change := func() {
				next++
				require.NoError(t, n.Put(t.Context(), revocation(next, 1)))
				w.Take()
				synctest.Wait()
			}
			change()
			change()
			before, _ := os.Stat(filepath.Join(dir, kv.FileName))
			logged = int64(g.LogBytes())
			allocs = testing.AllocsPerRun(20, change)
			after, _ := os.Stat(filepath.Join(dir, kv.FileName))
			require.True(t, os.SameFile(before, after))
			return allocs, int64(g.LogBytes()) - logged, after.Size() - before.Size()
		}
		allocs, logged, written := cost(100)
		laterAllocs, laterLogged, laterWritten := cost(100_000)
		require.LessOrEqual(t, laterAllocs, allocs+5)
		require.Equal(t, logged, laterLogged)
		require.Equal(t, written, laterWritten)
	})
}
