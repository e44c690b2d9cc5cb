package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// bbolt never gives space back, so a log shrinks by a copy.

// copyBatch is how many bytes a copy of the log keeps in memory.
const copyBatch = 2 << 20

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
func replaceLog(path string, from *boltFile, after uint64) (*bbolt.DB, error) {
	draft := path + disk.DraftExt
	_ = os.Remove(draft) // of an earlier attempt
	defer func() { _ = os.Remove(draft) }()
	db, err := openBoltDB(draft) // The lock is held before the file gets its name.
	if err != nil {
		return nil, err
	}
	db.NoSync = true
	err = copyLog(db, from, after)
	if db.NoSync = false; err == nil {
		err = db.Update(func(tx *bbolt.Tx) error { // The new file is complete if the old one is: see recovery.go.
			switch conf := tx.Bucket([]byte(confBucket)); string(conf.Get(completeKey)) {
			case "":
				return nil
			case fileID(path):
				return conf.Put(completeKey, []byte(fileID(draft)))
			default:
				return conf.Put(completeKey, []byte(incomplete))
			}
		})
	}
	if err == nil {
		err = db.Sync()
	}
	if err == nil {
		err = os.Rename(draft, path)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	releaseMapped(db)
	return db, disk.SyncDir(filepath.Dir(path))
}

// copyLog copies the stable store of a log, and its entries after an index.
func copyLog(to *bbolt.DB, from *boltFile, after uint64) error {
	type pair struct{ bucket, key, value []byte }
	var batch []pair
	size := 0
	flush := func() error {
		defer func() { batch, size = nil, 0 }()
		return to.Update(func(tx *bbolt.Tx) error {
			for _, p := range batch {
				bucket, err := tx.CreateBucketIfNotExists(p.bucket)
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
	err := from.walk(func(leaf boltLeafPage) error {
		for i, key := range leaf.keys {
			if leaf.bucket != logsBucket || binary.BigEndian.Uint64(key) > after {
				batch = append(batch, pair{[]byte(leaf.bucket), bytes.Clone(key), bytes.Clone(leaf.values[i])})
				size += len(leaf.values[i])
			}
		}
		if size < copyBatch {
			return nil
		}
		defer releaseMapped(to)
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}
