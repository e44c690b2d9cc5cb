package calls

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/internal/wal"
	"github.com/meridian-sfu/meridian/calls/push"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file gives each project a Service of its own, so that no map, queue or limit has the names of two projects. The default project's makes and ends
// the others, and its Run does their periodic work. So a project without people and calls has no goroutine, timer or stream.

var errNotDeleted = errors.New("the project is not being deleted")

// family has the services of the projects of a node.
type family struct {
	present atomic.Pointer[map[mesh.Project]*Service] // It is replaced under mu, and never changed.
	pending *wal.Log[version]                         // the calls whose end is not stored yet

	mu      sync.Mutex                       // It is taken before the lock of a service.
	ending  map[mesh.Project]<-chan struct{} // guarded by mu; each is closed when its service has ended
	kept    keptCalls                        // guarded by mu; those of the previous process that no service has taken yet
	stopped bool                             // guarded by mu
}

func newFamily(root *Service) *family {
	f := &family{ending: map[mesh.Project]<-chan struct{}{}, kept: root.readKeptCalls(), pending: root.openPending()}
	f.present.Store(&map[mesh.Project]*Service{mesh.DefaultProject: root})
	return f
}

// all returns the services of all projects. The caller must not change the map.
func (s *Service) all() map[mesh.Project]*Service { return *s.family.present.Load() }

func (s *Service) isDefault() bool { return s == s.root }

// Of returns the service of a project. It returns nil if this node does not know the project, or if that is being deleted. The caller must not be a
// function of Deps.
func (s *Service) Of(id mesh.Project) *Service {
	if of := s.all()[id]; of != nil {
		return of
	}
	if p := s.root.deps.Projects.Current().Get(id); p != nil && !p.State.Gone() { // Another watcher of the table may have been told first.
		s.root.followProjects()
	}
	return s.all()[id]
}

// followProjects makes, changes and ends services as the table of projects says. It is for the default project's service.
func (s *Service) followProjects() {
	f := s.family
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped {
		return
	}
	set, next := s.deps.Projects.Current(), map[mesh.Project]*Service{}
	for _, p := range set.All() {
		of := s.all()[p.ID]
		if p.State.Gone() && of != s || of == nil && (s.deps.Of == nil || f.ending[p.ID] != nil) {
			continue
		}
		if of == nil {
			of = s.newProject(p.ID)
			of.takeKeptCalls(&f.kept)
		}
		of.configure(p)
		next[p.ID] = of
	}
	for id, of := range s.all() {
		if next[id] == nil {
			ended := make(chan struct{})
			f.ending[id] = ended
			s.wg.Go(func() {
				of.retire()
				f.mu.Lock()
				delete(f.ending, id)
				f.mu.Unlock()
				close(ended)
				s.followProjects() // A project that was only missing from the table may be back.
			})
		}
	}
	f.present.Store(&next)
}

func (s *Service) newProject(id mesh.Project) *Service {
	deps := s.deps.Of(id)
	of := newService(s.ctx, s.cfg, deps, s.cluster, s.log.With("project", id.String()))
	of.project, of.root, of.family, of.metrics = id, s, s.family, s.metrics
	of.db, of.clock = projectDatabase{s.db.database, of}, s.clock
	// A project may have no API key, and anybody could derive a key for Web Push from an empty secret.
	secret, spare := deps.Push.Secret, rand.Text()
	deps.Push.Secret = func() string {
		if text := secret(); text != "" {
			return text
		}
		return spare
	}
	of.pusher = push.NewForProject(s.cfg.Push, deps.Push)
	of.service = s.service.Part(string(id))
	of.mu.Lock() // Other nodes may already be asking, and wait here until the service is complete.
	defer of.mu.Unlock()
	of.takeLeftovers()
	of.addMethods()
	return of
}

// configure takes the state and the settings of the service's project. The caller holds the lock of the family.
func (s *Service) configure(p *project.Project) {
	if !s.isDefault() && p.Settings.Push != s.credentials {
		s.credentials = p.Settings.Push
		if err := s.pusher.UseCredentials(s.credentials); err != nil {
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
	for _, e := range s.live {
		if e.node() == s.self {
			s.changeLocked(e, func(c *changing) { c.End(call.Failed, call.Suspended, s.clock.Now()) })
		}
	}
	for _, p := range s.people {
		s.closeInboxesLocked(p, ErrSuspended)
	}
}

// retire ends the service of a project that is being deleted.
func (s *Service) retire() {
	s.mu.Lock()
	hadCalls := len(s.live) > 0
	s.suspended = true
	s.putOutLocked()
	s.mu.Unlock()
	if hadCalls { // Their rooms end, and devices stop ringing.
		wait.For(s.root.ctx, copyTimeout)
	}
	s.halt()
}

// DeleteProject waits until the service of a project that is being deleted has ended, and deletes the project's rows. Every node has to do so, because
// each may have written until then. It may be repeated.
func (s *Service) DeleteProject(ctx context.Context, id mesh.Project) error {
	s = s.root
	if s.followProjects(); s.all()[id] != nil {
		return errNotDeleted
	}
	f := s.family
	f.mu.Lock()
	ended := f.ending[id]
	delete(f.kept.Projects, string(id))
	f.mu.Unlock()
	if ended != nil {
		select {
		case <-ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := s.dropPending(ctx, id); err != nil {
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

// stopFamily returns the services, after which no other is made or ended.
func (s *Service) stopFamily() []*Service {
	s.family.mu.Lock()
	defer s.family.mu.Unlock()
	s.family.stopped = true
	return slices.Collect(maps.Values(s.all()))
}

// projectDatabase is the database as the service of one project uses it: each request is for that project, whatever it says. The default project's
// service also works for the whole node, so its requests pass as they are.
type projectDatabase struct {
	*database
	of *Service
}

func (d projectDatabase) do(ctx context.Context, r *store.Request) (*store.Response, error) {
	return d.send(ctx, r, d.database.do)
}

func (d projectDatabase) try(ctx context.Context, r *store.Request) (*store.Response, error) {
	return d.send(ctx, r, d.database.try)
}

func (d projectDatabase) route(ctx context.Context, r *store.Request) (*store.Response, error) {
	return d.send(ctx, r, d.router.Do)
}

// send counts a request as work of the service, so that none writes after the project's rows were deleted.
func (d projectDatabase) send(ctx context.Context, r *store.Request, by func(context.Context, *store.Request) (*store.Response, error)) (*store.Response, error) {
	s := d.of
	if s.isDefault() {
		return by(ctx, r)
	}
	s.mu.Lock()
	if err := s.ctx.Err(); err != nil {
		s.mu.Unlock()
		return nil, err
	}
	s.wg.Add(1)
	s.mu.Unlock()
	defer s.wg.Done()
	own := *r
	own.Project = s.project
	return by(ctx, &own)
}
