package calls

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	flushPause   = 100 * time.Millisecond // between the transactions of a node in a small mesh
	probePause   = time.Second
	rowsPerFlush = 2000
	maxWaiting   = 200_000 // qualities, and visits
	// liveAfter is the age at which a call that has not ended is written, so that history has it even if all its nodes lose their disks.
	liveAfter = 2 * time.Second

	// adoptAfter is when a node writes an ended call of another that has not said that it is stored. Writing a call twice changes nothing.
	adoptAfter = 10 * time.Second

	expireInterval = time.Hour
)

// journal has what this node has yet to write. Its maps are guarded by Service.mu.
type journal struct {
	calls     map[string]struct{} // by ID
	qualities map[[2]string]call.Quality
	visits    map[[2]string]store.Visit
	wake      chan struct{}
	// writing is a lock, held from taking a batch until the database has answered. It is a channel, because virtual time stands still
	// while a goroutine waits for a mutex.
	writing chan struct{}
}

func newJournal() journal {
	return journal{
		calls: map[string]struct{}{}, qualities: map[[2]string]call.Quality{}, visits: map[[2]string]store.Visit{},
		wake: make(chan struct{}, 1), writing: make(chan struct{}, 1),
	}
}

func (j *journal) add(id string) {
	j.calls[id] = struct{}{}
	j.signal()
}

// rate adds a device's report or what nodes have measured. If the other of the two waits as well, they are written as one.
func (j *journal) rate(q call.Quality) {
	key := [2]string{q.Call, q.User}
	if waiting := j.qualities[key]; q.Reported {
		q = withTimes(q, waiting)
	} else if waiting.Reported {
		q = withTimes(waiting, q)
	}
	if len(j.qualities) < maxWaiting {
		j.qualities[key] = q
		j.signal()
	}
}

func (j *journal) visit(v store.Visit) {
	if len(j.visits) < maxWaiting {
		j.visits[[2]string{v.User, v.Device}] = v
		j.signal()
	}
}

func (j *journal) signal() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// writeJournal writes until the service stops.
func (s *Service) writeJournal() {
	s.db.probe(s.ctx)
	tick := time.NewTicker(probePause)
	defer tick.Stop()
	for s.ctx.Err() == nil {
		wake := s.journal.wake
		if s.db.status().Problem != "" {
			wake = nil
		}
		select {
		case <-wake:
			wait.For(s.ctx, s.stretch(flushPause, probePause))
		case <-tick.C:
			s.db.probe(s.ctx)
		case <-s.ctx.Done():
		}
		for s.flush(s.ctx, false) {
		}
	}
}

// flushSoonLocked writes the journal of a project other than the default one, which has no goroutine while it has nothing to write.
func (s *Service) flushSoonLocked() {
	if j := &s.journal; s.isDefault() || s.flushing || len(j.calls)+len(j.qualities)+len(j.visits) == 0 {
		return
	}
	s.flushing = true
	s.spawnLocked(func() {
		for s.flush(s.ctx, false) {
		}
		pause := s.stretch(flushPause, probePause)
		if s.db.status().Problem != "" { // A database that is too slow for rings may still take the journal.
			pause = probePause
		}
		wait.For(s.ctx, pause)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.flushing = false
	})
}

// flush writes one batch, and reports whether more is waiting. all includes calls that have just started.
func (s *Service) flush(ctx context.Context, all bool) (more bool) {
	s.journal.writing <- struct{}{}
	defer func() { <-s.journal.writing }()
	batch, more := s.takeBatch(all)
	if len(batch.Calls)+len(batch.Qualities)+len(batch.Visits) == 0 {
		return false
	}
	written := store.Journal{Qualities: batch.Qualities, Visits: batch.Visits}
	for _, r := range batch.Calls {
		written.Calls = append(written.Calls, s.withoutErased(r))
	}
	if _, err := s.db.do(ctx, &store.Request{Journal: &written}); err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.reviewStoredLocked()
	for _, r := range batch.Calls {
		if e := s.calls[r.ID]; e != nil && e.record == r {
			delete(s.journal.calls, r.ID)
			if r.State == call.Ended {
				s.noteStoredLocked(r.ID)
				s.gatherLocked(s.records.Holders(r.ID), func(n *notice) { n.Stored = append(n.Stored, r.ID) })
			}
		}
	}
	for _, q := range batch.Qualities {
		deleteIfEqual(s.journal.qualities, [2]string{q.Call, q.User}, q)
	}
	for _, v := range batch.Visits {
		deleteIfEqual(s.journal.visits, [2]string{v.User, v.Device}, v)
	}
	return more
}

func deleteIfEqual[K, V comparable](m map[K]V, key K, written V) {
	if m[key] == written {
		delete(m, key)
	}
}

// takeBatch returns some of what waits. Rows are sorted, so that the transactions of two nodes do not deadlock.
func (s *Service) takeBatch(all bool) (batch *store.Journal, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch, rows, young := new(store.Journal), 0, s.clock.Now().Add(-liveAfter)
	for id := range s.journal.calls {
		switch e := s.calls[id]; {
		case e == nil || !e.storedAt.IsZero():
			delete(s.journal.calls, id)
		case s.awaitsWebhookLocked(e) && (!all || s.isolated()):
		case all || e.record.State == call.Ended || e.record.StartedAt.Before(young):
			batch.Calls, rows = append(batch.Calls, e.record), rows+len(e.record.Invitations)
		}
		if rows >= rowsPerFlush {
			break
		}
	}
	for _, q := range s.journal.qualities {
		if batch.Qualities = append(batch.Qualities, q); len(batch.Qualities) == rowsPerFlush {
			break
		}
	}
	for _, v := range s.journal.visits {
		if batch.Visits = append(batch.Visits, v); len(batch.Visits) == rowsPerFlush/10 { // each takes two statements
			break
		}
	}
	slices.SortFunc(batch.Calls, func(a, b *call.Record) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(batch.Qualities, func(a, b call.Quality) int {
		return cmp.Or(strings.Compare(a.Call, b.Call), strings.Compare(a.User, b.User))
	})
	slices.SortFunc(batch.Visits, func(a, b store.Visit) int { return strings.Compare(a.User, b.User) })
	return batch, rows >= rowsPerFlush || len(batch.Qualities) < len(s.journal.qualities) || len(batch.Visits) < len(s.journal.visits)
}

// reviewStoredLocked writes the calls in memory again if the database that has taken them turns out not to be the mesh's.
func (s *Service) reviewStoredLocked() {
	before := s.storedIn
	if s.storedIn = s.db.Placement().Origin(); before == 0 || before == s.storedIn {
		return
	}
	for id, e := range s.calls {
		if e.record.Outcome != call.Merged {
			s.put(e, e.record)
			s.amendLocked(e, func(v *version) { v.Stored = false })
			s.journal.add(id)
		}
	}
}

// adoptUnstoredLocked makes this node write the ended calls of nodes that are gone or late. Those of a node that is gone get another copy.
func (s *Service) adoptUnstoredLocked(now time.Time) {
	for id, e := range s.unstored {
		gone := s.cluster.Gone(e.node())
		if gone {
			s.records.Rescue(id)
		}
		if _, waits := s.journal.calls[id]; !waits && (gone || now.Sub(e.record.EndedAt) > adoptAfter) {
			s.journal.add(id)
		}
	}
}

// expire deletes what is older than its project keeps it: on the node with the SQLite file, or on the first node by name.
func (s *Service) expire() {
	for pause := time.Minute; wait.For(s.ctx, pause); pause = expireInterval {
		if !s.db.Maintains() {
			continue
		}
		s.each((*Service).expireRows)
	}
}

// expireRows deletes the old rows of one project.
func (s *Service) expireRows() {
	history, users := s.cfg.KeepHistory, s.cfg.KeepUsers
	if !s.isDefault() {
		keep := s.root.deps.Projects.Current().Of(s.project).Settings.Keep
		history, users = keep.History.Or(history), keep.Users.Or(users)
	}
	before := time.Now().Add(min(0, s.clock.Behind())) // another node's clock must not delete anything early
	r := store.Retention{LinksBefore: before}
	if history > 0 {
		r.CallsBefore = before.Add(-history)
	}
	if users > 0 {
		r.UsersBefore = before.Add(-users)
	}
	for {
		if done, err := s.db.do(s.ctx, &store.Request{Expire: &r}); err != nil || !done.More || !wait.For(s.ctx, flushPause) {
			return
		}
	}
}
