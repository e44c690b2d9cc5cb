package kv

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file gives a group the records that a node has, and the group lacks: those of a restored copy, of a group that
// the node has left, and those that were offered without a quorum.

const (
	// originPrefix begins the keys of random marks. A table gets one before its first record of a keepOnce space, and
	// passes it on to all that are made from it. So a copy that shares a mark with a group has nothing new for it.
	originPrefix = "origin/"

	settleInterval = 2 * time.Second  // between attempts
	importTimeout  = 10 * time.Second // for importBatch records
	importBatch    = 1024
)

// Offer makes this node know records at once, also without a quorum, and commits them later unless somebody else
// does. It is for spaces in which the highest version holds. When it returns, the node's copy has them.
func (s *Store) Offer(records ...Record) {
	for some := range slices.Chunk(records, importBatch) {
		s.mu.Lock()
		for _, r := range some {
			if spaceOf(r.Key).keep == keepHighest && r.Version > s.get(r.Key).Version && r.validate() == nil {
				s.setLocked(&s.pending, r.Key, r)
			}
		}
		s.mu.Unlock()
	}
	s.save()
	wait.Wake(s.toSettle)
}

// Pending returns the records with a prefix that this node has, and the group may lack. Until the store has caught up,
// these are all of the node's copy, which may be outdated.
func (s *Store) Pending(prefix string) iter.Seq[Record] { return s.snapshot().pending.All(prefix) }

// copied returns which of a key's two records the node's copy has.
func (st *state) copied(committed, pending Record) Record {
	switch keep := spaceOf(cmp.Or(committed.Key, pending.Key)).keep; {
	case keep == keepNone:
		return Record{}
	case keep == keepHighest:
		return shown(committed, pending)
	case !st.current: // The group's table may be older than the copy.
		return pending
	case st.foreign && strings.HasPrefix(committed.Key, originPrefix):
		return pending
	}
	return cmp.Or(committed, pending)
}

// allCopied returns the records of the node's copy.
func (st *state) allCopied(yield func(Record) bool) {
	for _, name := range keptSpaces {
		for r := range st.each(name+"/", st.copied) {
			if !yield(r) {
				return
			}
		}
	}
}

// leaveGroupLocked makes all of the node's copy pending.
func (s *Store) leaveGroupLocked() {
	var all Table
	for r := range s.allCopied {
		all.set(r.Key, r)
	}
	s.pending, s.current, s.foreign, s.settled, s.unimported = all, false, false, false, nil
}

// markOrigin gives the group's table a mark, unless it has one.
func (s *Store) markOrigin(ctx context.Context) error {
	if s.Count(SpaceOf(originPrefix)) > 0 {
		return nil
	}
	mark := Record{Key: originPrefix + rand.Text(), Version: 1}
	return s.raft.Commit(ctx, Command{Changes: []Change{{Record: mark}}})
}

// settleLoop settles when the store has caught up with a group, and a while after records have become pending.
func (s *Store) settleLoop(ctx context.Context) {
	var due <-chan time.Time
	for {
		s.mu.RLock()
		settled, idle := s.settled, s.pending.Len() == 0
		s.mu.RUnlock()
		if !settled && s.raft.CaughtUp() && ctx.Err() == nil {
			s.settle(ctx)
			continue
		}
		if due == nil && settled && !idle {
			due = time.After(settleInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.toSettle:
		case <-due:
			due = nil
			s.settle(ctx)
		}
	}
}

// settle makes one attempt to commit what is pending. The store counts as settled before the spaces whose pending
// records readers see anyway, which may be large.
func (s *Store) settle(ctx context.Context) {
	s.mu.Lock()
	group := s.group
	s.mu.Unlock()
	if !s.raft.CaughtUp() {
		return
	}
	s.mu.Lock()
	if group != s.group {
		s.mu.Unlock()
		return
	}
	if !s.current {
		s.current, s.foreign, s.since, s.rewrite = true, true, s.index, true
		for mark := range s.pending.All(originPrefix) {
			s.foreign = s.foreign && s.records.Get(mark.Key).Version == 0
		}
	}
	related := !s.foreign
	s.mu.Unlock()
	wait.Wake(s.toSave)
	var failed error
	for _, name := range keptSpaces {
		if spaces[name].keep == keepHighest {
			s.noteSettled(group, failed)
		}
		if name == SpaceOf(originPrefix) { // The marks say that the rest is there.
			if failed != nil {
				continue
			}
			s.noteRelated(group)
		}
		failed = errors.Join(failed, s.importSpace(ctx, group, name, related))
	}
	if failed != nil && ctx.Err() == nil {
		s.log.Debug("pending records not committed", "err", failed)
	}
}

// importSpace commits the pending records of a space that the group lacks, and drops the others.
func (s *Store) importSpace(ctx context.Context, group, name string, related bool) error {
	keep := spaces[name].keep
	for batch := range chunks(s.Pending(name+"/"), importBatch) {
		var changes []Change
		s.mu.RLock()
		for _, r := range batch {
			switch has := s.records.Get(r.Key).Version; {
			case keep == keepOnce && has == 0 && !related:
				changes = append(changes, Change{Record: Record{Key: r.Key, Data: r.Data}})
			case keep == keepAbsent && has == 0, keep == keepHighest && has < r.Version:
				changes = append(changes, Change{Record: r})
			}
		}
		s.mu.RUnlock()
		limited, cancel := context.WithTimeout(ctx, importTimeout)
		err := s.commit(limited, changes)
		cancel()
		if err != nil && !errors.Is(err, ErrStale) {
			return err
		}
		s.dropPending(group, batch, keep == keepOnce)
	}
	return nil
}

// dropPending forgets records that need no more commit. Unless all is set, they stay until this node sees them.
func (s *Store) dropPending(group string, list []Record, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range list {
		has := s.records.Get(r.Key).Version
		seen := has >= r.Version || has != 0 && spaceOf(r.Key).keep != keepHighest
		if group == s.group && s.pending.Get(r.Key) == r && (all || seen) {
			s.setLocked(&s.pending, r.Key, Record{})
		}
	}
}

func (s *Store) noteRelated(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group == s.group && s.foreign {
		s.foreign, s.rewrite = false, true
		wait.Wake(s.toSave)
	}
}

func (s *Store) noteSettled(group string, failed error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group != s.group {
		return
	}
	if s.unimported = failed; !s.settled {
		s.settled = true
		s.wakeWatchersLocked()
	}
}

// chunks returns the records of a sequence in lists of at most n.
func chunks(all iter.Seq[Record], n int) iter.Seq[[]Record] {
	return func(yield func([]Record) bool) {
		var list []Record
		for r := range all {
			if list = append(list, r); len(list) == n {
				if !yield(list) {
					return
				}
				list = nil
			}
		}
		if len(list) > 0 {
			yield(list)
		}
	}
}
