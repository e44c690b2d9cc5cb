package raft

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// noise returns bytes that do not compress, and differ by their number.
func noise(i, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}).Read(b)
	return string(b)
}

// logLoads return the commands of a load by their numbers.
var logLoads = map[string]func(i int) command{
	"long metadata": func(i int) command {
		room := mesh.RoomName(fmt.Sprint("r", i%10))
		if i < 10 {
			return command{kind: opClaim, room: room, node: "a", settings: noise(i, 200_000)}
		}
		return command{kind: opDescribe, room: room, epoch: uint64(i%10 + 1), settings: noise(i/20, 200_000)} // every value twice
	},
	"rooms come and go": func(i int) command {
		switch room := mesh.RoomName(fmt.Sprint("r", i/3)); i % 3 {
		case 0:
			return command{kind: opClaim, room: room, node: "a"}
		case 1:
			return put04(record(fmt.Sprint("deleted/", i%128), uint64(i), noise(i, 4096)))
		default:
			return command{kind: opRelease, room: room, epoch: uint64(i/3 + 1)}
		}
	},
}

// fillWithLog writes the folder of a node as release 0.4 does, until the disk is full or the log has so many bytes. It
// returns the table after the last entry.
func fillWithLog(t *testing.T, dir string, id mesh.NodeID, voters string, limit int, next func(int) command) *table {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, snapshotsDir), 0o700))
	db, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(dir, logFile), BoltOptions: &bbolt.Options{FreelistType: bbolt.FreelistMapType, NoFreelistSync: true},
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	require.NoError(t, db.Set(clusterKey, []byte("RC_full")))
	require.NoError(t, db.Set(nodeKey, []byte(id)))
	require.NoError(t, db.Set(completeKey, []byte(fileID(filepath.Join(dir, logFile)))))
	require.NoError(t, db.SetUint64([]byte(termKey), 2))
	var all raft.Configuration
	for _, v := range letters(voters) {
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(v), Address: raft.ServerAddress(v)})
	}
	require.NoError(t, db.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(all)}))
	want, index := newTable(), uint64(1)
	for i, size := 0, 0; size < limit; {
		var batch []*raft.Log
		for bytes := 0; bytes < 100_000; i++ {
			data, err := encodeCommand(next(i))
			require.NoError(t, err)
			index, bytes, size = index+1, bytes+len(data), size+len(data)
			batch = append(batch, &raft.Log{Index: index, Term: 2, Data: data})
		}
		index++
		if err := db.StoreLogs(append(batch, &raft.Log{Index: index, Term: 2, Type: raft.LogBarrier})); err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
			break
		}
		for _, l := range batch {
			c, err := decodeCommand(l.Data)
			require.NoError(t, err)
			want.apply(l.Index, c)
		}
	}
	return want
}

func requireTable(t *testing.T, want *table, n *testNode) {
	t.Helper()
	require.NoError(t, n.Sync(ctx10(t)), n.id)
	require.True(t, fmt.Sprint(sortedEntries(want)) == fmt.Sprint(n.Entries()), "the rooms of %s", n.id)
	got := n.Store().Table()
	for r := range want.records.All("") {
		require.True(t, r == got.Get(r.Key), "record %s of %s", r.Key, n.id)
	}
}

func TestNodesWhoseDisksAreFullOfLogComeBack(t *testing.T) {
	testneed.WithoutRace(t)
	for name, load := range logLoads {
		t.Run(name, func(t *testing.T) {
			disks, want := map[mesh.NodeID]string{}, newTable()
			for _, id := range letters("abc") {
				disks[id] = testneed.Disk(t, "size=24m")
				want = fillWithLog(t, filepath.Join(disks[id], string(id)), id, "abc", 1<<30, load)
			}
			synctest.Test(t, func(t *testing.T) {
				m := newMemMesh()
				var nodes []*testNode
				for _, id := range letters("abc") {
					nodes = append(nodes, start(t, m, id, mesh.Region(id), disks[id]))
				}
				require.Equal(t, "RC_full", requireOneGroup(t, nodes...))
				for _, n := range nodes {
					requireTable(t, want, n)
				}
				for i := range 20 {
					require.NoError(t, nodes[0].Store().Put(ctx10(t), record("new", uint64(i+1), noise(i, kv.MaxValueBytes))))
				}
			})
		})
	}
}
