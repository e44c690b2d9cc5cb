package calls

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/writebehind"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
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
	*tenant
	board    *board
	peers    *messenger
	policy   *policy
	replicas *replicator
	webhooks *webhookOutbox

	writer    *writebehind.Writer
	calls     *writebehind.Queue[string, struct{}]     // guarded by mu; IDs on the board, which bounds them
	qualities *writebehind.Queue[rowKey, call.Quality] // guarded by mu
	visits    *writebehind.Queue[rowKey, store.Visit]  // guarded by mu
	flushing  bool                                     // guarded by mu; the goroutine of flushSoonLocked runs
	storedIn  int64                                    // guarded by mu; origin of the database that has the stored calls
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
func (j *journal) writeJournal() {
	j.db.probe(j.ctx)
	j.writer.Run(j.ctx, writebehind.Schedule{
		Linger:   func() time.Duration { return j.stretch(flushPause, probePause) },
		Away:     func() bool { return j.db.status().Problem != "" },
		Interval: probePause,
		Probe:    func() { j.db.probe(j.ctx) },
	}, func() (bool, error) { return j.writeBatch(j.ctx, false) })
}

// flushSoonLocked writes the journal of a project other than the default one, which has no goroutine while it has nothing to write.
func (j *journal) flushSoonLocked() {
	if j.isDefault() || j.flushing || j.calls.Size()+j.qualities.Size()+j.visits.Size() == 0 {
		return
	}
	j.flushing = true
	j.spawnLocked(func() {
		j.flush(j.ctx, false)
		pause := j.stretch(flushPause, probePause)
		if j.db.status().Problem != "" { // A database that is too slow for rings may still take the journal.
			pause = probePause
		}
		wait.For(j.ctx, pause)
		j.mu.Lock()
		defer j.mu.Unlock()
		j.flushing = false
	})
}

// flush writes what waits, until that fails. all includes calls that have just started. A write in progress is awaited beyond ctx.
func (j *journal) flush(ctx context.Context, all bool) {
	_ = j.writer.Flush(context.WithoutCancel(ctx), func() (bool, error) { return j.writeBatch(ctx, all) }) // database.note logs the error.
}

// writeBatch sorts its rows, so that the transactions of two nodes do not deadlock.
func (j *journal) writeBatch(ctx context.Context, all bool) (more bool, _ error) {
	batch, more := j.takeBatch(all)
	if len(batch.calls)+len(batch.qualities)+len(batch.visits) == 0 {
		return false, nil
	}
	rows := store.Journal{Qualities: writebehind.Values(batch.qualities), Visits: writebehind.Values(batch.visits)}
	for _, r := range batch.records {
		rows.Calls = append(rows.Calls, j.policy.withoutErased(r))
	}
	slices.SortFunc(rows.Calls, func(a, b *call.Record) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(rows.Qualities, func(a, b call.Quality) int {
		return cmp.Or(strings.Compare(a.Call, b.Call), strings.Compare(a.User, b.User))
	})
	slices.SortFunc(rows.Visits, func(a, b store.Visit) int { return strings.Compare(a.User, b.User) })
	if _, err := j.db.do(ctx, &store.Request{Journal: &rows}); err != nil {
		return false, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	defer j.reviewStoredLocked()
	for n, r := range batch.records {
		if e := j.board.calls[r.ID]; e != nil && e.record == r { // A version from another node does not pass through the queue.
			j.calls.Ack(batch.calls[n])
			if r.State == call.Ended {
				j.replicas.noteStoredLocked(r.ID)
				j.peers.gatherLocked(j.replicas.records.Holders(r.ID), func(n *notice) { n.Stored = append(n.Stored, r.ID) })
			}
		}
	}
	j.qualities.Ack(batch.qualities...)
	j.visits.Ack(batch.visits...)
	return more, nil
}

func (j *journal) takeBatch(all bool) (batch journalBatch, more bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	young := j.clock.Now().Add(-liveAfter)
	var moreCalls, moreQualities, moreVisits bool
	batch.calls, moreCalls = j.calls.Take(func(id string, _ struct{}) int {
		switch e := j.board.calls[id]; {
		case e == nil || !e.storedAt.IsZero():
			j.calls.Delete(id)
		case j.webhooks.awaitsWebhookLocked(e) && (!all || j.isolated()):
		case all || e.record.State == call.Ended || e.record.StartedAt.Before(young):
			batch.records = append(batch.records, e.record)
			return len(e.record.Invitations)
		}
		return writebehind.Skip
	})
	batch.qualities, moreQualities = j.qualities.Take(nil)
	batch.visits, moreVisits = j.visits.Take(nil)
	return batch, moreCalls || moreQualities || moreVisits
}

// reviewStoredLocked writes the calls in memory again if the database that has taken them turns out not to be the mesh's.
func (j *journal) reviewStoredLocked() {
	before := j.storedIn
	if j.storedIn = j.db.Placement().Origin(); before == 0 || before == j.storedIn {
		return
	}
	for id, e := range j.board.calls {
		if e.record.Outcome != call.Merged {
			j.board.put(e, e.record)
			j.replicas.amendLocked(e, func(v *version) { v.Stored = false })
			j.add(id)
		}
	}
}

// adoptUnstoredLocked makes this node write the ended calls of nodes that are gone or late. Those of a node that is gone get another copy.
func (j *journal) adoptUnstoredLocked(now time.Time) {
	for id, e := range j.board.unstored {
		gone := j.cluster.Gone(e.node())
		if gone {
			j.replicas.records.Rescue(id)
		}
		if _, waits := j.calls.Get(id); !waits && (gone || now.Sub(e.record.EndedAt) > adoptAfter) {
			j.add(id)
		}
	}
}

// expire deletes what is older than its project keeps it: on the node with the SQLite file, or on the first node by name.
func (ps *projectSet) expire() {
	for pause := time.Minute; wait.For(ps.root.ctx, pause); pause = expireInterval {
		if !ps.root.db.Maintains() {
			continue
		}
		ps.each(func(of *Service) { of.journal.expireRows() })
	}
}

// expireRows deletes the old rows of one project.
func (j *journal) expireRows() {
	history, users := j.cfg.KeepHistory, j.cfg.KeepUsers
	if !j.isDefault() {
		keep := j.table.Current().Of(j.project).Settings.Keep
		history, users = keep.History.Or(history), keep.Users.Or(users)
	}
	before := time.Now().Add(min(0, j.clock.Behind())) // another node's clock must not delete anything early
	r := store.Retention{LinksBefore: before}
	if history > 0 {
		r.CallsBefore = before.Add(-history)
	}
	if users > 0 {
		r.UsersBefore = before.Add(-users)
	}
	for {
		if done, err := j.db.do(j.ctx, &store.Request{Expire: &r}); err != nil || !done.More || !wait.For(j.ctx, flushPause) {
			return
		}
	}
}
