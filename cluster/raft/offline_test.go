package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A crash is the end of the process after some of the steps. The next start finishes the job.
func TestCompactionOfAFullDiskSurvivesACrash(t *testing.T) {
	testneed.WithoutRace(t)
	const never = 1 << 30
	moveAll := func(t *testing.T, c *offline) { require.NoError(t, c.makeRoom(0)) }
	// move writes so many frames, and punches the holes of some.
	move := func(t *testing.T, c *offline, frames, holes int) {
		m, err := newMover(c.file, c.pages)
		require.NoError(t, err)
		require.NoError(t, c.pages.walk(func(leaf boltLeafPage) error {
			if _, worth := c.strip(leaf); !worth || len(c.pages.moved.frames) == frames {
				return nil
			}
			if m.run = never; len(c.pages.moved.frames) < holes {
				m.run = 1
			}
			return m.move(leaf)
		}))
		require.Len(t, c.pages.moved.frames, frames)
	}
	for name, steps := range map[string]func(*testing.T, *offline){
		"before the first frame": func(t *testing.T, c *offline) { move(t, c, 0, 0) },
		"before some holes":      func(t *testing.T, c *offline) { move(t, c, 12, 9) },
		"in a frame": func(t *testing.T, c *offline) {
			move(t, c, 12, 11)
			require.NoError(t, c.pages.moved.file.Truncate(c.pages.moved.end-7))
		},
		"in the snapshot": func(t *testing.T, c *offline) {
			moveAll(t, c)
			_, addresses := raft.NewInmemTransport("a")
			sink, err := c.store.snapshots.Create(raft.SnapshotVersionMax, c.upTo, 2, c.meta.Configuration, 1, addresses)
			require.NoError(t, err)
			for err == nil {
				_, err = sink.Write(make([]byte, 1<<20))
			}
		},
		"in the new log": func(t *testing.T, c *offline) {
			moveAll(t, c)
			require.NoError(t, c.writeSnapshot())
			require.NoError(t, os.WriteFile(c.file.Name()+disk.DraftExt, make([]byte, 1<<20), 0o600))
		},
		"after the new log": func(t *testing.T, c *offline) {
			moveAll(t, c)
			require.NoError(t, c.writeSnapshot())
			db, err := replaceLog(c.file.Name(), c.pages, c.upTo)
			require.NoError(t, err)
			require.NoError(t, db.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := testneed.Disk(t, "size=20m")
			folder := filepath.Join(dir, "a")
			want := fillWithLog(t, folder, "a", "a", never, logLoads["long metadata"])
			crashAfter(t, folder, steps)
			require.NoError(t, CheckData(folder, "a"))
			synctest.Test(t, func(t *testing.T) {
				n := start(t, newMemMesh(), "a", "us", dir)
				requireTable(t, want, n)
				require.Equal(t, "RC_full", n.Status().ClusterID)
			})
			left, err := filepath.Glob(filepath.Join(folder, logFile+"?*"))
			require.NoError(t, err)
			require.Empty(t, left)
			require.Less(t, folderBytes(folder), int64(12<<20))
		})
	}
}

func crashAfter(t *testing.T, folder string, steps func(*testing.T, *offline)) {
	t.Helper()
	s := &store{dir: folder, self: "a"}
	var err error
	s.snapshots, err = openSnapshots(folder, testLog())
	require.NoError(t, err)
	found, err := s.inspect(time.Second)
	require.NoError(t, err)
	c := &offline{store: s, upTo: found.committed.index, fsm: newFSM(nil)}
	c.file, err = os.OpenFile(filepath.Join(folder, logFile), os.O_RDWR, 0)
	require.NoError(t, err)
	c.pages, err = openLogPages(c.file, os.O_RDWR)
	require.NoError(t, err)
	require.NoError(t, c.replay())
	steps(t, c)
	c.pages.moved.close()
	require.NoError(t, c.file.Close())
}

// What a leader has written without a quorum must stay in the log, where the next leader can replace it.
func TestCommitBoundIsCommitted(t *testing.T) {
	inFleet(t, "followers with full disks", "abc", func(t *testing.T, f *fleet) {
		for range 2 * barriersInFlight {
			require.NoError(t, f.put("a", time.Second))
			synctest.Wait()
		}
		f.failWrites("b", os.ErrPermission)
		f.failWrites("c", os.ErrPermission)
		r, _, err := f.up["a"].running()
		require.NoError(t, err)
		committed := r.CommitIndex()
		for i := range 2 * commandsInFlight {
			go func() { _ = f.up["a"].Store().Put(ctx10(t), kv.Record{Key: fmt.Sprint("lost", i), Version: 1}) }()
		}
		time.Sleep(12 * time.Second)
		require.GreaterOrEqual(t, r.LastIndex(), committed+maxInFlight)
		var bound commitBound
		for i := range r.LastIndex() {
			var l raft.Log
			require.NoError(t, f.up["a"].currentStore().logs.GetLog(i+1, &l))
			bound.note(&l)
		}
		require.LessOrEqual(t, bound.index, committed)
		require.Greater(t, bound.index, committed/3)
	})
}
