package ownership

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// copyBatch is how many bytes a copy of the log keeps in memory.
const copyBatch = 2 << 20

// boltLog is the log and the stable store in a bbolt file. It knows the sizes of its entries, and can replace its file
// by a smaller one, because bbolt never gives space back. It is safe for concurrent use.
type boltLog struct {
	path string

	swap sync.RWMutex          // held for reading during each use of db
	db   *raftboltdb.BoltStore // guarded by swap

	mu    sync.Mutex
	sizes logSizes // guarded by mu
}

func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType, NoFreelistSync: true}
}

func openBoltStore(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: boltOptions()})
}

// FirstIndex implements raft.LogStore.
func (b *boltLog) FirstIndex() (uint64, error) {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (b *boltLog) LastIndex() (uint64, error) {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.LastIndex()
}

// GetLog implements raft.LogStore.
func (b *boltLog) GetLog(index uint64, l *raft.Log) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (b *boltLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (b *boltLog) StoreLogs(logs []*raft.Log) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	if err := b.db.StoreLogs(logs); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range logs {
		b.sizes.add(l.Index, len(l.Data)+entryOverhead)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (b *boltLog) DeleteRange(first, last uint64) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	if err := b.db.DeleteRange(first, last); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sizes.remove(first, last)
	return nil
}

// Set implements raft.StableStore.
func (b *boltLog) Set(key, value []byte) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.Set(key, value)
}

// Get implements raft.StableStore.
func (b *boltLog) Get(key []byte) ([]byte, error) {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.Get(key)
}

// SetUint64 implements raft.StableStore.
func (b *boltLog) SetUint64(key []byte, value uint64) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.SetUint64(key, value)
}

// GetUint64 implements raft.StableStore.
func (b *boltLog) GetUint64(key []byte) (uint64, error) {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.GetUint64(key)
}

// Close releases the file.
func (b *boltLog) Close() error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.Close()
}

// bytesBetween returns the space of the entries after one index, up to another.
func (b *boltLog) bytesBetween(after, upTo uint64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sizes.between(after, upTo)
}

// bytes returns the space of all entries.
func (b *boltLog) bytes() int64 { return b.bytesBetween(0, math.MaxUint64) }

// cut is logSizes.cut.
func (b *boltLog) cut(upTo uint64, bytes int64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sizes.cut(upTo, bytes)
}

// fileSize returns the length of the file, or 0 if that is unknown.
func (b *boltLog) fileSize() int64 {
	info, err := os.Stat(b.path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// shrink replaces the file by one without free pages. Nothing may write meanwhile.
func (b *boltLog) shrink() error {
	file, err := os.Open(b.path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // was only read
	from, err := openBolt(file)
	if err != nil {
		return err
	}
	db, err := replaceLog(b.path, from, 0)
	if db == nil {
		return err
	}
	b.swap.Lock()
	old := b.db
	b.db = db
	b.swap.Unlock()
	return errors.Join(err, old.Close())
}

// replaceLog puts a new file in the place of the log, with its stable store and its entries after an index. A crash
// leaves the old file or the new one. The result is open, and is nil exactly if the old file is still in place.
func replaceLog(path string, from *boltFile, after uint64) (*raftboltdb.BoltStore, error) {
	draft := path + disk.DraftExt
	_ = os.Remove(draft) // of an earlier attempt
	defer func() { _ = os.Remove(draft) }()
	if err := copyLog(draft, from, after); err != nil {
		return nil, err
	}
	db, err := openBoltStore(draft) // The lock is held before the file gets its name.
	if err != nil {
		return nil, err
	}
	// The new file is complete if the old one is: see recovery.go.
	mark, err := db.Get(completeKey)
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		err = nil
	case err != nil:
	case string(mark) == fileID(path):
		err = db.Set(completeKey, []byte(fileID(draft)))
	default:
		err = db.Set(completeKey, []byte(incomplete))
	}
	if err == nil {
		err = os.Rename(draft, path)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, disk.SyncDir(filepath.Dir(path))
}

// copyLog writes a new file with the stable store of a log, and its entries after an index.
func copyLog(path string, from *boltFile, after uint64) error {
	options := boltOptions()
	options.NoSync, options.NoGrowSync = true, true
	db, err := bbolt.Open(path, 0o600, options)
	if err != nil {
		return err
	}
	type pair struct {
		bucket     string
		key, value []byte
	}
	var batch []pair
	size := 0
	flush := func() error {
		defer func() { batch, size = nil, 0 }()
		return db.Update(func(tx *bbolt.Tx) error {
			for _, p := range batch {
				bucket, err := tx.CreateBucketIfNotExists([]byte(p.bucket))
				if err == nil {
					err = bucket.Put(p.key, p.value)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	err = from.walk(func(leaf boltLeafPage) error {
		for i, key := range leaf.keys {
			if leaf.bucket != logsBucket || binary.BigEndian.Uint64(key) > after {
				batch = append(batch, pair{leaf.bucket, bytes.Clone(key), bytes.Clone(leaf.values[i])})
				size += len(leaf.values[i])
			}
		}
		if size < copyBatch {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = errors.Join(flush(), db.Sync())
	}
	return errors.Join(err, db.Close())
}
