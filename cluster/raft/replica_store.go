package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"
)

// A replica's folder has the log, and a note of the latest snapshot. It is of use only together with the state that it
// was written for. Any other is emptied: the node is then recovering, and gets the log from the leader.

var errOtherState = errors.New("the log belongs to another state")

// open opens the folder, and carries out ReplicaConfig.Seize.
func (p *Replica) open() error {
	err := p.openLog()
	if err != nil && !errors.As(err, new(syscall.Errno)) && !errors.Is(err, bolterrors.ErrTimeout) {
		if !errors.Is(err, errOtherState) {
			p.log.Warn("the log of this node's copy is damaged, and is begun anew", "dir", p.cfg.DataDir)
		}
		if err = os.RemoveAll(p.cfg.DataDir); err == nil {
			err = p.openLog()
		}
	}
	if err != nil {
		return err
	}
	if !p.store.hasState {
		err = p.store.setCluster(p.cfg.Group)
	}
	if err == nil && p.cfg.Seize != 0 {
		err = p.seize()
	}
	if err != nil {
		return errors.Join(err, p.store.close())
	}
	return nil
}

func (p *Replica) openLog() (err error) {
	s := &store{dir: p.cfg.DataDir, self: p.deps.Self}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if p.snapshots, err = openReplicaSnapshots(s.dir, p.deps.State); err != nil {
		return err
	}
	note, path, found := p.snapshots.latest(), filepath.Join(s.dir, logFile), new(logScan)
	if s.snapshot = note.SnapshotMeta; !isEmpty(path) {
		if found, err = s.inspect(lockTimeout); err != nil {
			return err
		}
	}
	has := appliedOf(p.deps.State).Index
	foreign := s.cluster != p.cfg.Group || has == 0 && p.cfg.Seize == 0
	if foreign && (s.hasState || note.Index > 0) || note.Applied > has {
		return errOtherState
	}
	db, err := openBoltDB(path)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.bolt = &boltLog{path: path, db: db, sizes: found.sizes}
	s.guarded = &guardedStore{LogStore: s.bolt, StableStore: s.bolt, truncated: make(chan struct{})}
	s.logs, p.store = s.guarded, s
	if err := s.loadRecovering(); err != nil {
		return errors.Join(err, s.close())
	}
	return nil
}

// seize makes this node the only voter, by an entry after its last. So what its log has is committed too. A state that
// is ahead of the log, as that of a new group, gets a snapshot in place of the entry, which all other nodes then need.
func (p *Replica) seize() error {
	self := raft.Server{ID: raft.ServerID(p.deps.Self), Address: raft.ServerAddress(p.deps.Self)}
	alone := raft.Configuration{Servers: []raft.Server{self}}
	term, _ := p.store.guarded.GetUint64([]byte(termKey)) // A new log has none.
	term = max(term+1, p.cfg.Seize)
	last, err := p.store.logs.LastIndex()
	if err == nil {
		err = p.store.guarded.SetUint64([]byte(termKey), term)
	}
	if err != nil {
		return err
	}
	last = max(last, p.snapshots.latest().Index)
	if applied := appliedOf(p.deps.State).Index; last == 0 || applied > last {
		err = p.snapshots.keep(raft.SnapshotMeta{
			Version: raft.SnapshotVersionMax, Index: applied + 1, Term: term,
			Configuration: alone, ConfigurationIndex: applied + 1,
		})
	} else {
		err = p.store.logs.StoreLog(&raft.Log{
			Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone),
		})
	}
	if err != nil {
		return err
	}
	return p.store.setRecovering(false)
}
