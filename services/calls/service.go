package calls

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	tickInterval  = 250 * time.Millisecond
	sweepInterval = 2 * time.Second
)

// Service is this node's part in all calls of one project. It is safe for concurrent use.
type Service struct {
	*scope
	deps     Deps
	db       projectDatabase
	projects *projectSet   // has this service, and those of the other projects
	built    chan struct{} // closed when all parts exist

	// The parts, in the order in which they are built. Each uses only those before it.
	board     *board
	limits    *rateLimits
	policy    *policy
	messenger *messenger
	replicas  *replicator
	history   *historyWriter
	webhooks  *webhookOutbox
	quality   *qualityTracker
	decider   *decider
	repeats   *deduplicator
	users     *userTable
	resolver  *resolver
	delivery  *delivery
	push      *pushSender
	rooms     *roomReconciler
	dialer    *dialer
	lobby     *lobby
	recovery  *recovery
}

// Who is the user that a request is made by or for.
type Who struct {
	User    string
	Name    string // from the user's token; may be empty
	Backend bool   // a backend acts for the user

	Issued time.Time // of the user's token; zero if it does not say
	SignIn string    // with a passkey, from which the token comes; may be empty

	Token user.TokenID // empty for a backend, and for a sign-in with a passkey
}

// New creates the service of the default project, which has those of the others. It writes nothing to the disk, and does not open the database.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Service, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	pusher, err := push.New(cfg.Push, deps.Push)
	if err != nil {
		return nil, err
	}
	ps := newProjectSet(newShared(cfg, &deps, newMetrics(reg)), deps, pusher, log)
	ps.registerGauges(reg)
	ps.cluster.Subscribe(ps.noteChange)
	ps.root.recovery.takeKeptCalls(&ps.kept)
	ps.table.Watch(func(*project.Set) { ps.followProjects() })
	return ps.root, nil
}

// Run serves the calls of all projects until ctx ends. Then it closes the inboxes, and writes what it can to the database. It is for the service
// that New has returned.
func (s *Service) Run(ctx context.Context) error {
	s.projects.removeKeptCalls()
	s.clock.Correct()
	s.wg.Go(s.history.run)
	s.wg.Go(s.projects.expire)
	s.wg.Go(s.projects.closeRooms)
	s.wg.Go(func() { s.projects.writeWAL(s.ctx) })
	s.wg.Go(func() { s.db.deny.maintain(s.ctx) })
	s.wg.Go(s.push.keepWebPushKey)
	tick, gather, sweep := time.NewTicker(tickInterval), time.NewTicker(gatherFor), time.NewTicker(sweepInterval)
	defer gather.Stop()
	defer tick.Stop()
	defer sweep.Stop()
	for {
		select {
		case <-tick.C:
			s.projects.each(func(of *Service) { of.tick(s.clock.Now()) })
		case <-gather.C:
			s.projects.each(func(of *Service) { of.messenger.sendGathered() })
			gather.Reset(s.stretch(gatherFor, 3*gatherFor))
		case <-s.projects.moved:
			s.projects.each(func(of *Service) { of.users.move() })
		case <-sweep.C:
			s.clock.Correct()
			s.projects.each(func(of *Service) { of.sweep(s.clock.Now()) })
		case <-ctx.Done():
			s.projects.shutDown(context.WithoutCancel(ctx))
			return nil
		}
	}
}

// Probe returns after the time for which a request now waits for the projects' mutexes. Admission control measures it.
func (s *Service) Probe() {
	s.projects.each(func(of *Service) {
		of.mu.Lock()
		defer of.mu.Unlock()
	})
}

// leave closes the inboxes, and gives the database and the other nodes what waits for them.
func (s *Service) leave(ctx context.Context) {
	s.mu.Lock()
	for _, p := range s.users.people {
		s.users.closeInboxesLocked(p, ErrStopping)
	}
	s.webhooks.secureMilestonesLocked()
	s.quality.rateEndedLocked(s.clock.Now().Add(rateWithin))
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	s.history.flush(ctx, true)
	s.replicas.handOver()
	s.messenger.sendGathered()
	s.awaitOthers(ctx)
}

// awaitOthers waits a moment for the nodes that have yet to get what this one has sent.
func (s *Service) awaitOthers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	others := s.cluster.Others()
	s.messenger.notices.Sync(ctx, others, len(others))
	s.replicas.records.Await(ctx, others)
}

// halt ends the background work, and waits for it.
func (s *Service) halt() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	if !s.isDefault() {
		s.messenger.service.Remove()
	}
	s.wg.Wait()
	s.push.pusher.Close()
}

// tick ends the rings of the calls that this node decides, and looks into their rooms.
func (s *Service) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.suspended {
		s.putOutLocked()
	}
	s.delivery.closeRevokedLocked()
	s.history.flushSoonLocked()
	s.messenger.settleLocked(time.Now())
	s.users.settleLocked(time.Now())
	s.webhooks.secureMilestonesLocked()
	s.quality.rateEndedLocked(now)
	for _, e := range s.board.live {
		if e.node() != s.self {
			continue
		}
		if e.record.Due(now) {
			s.decider.changeLocked(e, func(c *changing) { c.Expire(e.guests(), now) })
		}
		if s.board.live[e.record.ID] != nil {
			s.rooms.lookIfDueLocked(e, now)
			s.lobby.watchWaitingLocked(e, now)
		}
	}
}

// sweep forgets what is no longer needed.
func (s *Service) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history.reviewStoredLocked()
	s.replicas.forgetCallsLocked(now)
	s.users.forgetPeopleLocked(now)
	s.repeats.forgetReservationsLocked()
	s.limits.sweep(time.Now())
	s.history.adoptUnstoredLocked(now)
	s.resolver.reviewSettingsLocked()
	s.recovery.recoverLocked()
}
