package calls

import (
	"context"
	"log/slog"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// scope is what the parts of one project's service have in common: their lock and their lifetime.
type scope struct {
	*shared
	project       mesh.Project
	log           *slog.Logger
	sendsWebhooks func() bool

	ctx  context.Context //nolint:containedctx // of background work; ends with Run
	stop func()
	wg   sync.WaitGroup

	// mu guards the state of all parts, so that a change of a call reaches inboxes, pushes and history in one step.
	mu        sync.Mutex
	suspended bool                // guarded by mu
	checks    map[string]struct{} // guarded by mu; the calls of checkLocked
}

func newScope(ctx context.Context, sh *shared, id mesh.Project, deps *Deps, log *slog.Logger) *scope {
	sc := &scope{shared: sh, project: id, log: log, sendsWebhooks: deps.sendsWebhooks, checks: map[string]struct{}{}}
	sc.ctx, sc.stop = context.WithCancel(ctx)
	return sc
}

func (sc *scope) isDefault() bool { return sc.project == mesh.DefaultProject }

// spawnLocked runs f in the background, unless the service has stopped.
func (sc *scope) spawnLocked(f func()) {
	if sc.ctx.Err() == nil {
		sc.wg.Go(f)
	}
}

// checkLocked runs f in the background, unless that is being done for this call or for too many. Its caller tries again later.
func (sc *scope) checkLocked(id string, f func(context.Context)) {
	if _, running := sc.checks[id]; running || len(sc.checks) >= maxChecks {
		return
	}
	sc.checks[id] = struct{}{}
	sc.spawnLocked(func() {
		f(sc.ctx)
		sc.mu.Lock()
		defer sc.mu.Unlock()
		delete(sc.checks, id)
	})
}

func (sc *scope) keyOf(id string) denylist.Key { return denylist.KeyOf(sc.project, id) }

// projectDatabase is the database as the service of one project uses it: each request is for that project, whatever it says. The default project's
// service also works for the whole node, so its requests pass as they are.
type projectDatabase struct {
	*database
	of *scope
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
