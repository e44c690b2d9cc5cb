package calls

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/db/writebehind"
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

// journal has what this node has yet to write.
type journal struct {
	writer    *writebehind.Writer
	calls     *writebehind.Queue[string, struct{}]     // guarded by mu; IDs on the board, which bounds them
	qualities *writebehind.Queue[rowKey, call.Quality] // guarded by mu
	visits    *writebehind.Queue[rowKey, store.Visit]  // guarded by mu
}

// rowKey identifies a user's quality in a call, or visit on a device.
type rowKey struct{ user, of string }

// journalBatch is one transaction.
type journalBatch struct {
	calls     []writebehind.Row[string, struct{}]
	records   []*call.Record // parallel to calls
	qualities []writebehind.Row[rowKey, call.Quality]
	visits    []writebehind.Row[rowKey, store.Visit]
}

func (j *journal) initQueues() {
	j.writer = writebehind.NewWriter()
	j.calls = writebehind.NewQueue[string](writebehind.Config[struct{}]{BatchWeight: rowsPerFlush})
	j.qualities = writebehind.NewQueue[rowKey](writebehind.Config[call.Quality]{Limit: maxWaiting, BatchRows: rowsPerFlush})
	j.visits = writebehind.NewQueue[rowKey](writebehind.Config[store.Visit]{Limit: maxWaiting, BatchRows: rowsPerFlush / 10}) // Each takes two statements.
}

func (j *journal) add(id string) {
	j.calls.Put(id, struct{}{})
	j.writer.Wake()
}

// rate adds a device's report or what nodes have measured. If the other of the two waits as well, they are written as one.
func (j *journal) rate(q call.Quality) {
	key := rowKey{q.User, q.Call}
	if waiting, _ := j.qualities.Get(key); q.Reported {
		q = withTimes(q, waiting)
	} else if waiting.Reported {
		q = withTimes(waiting, q)
	}
	j.qualities.Put(key, q)
	j.writer.Wake()
}

func (j *journal) visit(v store.Visit) {
	j.visits.Put(rowKey{v.User, v.Device}, v)
	j.writer.Wake()
}

// erase drops the qualities and visits of a user.
func (j *journal) erase(user string) {
	matches := func(key rowKey) bool { return key.user == user }
	j.qualities.DeleteFunc(matches)
	j.visits.DeleteFunc(matches)
}

// writeJournal writes until the service stops.
func (s *Service) writeJournal() {
	s.db.probe(s.ctx)
	s.journal.writer.Run(s.ctx, writebehind.Schedule{
		Linger:   func() time.Duration { return s.stretch(flushPause, probePause) },
		Away:     func() bool { return s.db.status().Problem != "" },
		Interval: probePause,
		Probe:    func() { s.db.probe(s.ctx) },
	}, func() (bool, error) { return s.writeBatch(s.ctx, false) })
}

// flushSoonLocked writes the journal of a project other than the default one, which has no goroutine while it has nothing to write.
func (s *Service) flushSoonLocked() {
	if s.isDefault() || s.flushing || s.journal.calls.Size()+s.journal.qualities.Size()+s.journal.visits.Size() == 0 {
		return
	}
	s.flushing = true
	s.spawnLocked(func() {
		s.flush(s.ctx, false)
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

// flush writes what waits, until that fails. all includes calls that have just started. A write in progress is awaited beyond ctx.
func (s *Service) flush(ctx context.Context, all bool) {
	_ = s.journal.writer.Flush(context.WithoutCancel(ctx), func() (bool, error) { return s.writeBatch(ctx, all) }) // database.note logs the error.
}

// writeBatch sorts its rows, so that the transactions of two nodes do not deadlock.
func (s *Service) writeBatch(ctx context.Context, all bool) (more bool, _ error) {
	batch, more := s.takeBatch(all)
	if len(batch.calls)+len(batch.qualities)+len(batch.visits) == 0 {
		return false, nil
	}
	rows := store.Journal{Qualities: writebehind.Values(batch.qualities), Visits: writebehind.Values(batch.visits)}
	for _, r := range batch.records {
		rows.Calls = append(rows.Calls, s.withoutErased(r))
	}
	slices.SortFunc(rows.Calls, func(a, b *call.Record) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(rows.Qualities, func(a, b call.Quality) int {
		return cmp.Or(strings.Compare(a.Call, b.Call), strings.Compare(a.User, b.User))
	})
	slices.SortFunc(rows.Visits, func(a, b store.Visit) int { return strings.Compare(a.User, b.User) })
	if _, err := s.db.do(ctx, &store.Request{Journal: &rows}); err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.reviewStoredLocked()
	for n, r := range batch.records {
		if e := s.calls[r.ID]; e != nil && e.record == r { // A version from another node does not pass through the queue.
			s.journal.calls.Ack(batch.calls[n])
			if r.State == call.Ended {
				s.noteStoredLocked(r.ID)
				s.gatherLocked(s.records.Holders(r.ID), func(n *notice) { n.Stored = append(n.Stored, r.ID) })
			}
		}
	}
	s.journal.qualities.Ack(batch.qualities...)
	s.journal.visits.Ack(batch.visits...)
	return more, nil
}

func (s *Service) takeBatch(all bool) (batch journalBatch, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	young := s.clock.Now().Add(-liveAfter)
	var moreCalls, moreQualities, moreVisits bool
	batch.calls, moreCalls = s.journal.calls.Take(func(id string, _ struct{}) int {
		switch e := s.calls[id]; {
		case e == nil || !e.storedAt.IsZero():
			s.journal.calls.Delete(id)
		case s.awaitsWebhookLocked(e) && (!all || s.isolated()):
		case all || e.record.State == call.Ended || e.record.StartedAt.Before(young):
			batch.records = append(batch.records, e.record)
			return len(e.record.Invitations)
		}
		return writebehind.Skip
	})
	batch.qualities, moreQualities = s.journal.qualities.Take(nil)
	batch.visits, moreVisits = s.journal.visits.Take(nil)
	return batch, moreCalls || moreQualities || moreVisits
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
		if _, waits := s.journal.calls.Get(id); !waits && (gone || now.Sub(e.record.EndedAt) > adoptAfter) {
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
