package recording

import (
	"context"
	"hash/crc32"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps the disk in step with what the node knows, and makes a change durable before it is acknowledged.

// electionWithin is how long a request for a new recording waits for a quorum.
const electionWithin = 3 * time.Second

const storeSlots = 16

// storeSlot orders the writes of some recordings. It is locked before Service.mu.
type storeSlot struct {
	sync.Mutex
	last *Recording // the latest state that was written, which needs no second write
}

// restore reads this node's recordings, and its copies of those of others.
func (s *Service) restore() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.files.load(s.log) {
		if r.Ended() {
			s.ended[r.ID] = r
		} else {
			s.paused[r.ID] = r
		}
		if r.Ended() && r.recent() && r.Node == s.self {
			s.records.Restore(r)
		}
		s.indexLocked(r.ID)
	}
	for _, h := range s.mirror.files.load(s.log) {
		if s.ownLocked(h.ID) != nil { // The node failed within store.
			s.mirror.files.remove(h.ID)
			continue
		}
		s.mirror.held[h.ID] = h
		s.indexLocked(h.ID)
	}
	for _, r := range s.copies.load(s.log) {
		switch own := s.ownLocked(r.ID); {
		case !r.recent() && len(r.FilesAt) == 0 || own != nil && !r.supersedes(own):
			s.copies.remove(r.ID)
		case own != nil: // The node failed between the two steps of store.
			s.records.Restore(r)
			s.changedLocked(r.Node, r, nil)
		default:
			s.records.Restore(r)
		}
	}
}

// commit waits until the latest state of an own recording survives the failure of a minority, and a restart of all nodes.
func (s *Service) commit(ctx context.Context, id string) *failure {
	if err := s.records.Commit(ctx, id); err != nil {
		return fail(ErrUnavailable, "the change of recording %s may not last (%v): repeat the request", id, err)
	}
	return nil
}

// awaitQuorum keeps a recording from beginning whose start could not be acknowledged.
func (s *Service) awaitQuorum(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, electionWithin)
	defer cancel()
	for !s.cluster.Quorum() {
		if ctx.Err() != nil {
			return s.noQuorum()
		}
		wait.For(ctx, watchInterval)
	}
	return nil
}

func (s *Service) noQuorum() *failure {
	return fail(ErrUnavailable, "node %s has no quorum: try again in a few seconds, or at another node", s.self)
}

// store writes what this node knows of a recording to its list or its copies, and removes it from the other. If that fails it leaves neither:
// with an earlier state, a restart could resume what was stopped.
func (s *Service) store(id string) (err error) {
	slot := &s.storing[crc32.ChecksumIEEE([]byte(id))%storeSlots]
	slot.Lock()
	defer slot.Unlock()
	s.mu.Lock()
	r, to, other := s.ownLocked(id), s.files, s.copies
	if r == nil {
		r, to, other = s.records.Get(id), s.copies, s.files
	}
	held := s.mirror.held[id]
	delete(s.dirty, id)
	s.mu.Unlock()
	defer func() {
		if err != nil {
			s.mu.Lock()
			s.dirty[id] = true // for the next round of storeChanges
			s.mu.Unlock()
		} else if held == nil {
			s.mirror.files.remove(id)
		}
	}()
	if held != nil { // A recording that changes between the list and the mirrors is always in one of them.
		if err := s.mirror.files.save(held); err != nil {
			return err
		}
	}
	if r != nil && r == slot.last {
		return nil
	}
	if r != nil {
		err = to.save(r)
	}
	if slot.last = r; r == nil || err != nil {
		slot.last = nil
		to.remove(id)
	}
	other.remove(id)
	return err
}

// storeSoonLocked has store called in the background.
func (s *Service) storeSoonLocked(id string) {
	s.dirty[id] = true
	wait.Wake(s.dirtied)
}

// storeChanges stores the recordings that have changed, until ctx ends and once more.
func (s *Service) storeChanges(ctx context.Context) {
	retry := time.NewTicker(storageRetry)
	defer retry.Stop()
	for last := false; !last; {
		select {
		case <-s.dirtied:
		case <-retry.C:
		case <-ctx.Done():
			last = true
		}
		s.mu.Lock()
		ids := s.dirty
		s.dirty = map[string]bool{}
		s.mu.Unlock()
		for id := range ids {
			_ = s.store(id) // It is tried again, and the node warns of a full disk.
		}
	}
}

// forgetCopyLocked removes the record of a recording from this node alone.
func (s *Service) forgetCopyLocked(id string) {
	s.records.Forget(id)
	s.storeSoonLocked(id)
}
