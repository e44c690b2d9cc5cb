package calls

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file gives each project a Service of its own, so that no map, queue or limit has the names of two projects. A projectSet makes and ends
// them, and Run does their periodic work. So a project without people and calls has no goroutine, timer or stream.

var errNotDeleted = errors.New("the project is not being deleted")

// projectSet has the services of a node's projects, and does the work that spans them.
type projectSet struct {
	*shared
	deps     Deps // of the default project
	log      *slog.Logger
	table    *project.Table // may be nil
	database *database
	wal      *wal.Log[version]
	service  *cluster.Service
	revoked  atomic.Uint64 // counts the changes of deps.Revocations

	root    *Service                                  // of the default project
	present atomic.Pointer[map[mesh.Project]*Service] // copy on write, under mu
	moved   chan struct{}                             // signals that nodes have come or gone

	mu      sync.Mutex                       // taken before the lock of a service
	ending  map[mesh.Project]<-chan struct{} // guarded by mu; each is closed when its service has ended
	kept    keptCalls                        // guarded by mu; those of the previous process that no service has taken yet
	stopped bool                             // guarded by mu
}

// newProjectSet returns a set with the service of the default project, whose pushes go by pusher.
func newProjectSet(sh *shared, deps Deps, pusher *push.Pusher, log *slog.Logger) *projectSet {
	ps := &projectSet{
		shared: sh, deps: deps, log: log, table: deps.Projects,
		database: newDatabase(sh, &deps, newDenyList(sh, deps.Database, log), log),
		wal:      openWAL(deps.Dir, log),
		service:  sh.cluster.Service("calls", serviceLimits),
		moved:    make(chan struct{}, 1),
		ending:   map[mesh.Project]<-chan struct{}{},
		kept:     readKeptCalls(deps.Dir, log),
	}
	ps.database.deny.erase = ps.eraseAgain
	sc := newScope(context.Background(), sh, mesh.DefaultProject, &deps, log)
	ps.root = newService(ps, sc, deps, ps.service, pusher)
	ps.present.Store(&map[mesh.Project]*Service{mesh.DefaultProject: ps.root})
	return ps
}

// all returns the services of all projects. The caller must not change the map.
func (ps *projectSet) all() map[mesh.Project]*Service { return *ps.present.Load() }

// Of returns the service of a project. It returns nil if this node does not know the project, or if that is being deleted. The caller must not be a
// function of Deps.
func (s *Service) Of(id mesh.Project) *Service {
	if of := s.projects.all()[id]; of != nil {
		return of
	}
	// Another watcher of the table may have been told first.
	if p := s.projects.table.Current().Get(id); p != nil && !p.State.Gone() {
		s.projects.followProjects()
	}
	return s.projects.all()[id]
}

// followProjects makes, changes and ends services as the table of projects says.
func (ps *projectSet) followProjects() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.stopped {
		return
	}
	set, next := ps.table.Current(), map[mesh.Project]*Service{}
	for _, p := range set.All() {
		of := ps.all()[p.ID]
		if p.State.Gone() && of != ps.root || of == nil && (ps.deps.Of == nil || ps.ending[p.ID] != nil) {
			continue
		}
		if of == nil {
			of = ps.newProject(p.ID)
			of.recovery.takeKeptCalls(&ps.kept)
		}
		of.configure(p)
		next[p.ID] = of
	}
	for id, of := range ps.all() {
		if next[id] == nil {
			ended := make(chan struct{})
			ps.ending[id] = ended
			ps.root.wg.Go(func() {
				of.retire()
				ps.mu.Lock()
				delete(ps.ending, id)
				ps.mu.Unlock()
				close(ended)
				ps.followProjects() // A project that was only missing from the table may be back.
			})
		}
	}
	ps.present.Store(&next)
}

func (ps *projectSet) newProject(id mesh.Project) *Service {
	deps := ps.deps.Of(id)
	// A project may have no API key, and anybody could derive a key for Web Push from an empty secret.
	secret, spare := deps.Push.Secret, rand.Text()
	deps.Push.Secret = func() string {
		if text := secret(); text != "" {
			return text
		}
		return spare
	}
	sc := newScope(ps.root.ctx, ps.shared, id, &deps, ps.log.With("project", id.String()))
	return newService(ps, sc, deps, ps.service.Part(string(id)), push.NewForProject(ps.cfg.Push, deps.Push))
}

// configure takes the state and the settings of the service's project. The caller holds projectSet.mu.
func (s *Service) configure(p *project.Project) {
	if !s.isDefault() && p.Settings.Push != s.push.credentials {
		s.push.credentials = p.Settings.Push
		if err := s.push.pusher.UseCredentials(s.push.credentials); err != nil {
			s.log.Warn("credentials for push not usable", "err", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspended = p.State != project.Active
}

// putOutLocked ends the calls that this node decides, and closes the inboxes. It runs at each tick of a suspended project, because nodes learn of that
// at different moments.
func (s *Service) putOutLocked() {
	for _, e := range s.board.live {
		if e.node() == s.self {
			s.decider.changeLocked(e, func(c *changing) { c.End(call.Failed, call.Suspended, s.clock.Now()) })
		}
	}
	for _, p := range s.users.people {
		s.users.closeInboxesLocked(p, ErrSuspended)
	}
}

// retire ends the service of a project that is being deleted.
func (s *Service) retire() {
	s.mu.Lock()
	hadCalls := len(s.board.live) > 0
	s.suspended = true
	s.putOutLocked()
	s.mu.Unlock()
	if hadCalls { // Their rooms end, and devices stop ringing.
		wait.For(s.projects.root.ctx, copyTimeout)
	}
	s.halt()
}

// DeleteProject waits until the service of a project that is being deleted has ended, and deletes the project's rows. Every node has to do so, because
// each may have written until then. It may be repeated.
func (s *Service) DeleteProject(ctx context.Context, id mesh.Project) error {
	s = s.projects.root
	if s.projects.followProjects(); s.projects.all()[id] != nil {
		return errNotDeleted
	}
	ps := s.projects
	ps.mu.Lock()
	ended := ps.ending[id]
	delete(ps.kept.Projects, string(id))
	ps.mu.Unlock()
	if ended != nil {
		select {
		case <-ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := s.projects.dropFromWAL(ctx, id); err != nil {
		return err
	}
	// A node that has not heard of the database has written nothing to it.
	for !s.db.Unplaced() {
		if done, err := s.db.do(ctx, &store.Request{Project: id, DeleteProject: true}); err != nil || !done.More {
			return err
		}
		if !wait.For(ctx, flushPause) {
			return ctx.Err()
		}
	}
	return nil
}

// freeze returns the services, after which no other is made or ended.
func (ps *projectSet) freeze() []*Service {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.stopped = true
	return slices.Collect(maps.Values(ps.all()))
}

// each calls f with the service of each project.
func (ps *projectSet) each(f func(*Service)) {
	for _, of := range ps.all() {
		f(of)
	}
}

func (ps *projectSet) shutDown(ctx context.Context) {
	all := ps.freeze()
	var leaving []func()
	for _, of := range all {
		leaving = append(leaving, func() { of.leave(ctx) })
	}
	together(leaving...)
	for _, of := range all {
		of.halt()
	}
	ps.keepForRestart()
}

// noteChange makes Run deal with a node that has come or gone.
func (ps *projectSet) noteChange(c cluster.Change) {
	ps.each(func(of *Service) { of.messenger.noteChange(c) })
	select {
	case ps.moved <- struct{}{}:
	default:
	}
}
