package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

func newBoltLog(t *testing.T) *boltLog {
	path := filepath.Join(t.TempDir(), logFile)
	db, err := openBoltDB(path)
	require.NoError(t, err)
	b := &boltLog{path: path, db: db}
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

// Release 0.4 uses raft-boltdb, and has to open the file after a rollback.
func TestLogIsStoredAsRaftBoltdbDoes(t *testing.T) {
	ours, path := newBoltLog(t), filepath.Join(t.TempDir(), logFile)
	theirs, err := raftboltdb.NewBoltStore(path)
	require.NoError(t, err)
	for _, s := range []interface {
		raft.LogStore
		raft.StableStore
	}{ours, theirs} {
		_, err := s.GetUint64([]byte(termKey))
		require.EqualError(t, err, "not found")
		require.NoError(t, s.SetUint64([]byte(termKey), 7))
		require.NoError(t, s.Set(nodeKey, []byte("a")))
		for i := range uint64(50) {
			at := time.Unix(int64(i), 5).UTC()
			require.NoError(t, s.StoreLog(&raft.Log{Index: i + 1, Term: 7, Data: []byte(noise(1, int(i*i))), AppendedAt: at}))
		}
		require.NoError(t, s.DeleteRange(1, 20))
		require.NoError(t, s.DeleteRange(45, 50))
		require.Equal(t, raft.ErrLogNotFound, s.GetLog(20, new(raft.Log)))
	}
	require.NoError(t, ours.shrink())
	var want, got raft.Log
	require.NoError(t, theirs.GetLog(30, &want))
	require.NoError(t, ours.GetLog(30, &got))
	require.NoError(t, ours.Close()) // The entry does not refer to the mapping.
	require.NoError(t, theirs.Close())
	require.Equal(t, want, got)

	content := func(path string) map[string]string {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
		require.NoError(t, err)
		defer func() { require.NoError(t, db.Close()) }()
		all := map[string]string{}
		require.NoError(t, db.View(func(tx *bbolt.Tx) error {
			return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
				return b.ForEach(func(k, v []byte) error { all[fmt.Sprintf("%s/%s", name, k)] = string(v); return nil })
			})
		}))
		return all
	}
	require.Len(t, content(path), 26)
	require.Equal(t, content(path), content(ours.path))
}

// A log of release 0.4 may end in 130 MB of entries that no start can know to be committed.
func TestReadEntriesDoNotStayInMemory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux releases mapped pages")
	}
	b := newBoltLog(t)
	const entries = 4 * maxMapped / MaxSettingsBytes
	for i := range uint64(entries) {
		require.NoError(t, b.StoreLog(&raft.Log{Index: i + 1, Data: make([]byte, MaxSettingsBytes)}))
	}
	for i := range uint64(entries) {
		require.NoError(t, b.GetLog(i+1, new(raft.Log)))
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	require.NoError(t, err)
	_, mapping, _ := strings.Cut(string(maps), b.path)
	_, resident, _ := strings.Cut(mapping, "\nRss:")
	var kB int
	_, err = fmt.Sscan(resident, &kB)
	require.NoError(t, err)
	require.Less(t, kB<<10, 3*maxMapped)
}
