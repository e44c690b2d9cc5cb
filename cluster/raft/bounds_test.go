package raft

import (
	"context"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// allowed is the bound of the manual.
func allowed(live int) int64 { return 128e6 + 5*int64(live) }

// folderBytes returns the length of the files in a folder. Those may come and go meanwhile.
func folderBytes(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil {
			if info, err := d.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}

// settingsNo returns settings of a size that differ by their number.
func settingsNo(i, size int) string { return fmt.Sprintf("%08d", i) + strings.Repeat("m", size-8) }

func openRooms(t *testing.T, n *testNode, in mesh.Project, count int) (rooms []Entry) {
	t.Helper()
	for i := range count {
		e, _, err := n.ClaimFor(ctx10(t), Entry{Room: in.Room(fmt.Sprint("r", i)), ID: "RM_1", Owner: n.id})
		require.NoError(t, err)
		rooms = append(rooms, e)
	}
	return rooms
}

func TestFilesFollowTheLiveData(t *testing.T) {
	testneed.WithoutRace(t)
	const rooms, changes, size = 20, 20, 400_000
	for name, disturb := range map[string]func(f *fleet) (end func()){
		"a follower is down": func(f *fleet) func() {
			f.kill("c")
			return func() { f.start("c") }
		},
		"a follower stalls": func(f *fleet) func() {
			return f.mesh.hold(func(a, b mesh.NodeID) bool { return a == "c" || b == "c" })
		},
	} {
		inFleet(t, name, "abc", func(t *testing.T, f *fleet) {
			a, end := f.up["a"], disturb(f)
			check := func() bool {
				for _, id := range letters("abc") {
					if !assert.LessOrEqual(t, folderBytes(filepath.Join(f.dir, string(id))), allowed(rooms*size), id) {
						return false
					}
				}
				return true
			}
			var writers sync.WaitGroup
			for _, e := range openRooms(t, a, mesh.DefaultProject, rooms) {
				writers.Go(func() {
					for i := 1; i <= changes && check(); i++ {
						assert.NoError(t, a.Describe(t.Context(), e.Room, e.Epoch, settingsNo(i, size)))
					}
				})
			}
			writers.Wait()
			end()
			f.requireAll()
			f.kill("a") // The next leader needs the log of c.
			f.requireAll()
			f.kill("bc")
			f.start("abc")
			f.requireAll()
			check()
			for _, n := range f.nodes() {
				require.Len(t, n.Entries(), rooms)
				for _, e := range n.Entries() {
					require.True(t, e.Settings == settingsNo(changes, size), "%s at %s", e.Room, n.id)
				}
			}
		})
	}
}

func TestFilesShrinkWithTheLiveData(t *testing.T) {
	testneed.WithoutRace(t)
	inFleet(t, "one node", "a", func(t *testing.T, f *fleet) {
		a := f.up["a"]
		rooms := openRooms(t, a, mesh.DefaultProject, 300)
		for i, e := range rooms {
			require.NoError(t, a.Describe(t.Context(), e.Room, e.Epoch, settingsNo(i, 500_000)))
		}
		require.Greater(t, folderBytes(f.dir), allowed(0))
		for _, e := range rooms {
			require.NoError(t, a.Release(t.Context(), e.Room, e.Epoch))
		}
		synctest.Wait()
		require.Less(t, folderBytes(f.dir), allowed(0)/2)
		f.kill("a")
		f.start("a")
		f.requireAll()
		require.Zero(t, f.up["a"].logged.Count("starts another group"), "the new file counts as a copy")
	})
}

// One project writes as fast as it may, over links of 40 Mbit/s. Another one does not notice much of that.
func TestAFloodDelaysOnlyItsProject(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		sw := testnet.NewSwitch(1)
		t.Cleanup(func() { _ = sw.Close() })
		require.NoError(t, sw.SetDefault(testnet.Link{Delay: 10 * time.Millisecond, Rate: 40e6}))
		ca, err := meshnet.NewCA("flood", time.Hour)
		require.NoError(t, err)
		m := newMemMesh()
		var nodes []*testNode
		for i, id := range letters("abc") {
			nodes = append(nodes, startOverQUIC(t, m, sw, ca, id, netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}).String(), i == 0))
		}
		for _, n := range nodes {
			eventually(t, "three voters", func() bool { return len(n.Status().Voters) == 3 && n.isAttached() })
		}
		leader, rest := leaderOf(t, nodes)
		flooded, doomed := openRooms(t, leader, "loud", 61), 60
		ctx, stop := context.WithCancel(t.Context())
		var flood sync.WaitGroup
		var written atomic.Int32
		defer flood.Wait()
		defer stop()
		for i, e := range flooded[:doomed] {
			flood.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					if []*testNode{leader, rest[0]}[i%2].Describe(ctx, e.Room, e.Epoch, settingsNo(n, 400_000)) == nil {
						written.Add(1)
					}
				}
			})
		}
		time.Sleep(time.Second)
		quick := func(what string, write func(context.Context) error) {
			began := time.Now()
			require.NoError(t, write(ctx10(t)), what)
			require.Less(t, time.Since(began), 2*time.Second, what) // virtual time
		}
		n := rest[0]
		var e Entry
		quick("a room", func(ctx context.Context) (err error) {
			e, _, err = n.ClaimFor(ctx, Entry{Room: mesh.Project("quiet").Room("r"), ID: "RM_1", Owner: n.id})
			return err
		})
		quick("its metadata", func(ctx context.Context) error { return n.Describe(ctx, e.Room, e.Epoch, settingsNo(1, 50_000)) })
		quick("a revocation", func(ctx context.Context) error {
			return n.Store().Put(ctx, kv.Record{Key: "project/p", Version: 1, Data: settingsNo(1, 50_000)})
		})
		quick("a deletion in the flood", func(ctx context.Context) error {
			return n.Release(ctx, flooded[doomed].Room, flooded[doomed].Epoch)
		})
		require.Greater(t, written.Load(), int32(10), "the flood gets the rest")
	})
}

func TestAProjectOutOfSpaceIsRefused(t *testing.T) {
	testneed.WithoutRace(t)
	inFleet(t, "metadata", "abc", func(t *testing.T, f *fleet) {
		const size, fit = 512 << 10, 64
		n := f.up["b"]
		rooms := openRooms(t, n, "shop", fit+8)
		var writers sync.WaitGroup
		refused := make(chan Entry, len(rooms))
		for _, e := range rooms {
			require.NoError(t, n.Describe(ctx10(t), e.Room, e.Epoch, "a limit"))
			writers.Go(func() {
				if err := n.Describe(t.Context(), e.Room, e.Epoch, settingsNo(1, size)); err != nil {
					assert.ErrorIs(t, err, ErrTableFull)
					assert.ErrorContains(t, err, "is used up")
					refused <- e
				}
			})
		}
		writers.Wait()
		require.NoError(t, n.Sync(ctx10(t)))
		for _, e := range n.Entries() {
			require.NotEmpty(t, e.Settings, "a write has cost %s its settings", e.Room)
		}
		require.GreaterOrEqual(t, len(refused), 8)
		late := <-refused
		for len(refused) > 7 { // A command counts twice for a moment, so one that is close to the limit may be refused.
			e := <-refused
			require.NoError(t, n.Describe(ctx10(t), e.Room, e.Epoch, settingsNo(1, size)))
		}
		require.NoError(t, n.Sync(ctx10(t)))
		require.ErrorContains(t, n.Describe(ctx10(t), late.Room, late.Epoch, settingsNo(1, size)), "project shop has space for 32 MiB")

		other := openRooms(t, n, "radio", 1)[0]
		require.NoError(t, n.Describe(ctx10(t), other.Room, other.Epoch, settingsNo(1, size)))
		for _, e := range n.Entries() {
			if e.Room.Project() == "shop" && len(e.Settings) == size {
				require.NoError(t, n.Describe(ctx10(t), e.Room, e.Epoch, settingsNo(2, size)), "it does not grow")
				require.NoError(t, n.Release(ctx10(t), e.Room, e.Epoch))
				break
			}
		}
		require.NoError(t, n.Describe(ctx10(t), late.Room, late.Epoch, settingsNo(1, size)), "there is space again")
	})
}
