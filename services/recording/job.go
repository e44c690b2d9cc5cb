package recording

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

const (
	flushInterval  = 500 * time.Millisecond
	lookPause      = 50 * time.Millisecond // at least between two looks at a room that keeps changing
	reportInterval = 10 * time.Second      // of a recording's state to the other nodes, if it does not change
	checkTimeout   = 3 * time.Second       // a storage that takes longer is taken to be away: the spool waits for it
	overlap        = 3 * time.Second       // for which a leg goes on after its successor was named
	subjectGrace   = 2 * time.Second       // after the recorded participant or sources have gone
	rosterGrace    = 10 * time.Second      // the same if a leg has not seen them yet
)

// job is this node's work for a recording. It ends when the recording does, or when another node goes on with it.
type job struct {
	s        *Service
	share    *share
	id       string
	log      *slog.Logger
	webhooks []Webhook
	changed  chan struct{} // has an element when the recording may have changed
	named    chan struct{} // closed when the first attempt to settle the paths is over
	done     chan struct{} // closed after run has returned
	wg       sync.WaitGroup

	saving sync.Mutex   // orders updates with their files and announcements
	held   []*Recording // guarded by saving; announcements that wait for the first commit, or nil
	last   *Recording   // guarded by s.mu; the latest state that is this job's

	counted time.Time // guarded by s.mu; the tally has the job's time up to this

	earlier earlierLegs

	leg      *leg // nil until it has begun; owned by run, as are the fields below
	composer *composer
	follower *follower
}

func (s *Service) startJobLocked(ctx context.Context, r *Recording) {
	j := &job{
		s: s, share: s.shareLocked(r.project()), id: r.ID, log: s.log.With("recording", r.ID, "room", r.Request.Room), webhooks: r.Request.Webhooks,
		changed: make(chan struct{}, 1), named: make(chan struct{}), done: make(chan struct{}), last: r, counted: now(),
	}
	j.held, j.earlier.turn = r.unannouncedStart(), wait.NewMutex()
	ctx, cancel := context.WithCancel(ctx)
	s.jobs[r.ID], j.share.jobs[j] = j, cancel
	s.wg.Go(func() {
		defer close(j.done)
		defer cancel()
		j.run(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(j.share.jobs, j)
	})
}

func (j *job) wake() { wait.Wake(j.changed) }

// state returns the recording, and whether it is still this job's.
func (j *job) state() (r *Recording, own bool) {
	j.s.mu.Lock()
	defer j.s.mu.Unlock()
	return j.last, j.s.jobs[j.id] == j
}

// update changes the recording and tells the other nodes. It returns nil if the recording is no longer this job's.
func (j *job) update(change func(*Recording)) *Recording {
	s := j.s
	j.saving.Lock()
	defer j.saving.Unlock()
	s.mu.Lock()
	if s.jobs[j.id] != j {
		s.mu.Unlock()
		return nil
	}
	old, r := j.last, *j.last
	change(&r)
	r.Version, r.UpdatedAt = r.Version+1, now()
	if !r.Records() {
		j.countUntilLocked(r.StoppedAt)
	}
	if r.Ended() {
		awaited := r.Awaited
		r = r.withoutSecrets()
		if r.Awaited = awaited; !r.Request.Kind.rule() {
			r.Request.Webhooks = j.webhooks // until the end is announced
		}
		delete(s.jobs, j.id)
		s.ended[j.id] = &r
		if r.Announcing = !r.Request.Kind.rule(); r.Announcing {
			s.announced[j.id] = time.Now()
		}
	}
	j.last = &r
	s.records.Put(&r)
	s.mu.Unlock()
	news := r.State != old.State || r.Details != old.Details || r.Warning != old.Warning || r.Request.Job.Layout != old.Request.Job.Layout ||
		!slices.Equal(r.Request.Job.Outputs, old.Request.Job.Outputs) || r.failedOutputs() > old.failedOutputs()
	if news || len(r.Users) != len(old.Users) {
		j.save()
	}
	if news && !r.Request.Kind.rule() {
		j.announce(&r)
	}
	return &r
}

func (j *job) save() {
	if err := j.s.store(j.id); err != nil {
		j.log.Warn("recording not saved in the node's list: only its copies on other nodes outlast a restart", "err", err)
	}
}

// stop makes the recording end at a time, and fail if err is not nil.
func (j *job) stop(at time.Time, err error) *Recording {
	return j.update(func(r *Recording) { r.stop(at, err) })
}

func (r *Recording) stop(at time.Time, err error) {
	if err != nil {
		r.Error = cmp.Or(r.Error, err.Error())
	}
	if r.Records() {
		r.State, r.StoppedAt, r.Details = Ending, at, ""
	}
	if r.StoppedAt.Before(r.StartedAt) {
		r.StoppedAt = r.StartedAt
	}
}

func (j *job) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		j.wg.Wait()
		if r, own := j.state(); !own && !r.Request.Kind.rule() { // otherwise the next start goes on from it
			_ = os.RemoveAll(j.s.workDir(j.id))
		}
	}()
	defer cancel()
	j.announceStart(ctx)
	j.save()
	r, _ := j.state()
	var err error
	if r.Records() {
		err = j.prepare(ctx, r)
	}
	close(j.named)
	if err == nil {
		err = j.record(ctx)
	}
	if err != nil && ctx.Err() == nil {
		j.stop(now(), err)
	}
	j.finish(ctx)
}

// prepare refuses a recording that could not be stored, before anybody is told that it runs, and settles its paths.
func (j *job) prepare(ctx context.Context, r *Recording) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if r.Leg > 1 {
		if id, _, err := j.s.deps.Rooms.Find(ctx, r.Request.Room); errors.Is(err, ErrNotFound) || r.outlivedBy(id) {
			if !r.Handover && !r.StartedAt.IsZero() {
				j.update(func(r *Recording) {
					r.Warning = "the end may be missing: the recording node failed, and the call ended"
				})
			}
			j.stop(cmp.Or(r.SeenAt, now()), nil)
		}
		return nil
	}
	refusal := func(err error) error {
		if ctx.Err() != nil || errors.Is(err, storage.ErrUnavailable) {
			return nil //nolint:nilerr // a storage that is away for now gets the files later
		}
		return err
	}
	var wg sync.WaitGroup // at once, so that a storage that hangs leaves the others their time
	errs := make([]error, len(r.Request.Job.Outputs)+1)
	wg.Go(func() {
		err := j.share.store.Check(ctx)
		if !errors.Is(ctx.Err(), context.Canceled) {
			j.s.problem.note(err)
		}
		if err == nil {
			err = j.claimPaths(ctx)
		}
		errs[0] = refusal(err)
	})
	for i, o := range r.Request.Job.Outputs {
		if o.Store == nil {
			continue
		}
		wg.Go(func() {
			store, err := storage.OpenGuarded(*o.Store, j.s.policy(r.project()))
			if err == nil {
				if err = store.Check(ctx); err == nil && !r.Request.Kind.rule() {
					j.checkBucket(ctx, r, i, store)
				}
			}
			errs[i+1] = refusal(err)
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// record takes part in the room until the recording is stopped or superseded.
func (j *job) record(ctx context.Context) error {
	w := watch{job: j, since: time.Now(), started: map[string]bool{}}
	for ctx.Err() == nil {
		r, own := j.state()
		if !own || !r.Records() {
			break
		}
		rec, err := j.s.deps.Rooms.Join(ctx, r.Request.Room, r.identity(), r.Policy)
		if err != nil {
			return err
		}
		dropped, err := w.follow(ctx, rec)
		if j.leg != nil {
			err = cmp.Or(err, j.leg.closeFiles()) // before the participants are told that it has stopped
		}
		rec.Leave()
		if err != nil || !dropped {
			return err
		}
		wait.For(ctx, flushInterval)
	}
	return nil
}

// identity is the recorder's in the room. Legs differ in it, because they may overlap.
// That of a transient recording has the prefix of links, so the room is told of a broadcast and no more.
func (r *Recording) identity() mesh.Identity {
	name := r.ID
	if r.Transient() {
		name = mesh.BroadcastPrefix + name
	}
	if r.Leg > 1 {
		name += "-" + r.legName()
	}
	return mesh.Identity(name)
}
