package journal

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	collectInterval = 10 * time.Second
	firstCollect    = 500 * time.Millisecond // so that a leg is found although its node fails early
	stopWithin      = time.Second
)

// Journal holds the timelines of a node until they are written. It is safe for concurrent use.
type Journal struct {
	cfg    Config
	deps   Deps
	log    *slog.Logger
	queues []*queue
	opened chan struct{} // signals a new leg

	// mu also guards the queues, so that an erasure finds a block either in its log or in them.
	mu      sync.Mutex
	open    map[*leg]struct{} // guarded by mu
	fresh   []*leg            // guarded by mu; opened within firstCollect
	stopped bool              // guarded by mu
}

// leg is what the journal knows of a leg, from Open until its last block has left the queues.
type leg struct {
	log     *session.Log
	who     session.Who
	project mesh.Project

	// These fields are guarded by Journal.mu.
	pin    mesh.Pin
	erased bool
	from   time.Time // of the block that was collected last
	length int       // that it had then
}

// New creates a journal. It does not touch the database.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) *Journal {
	j := &Journal{cfg: cfg, deps: deps, log: log, opened: make(chan struct{}, 1), open: map[*leg]struct{}{}}
	m := newMetrics(reg)
	if cfg.Store {
		j.queues = append(j.queues, newQueue(j, database(deps), m))
	}
	if deps.Collector != nil {
		j.queues = append(j.queues, newQueue(j, collector(deps), m))
	}
	return j
}

// Run writes timelines until ctx ends. Then it ends the open legs, writes what it can within a second, and returns nil.
func (j *Journal) Run(ctx context.Context) error {
	writing, stopWriting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWriting()
	filling, stopFilling := context.WithCancel(writing)
	var wg sync.WaitGroup
	for _, q := range j.queues {
		wg.Go(func() { q.run(filling, writing) })
	}
	wg.Go(func() { j.expire(ctx) })
	j.collectRegularly(ctx)

	j.mu.Lock()
	j.stopped = true
	j.mu.Unlock()
	for _, l := range j.openLegs() {
		l.log.End(time.Now(), session.NodeStopped)
	}
	stopFilling()
	defer time.AfterFunc(stopWithin, stopWriting).Stop()
	wg.Wait()
	return nil
}

// Open begins the timeline of a leg, which the caller has to end. It returns nil if timelines go nowhere, or its project is gone.
func (j *Journal) Open(began session.Leg) *session.Log {
	if len(j.queues) == 0 {
		return nil
	}
	l := &leg{log: session.NewLog(began), who: began.Who, project: began.Room.Project(), pin: began.Pin}
	l.narrow(j.deps.Pin(began.Room))
	l.log.Ended = func() { j.collect(l) }
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.stopped || j.deps.Projects.Current().Of(l.project).State.Gone() {
		return nil
	}
	j.open[l], j.fresh = struct{}{}, append(j.fresh, l)
	wait.Wake(j.opened)
	return l.log
}

// Erase drops the legs of a project's user or identity, also those that go on. After it has returned nil, nothing more of them is written. It waits for
// a write to the database that has some of them, and returns an error only if ctx ends meanwhile.
func (j *Journal) Erase(ctx context.Context, project mesh.Project, person string) error {
	if !j.drop(ctx, func(l *leg) bool { return l.project == project && l.isOf(person) }) {
		return errors.New("a write of the person's timelines is still under way: erase again")
	}
	return nil
}

// Delete deletes the timelines of a project that is gone: those that this node has yet to write, and then those in the database.
func (j *Journal) Delete(ctx context.Context, project mesh.Project) error {
	if !j.drop(ctx, func(l *leg) bool { return l.project == project }) {
		return ctx.Err()
	}
	return j.untilDone(ctx, &session.Request{Project: project, Delete: true}, func() bool { return true })
}

// drop drops the legs that match. It reports false if ctx has ended before a write that has some of them.
func (j *Journal) drop(ctx context.Context, matches func(*leg) bool) bool {
	var writes []<-chan struct{}
	j.mu.Lock()
	for l := range j.open {
		l.erased = l.erased || matches(l)
	}
	for _, q := range j.queues {
		if done := q.eraseLocked(matches); done != nil {
			writes = append(writes, done)
		}
	}
	j.mu.Unlock()
	for _, done := range writes {
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Problem says why timelines were lost in the last ten minutes. It is empty if none were.
func (j *Journal) Problem(now time.Time) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var problems []string
	for _, q := range j.queues {
		if now.Sub(q.lostAt) < warnFor {
			problems = append(problems, "timelines of sessions are lost on their way to the "+q.name+": "+q.lostBy.Error())
		}
	}
	return strings.Join(problems, "; ")
}

// collectRegularly collects new legs soon, and all of them at intervals. It has no timer while no leg is open.
func (j *Journal) collectRegularly(ctx context.Context) {
	var first, regular <-chan time.Time
	for {
		var legs []*leg
		select {
		case <-j.opened:
			if first == nil {
				first = time.After(firstCollect)
			}
			if regular == nil {
				regular = time.After(collectInterval)
			}
		case <-first:
			j.mu.Lock()
			legs, j.fresh, first = j.fresh, nil, nil
			j.mu.Unlock()
		case <-regular:
			if legs, regular = j.openLegs(), nil; len(legs) > 0 {
				regular = time.After(collectInterval)
			}
		case <-ctx.Done():
			return
		}
		for _, l := range legs {
			j.collect(l)
		}
	}
}

func (j *Journal) openLegs() []*leg {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Collect(maps.Keys(j.open))
}

// collect moves what is new in a log to the queues.
func (j *Journal) collect(l *leg) {
	pin := j.deps.Pin(l.who.Room)
	j.mu.Lock()
	defer j.mu.Unlock()
	l.narrow(pin)
	p, changed := l.log.Pending()
	if l.log.Stored(p) {
		delete(j.open, l)
	}
	if !changed || l.erased {
		return
	}
	for _, b := range p.Blocks {
		if !b.From.Equal(l.from) {
			l.from, l.length = b.From, 0
		}
		for _, q := range j.queues {
			q.addLocked(item{of: l, leg: p.Leg, block: b, sent: l.length})
		}
		l.length = len(b.Data)
	}
}

// narrow takes the present pin of the leg's room, unless that allows more: the room may have ended, or be another of the same name.
func (l *leg) narrow(pin mesh.Pin) {
	if pin.Within(l.pin) {
		l.pin = pin
	}
}

// isOf matches the legs that the database finds for a person.
func (l *leg) isOf(person string) bool {
	w := &l.who
	return w.User == person || string(w.Identity) == person ||
		w.Call != "" && w.User == "" && strings.HasPrefix(string(w.Identity), mesh.DevicePrefix(person))
}
