package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file compacts a large log before Raft starts. It needs no quorum, little memory and no free space, so a mesh
// whose disks release 0.4 has filled comes back:
//
//  1. Replay the entries that are sure to be committed (commitbound.go).
//  2. If the disk is full, move those out of the log's file, without the values that later ones replace (moved.go).
//  3. Write the snapshot.
//  4. Replace the log by one with the other entries.
//
// After a crash in any step, the next start begins again and gets the same table.

const (
	compactAtStart = 16 << 20 // length of the log's file from which a start compacts it
	spareBytes     = 4 << 20  // what steps 3 and 4 need beyond their content
)

// offline is one compaction before Raft starts.
type offline struct {
	store  *store
	file   *os.File
	pages  *boltFile
	buffer entryBuffer
	upTo   uint64 // the last entry that the new snapshot covers

	fsm     *fsm
	meta    raft.SnapshotMeta // of the new snapshot
	sources map[source]uint64 // for each value of the table, the entry that has it, unless the old snapshot does
}

// source is a room or a record.
type source struct {
	room mesh.RoomName
	key  string
}

// compactOffline returns the compacted log. It returns nil without an error if the file stays as it is.
func (s *store) compactOffline(found *logScan, log *slog.Logger) (*boltLog, error) {
	path := filepath.Join(s.dir, logFile)
	file, err := os.OpenFile(path, os.O_RDWR, 0) // #nosec G304 -- in the data folder
	if err != nil {
		return nil, s.explain(path, err)
	}
	defer func() { _ = file.Close() }() // All that was written to it is synced, or may be lost.
	c := &offline{store: s, file: file, upTo: max(found.committed.index, s.snapshot.Index), fsm: newFSM(nil)}
	locked := disk.TryLock(file)
	if c.pages, err = openLogPages(file, os.O_RDWR); err != nil {
		return nil, s.explain(path, err)
	}
	defer func() { c.pages.moved.close() }()
	before := int64(c.pages.end * c.pages.size)
	switch resumes := c.pages.moved != nil; {
	case c.pages.sum != found.sum, resumes && !locked:
		return nil, s.explain(path, bolterrors.ErrTimeout)
	case !locked, !resumes && before < compactAtStart:
		return nil, nil
	}
	s.snapshots.tidy()
	_ = os.Remove(path + disk.DraftExt)
	compacted, err := c.run(found)
	s.snapshots.tidy()
	switch {
	case err == nil:
		s.removeLeftovers()
		log.Info("raft log compacted", "bytes", compacted.fileSize(), "before", before)
		return compacted, nil
	case compacted != nil:
		return nil, errors.Join(s.explain(path, err), compacted.Close())
	case c.pages.moved.isEmpty():
		log.Warn("the raft log could not be compacted: free some space", "dir", s.dir, "err", err)
		return nil, s.checkSnapshot()
	}
	return nil, fmt.Errorf("ownership: %s could not be compacted: free some space, then start the node again (%w)",
		path, err)
}

func (c *offline) run(found *logScan) (*boltLog, error) {
	if err := c.replay(); err != nil {
		return nil, err
	}
	// The new log takes its entries, and in between also the former copies of its last pages.
	need := found.sizes.between(c.upTo, found.last)*5/4 + spareBytes
	if c.upTo > c.store.snapshot.Index {
		need += c.fsm.liveBytes()
	}
	if c.pages.moved != nil || disk.CheckRoom(c.store.dir, need) != nil {
		// Where holes cannot be punched, the free space may still be enough.
		if err := c.makeRoom(need); err != nil && !c.pages.moved.isEmpty() {
			return nil, err
		}
	}
	if err := c.writeSnapshot(); err != nil {
		return nil, err
	}
	path := c.file.Name()
	db, err := replaceLog(path, c.pages, c.upTo)
	if db == nil {
		return nil, err
	}
	found.sizes.remove(0, c.upTo)
	return &boltLog{path: path, db: db, sizes: found.sizes}, err
}

// replay builds the table up to c.upTo.
func (c *offline) replay() error {
	c.meta, c.sources = c.store.snapshot, map[source]uint64{}
	if err := c.store.restore(c.fsm); err != nil {
		return err
	}
	return c.pages.walk(func(leaf boltLeafPage) error {
		for i, key := range leaf.keys {
			if leaf.bucket != logsBucket || binary.BigEndian.Uint64(key) > c.upTo {
				break
			}
			if binary.BigEndian.Uint64(key) <= c.store.snapshot.Index {
				continue
			}
			l, err := c.buffer.decode(key, leaf.values[i])
			if err != nil {
				return err
			}
			c.apply(l)
		}
		return nil
	})
}

func (c *offline) apply(l *raft.Log) {
	c.meta.Index, c.meta.Term = l.Index, l.Term
	if l.Type == raft.LogConfiguration {
		c.meta.Configuration, c.meta.ConfigurationIndex = raft.DecodeConfiguration(l.Data), l.Index
	}
	if l.Type != raft.LogCommand {
		return
	}
	cmd, _ := decodeCommand(l.Data) // An invalid one changes nothing.
	// Which entry is the source must not depend on the values, because a second attempt finds zeros in their place.
	switch r := c.fsm.apply(l.Index, cmd); {
	case r.removed:
		delete(c.sources, cmd.source())
	case cmd.kind == opDescribe && r.outcome == outcomeOK, cmd.kind != opReassign && r.changed:
		c.sources[cmd.source()] = l.Index
	}
}

func (c command) source() source { return source{c.room, c.write.Put04.Key} }

// value returns the settings, or the data of a record of release 0.4. The table depends on the length of a value that
// a later one replaces, not on its bytes.
func (c command) value() string { return c.settings + c.write.Put04.Data }

// makeRoom frees the space of the entries up to c.upTo. It does nothing unless that gives so many bytes.
func (c *offline) makeRoom(need int64) error {
	if c.pages.moved == nil {
		gain := c.pages.freeBytes()
		err := c.pages.walk(func(leaf boltLeafPage) error {
			if gain < need {
				kept, _ := c.strip(leaf)
				gain += int64(len(leaf.page) - kept)
			}
			return nil
		})
		if err != nil || gain < need {
			return err
		}
	}
	m, err := newMover(c.file, c.pages)
	if err == nil {
		err = c.pages.walk(func(leaf boltLeafPage) error {
			if _, worth := c.strip(leaf); worth && !c.pages.moved.has(leaf.id) {
				return m.move(leaf)
			}
			return nil
		})
	}
	if err == nil {
		err = m.flush()
	}
	return err
}

// strip overwrites, in memory, the values of a leaf that the table at c.upTo does not have. It returns at most how much
// space the leaf then needs, and whether it is worth moving.
func (c *offline) strip(leaf boltLeafPage) (kept int, worth bool) {
	if leaf.bucket != logsBucket || leaf.id == 0 {
		return len(leaf.page), false
	}
	for i, key := range leaf.keys {
		stored := leaf.values[i]
		kept += len(stored)
		l, err := c.buffer.decode(key, stored)
		if err != nil || l.Index > c.upTo || l.Type != raft.LogCommand {
			continue
		}
		cmd, err := decodeCommand(l.Data)
		value, at := cmd.value(), bytes.Index(stored, l.Data)
		if err != nil || at < 0 || c.sources[cmd.source()] == l.Index {
			continue
		}
		if data := stored[at:][:len(l.Data)]; string(data[len(data)-len(value):]) == value { // It is the last field.
			clear(data[len(data)-len(value):])
			kept -= len(value)
		}
	}
	if kept > len(leaf.page)*3/4 {
		return len(leaf.page), false
	}
	return kept, true
}

func (c *offline) writeSnapshot() error {
	if c.upTo == c.store.snapshot.Index {
		return nil
	}
	_, addresses := raft.NewInmemTransport(raft.ServerAddress(c.store.self))
	m := c.meta
	sink, err := c.store.snapshots.Create(raft.SnapshotVersionMax,
		m.Index, m.Term, m.Configuration, m.ConfigurationIndex, addresses)
	if err == nil {
		err = (&fsmSnapshot{table: c.fsm.table}).Persist(sink)
	}
	if err != nil {
		return err
	}
	c.fsm = nil // Its memory is free for the check.
	return c.store.checkSnapshot()
}
