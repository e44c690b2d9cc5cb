package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// The buckets of the log's file.
const (
	logsBucket = "logs" // entries in MessagePack, by their index in big-endian order
	confBucket = "conf" // the stable store
)

// maxMapped is how many bytes of entries are read before their pages are released.
const maxMapped = 4 << 20

// errNoKey has the text by which Raft knows a key that is missing from the stable store.
var errNoKey = errors.New("not found")

// entryCodec writes times as all releases do.
var entryCodec = &codec.MsgpackHandle{TimeNotBuiltin: true}

// boltLog is the log and the stable store in a bbolt file, in the format of hashicorp/raft-boltdb. That library
// hides its database, whose file has to shrink, and whose mapped pages must not pile up in memory. It is safe for
// concurrent use.
type boltLog struct {
	path string
	read atomic.Int64 // bytes since the pages were released

	swap sync.RWMutex // held for reading during each use of db
	db   *bbolt.DB    // guarded by swap

	mu    sync.Mutex
	sizes logSizes // guarded by mu
}

// openBoltDB opens or creates the file of a log. It writes nothing to an existing one.
func openBoltDB(path string) (*bbolt.DB, error) {
	options := &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType, NoFreelistSync: true}
	db, err := bbolt.Open(path, 0o600, options)
	if err != nil {
		return nil, err
	}
	whole := false
	err = db.View(func(tx *bbolt.Tx) error {
		whole = tx.Bucket([]byte(logsBucket)) != nil && tx.Bucket([]byte(confBucket)) != nil
		return nil
	})
	if err == nil && !whole {
		err = db.Update(func(tx *bbolt.Tx) error {
			_, logs := tx.CreateBucketIfNotExists([]byte(logsBucket))
			_, conf := tx.CreateBucketIfNotExists([]byte(confBucket))
			return errors.Join(logs, conf)
		})
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// releaseMapped takes the pages that bbolt has read out of this process's memory.
func releaseMapped(db *bbolt.DB) {
	_ = db.View(func(tx *bbolt.Tx) error { // The mapping stays in place during a transaction.
		disk.ReleaseMapped(db.Info().Data, tx.Size())
		return nil
	})
}

// touched notes that so many bytes of the file have been read.
func (b *boltLog) touched(bytes int) {
	if b.read.Add(int64(bytes)) >= maxMapped {
		b.read.Store(0)
		b.swap.RLock()
		defer b.swap.RUnlock()
		releaseMapped(b.db)
	}
}

func (b *boltLog) view(bucket string, do func(*bbolt.Bucket) error) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.View(func(tx *bbolt.Tx) error { return do(tx.Bucket([]byte(bucket))) })
}

func (b *boltLog) update(bucket string, do func(*bbolt.Bucket) error) error {
	b.swap.RLock()
	defer b.swap.RUnlock()
	return b.db.Update(func(tx *bbolt.Tx) error { return do(tx.Bucket([]byte(bucket))) })
}

func bigEndian(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// FirstIndex implements raft.LogStore.
func (b *boltLog) FirstIndex() (uint64, error) { return b.index((*bbolt.Cursor).First) }

// LastIndex implements raft.LogStore.
func (b *boltLog) LastIndex() (uint64, error) { return b.index((*bbolt.Cursor).Last) }

func (b *boltLog) index(seek func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = b.view(logsBucket, func(logs *bbolt.Bucket) error {
		if key, _ := seek(logs.Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

// GetLog implements raft.LogStore.
func (b *boltLog) GetLog(index uint64, l *raft.Log) error {
	defer func() { b.touched(len(l.Data) + entryOverhead) }()
	return b.view(logsBucket, func(logs *bbolt.Bucket) error {
		value := logs.Get(bigEndian(index))
		if value == nil {
			return raft.ErrLogNotFound
		}
		*l = raft.Log{}
		return codec.NewDecoderBytes(value, entryCodec).Decode(l) // It copies the data.
	})
}

// StoreLog implements raft.LogStore.
func (b *boltLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (b *boltLog) StoreLogs(entries []*raft.Log) error {
	err := b.update(logsBucket, func(logs *bbolt.Bucket) error {
		for _, l := range entries {
			value := make([]byte, 0, len(l.Data)+2*entryOverhead)
			if err := codec.NewEncoderBytes(&value, entryCodec).Encode(l); err != nil {
				return err
			}
			if err := logs.Put(bigEndian(l.Index), value); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, l := range entries {
		b.touched(len(l.Data) + entryOverhead) // bbolt reads the last page to append to it
		b.mu.Lock()
		b.sizes.add(l.Index, len(l.Data)+entryOverhead)
		b.mu.Unlock()
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (b *boltLog) DeleteRange(first, last uint64) error {
	defer b.touched(maxMapped)
	err := b.update(logsBucket, func(logs *bbolt.Bucket) error {
		var keys [][]byte // A cursor may skip keys after a deletion.
		c := logs.Cursor()
		for key, _ := c.Seek(bigEndian(first)); key != nil && binary.BigEndian.Uint64(key) <= last; key, _ = c.Next() {
			keys = append(keys, key)
		}
		for _, key := range keys {
			if err := logs.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.sizes.remove(first, last)
	}
	return err
}

// Set implements raft.StableStore.
func (b *boltLog) Set(key, value []byte) error {
	return b.update(confBucket, func(conf *bbolt.Bucket) error { return conf.Put(key, value) })
}

// Get implements raft.StableStore.
func (b *boltLog) Get(key []byte) (value []byte, err error) {
	err = b.view(confBucket, func(conf *bbolt.Bucket) error {
		if value = bytes.Clone(conf.Get(key)); value == nil {
			return errNoKey
		}
		return nil
	})
	return value, err
}

// SetUint64 implements raft.StableStore.
func (b *boltLog) SetUint64(key []byte, value uint64) error { return b.Set(key, bigEndian(value)) }

// GetUint64 implements raft.StableStore.
func (b *boltLog) GetUint64(key []byte) (uint64, error) {
	value, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("the value of %s is no number", key)
	}
	return binary.BigEndian.Uint64(value), nil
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
