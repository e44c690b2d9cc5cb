package calls

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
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
	*tenant
	projects *projectSet
	peers    messenger

	// Calls.
	board    board
	replicas replicator
	decider  decider
	dialer   dialer
	repeats  deduplicator
	meetings lobby
	rooms    roomReconciler
	quality  qualityTracker

	// Users.
	users    userTable
	follower follower
	resolver resolver
	presence presenceHub
	policy   policy
	limits   rateLimits
	eraser   eraser

	// Events.
	delivery delivery
	push     pushSender
	webhooks webhookOutbox

	// Storage.
	journal  journal
	recovery recovery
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
	c := deps.Cluster
	sh := &shared{cfg: cfg, self: c.Self(), cluster: c, clock: &cluster.Clock{Measure: deps.ClockBehind}, table: deps.Projects, voters: deps.Voters}
	sh.revocations = deps.Revocations
	s := newProjectSet(newTenant(context.Background(), sh, mesh.DefaultProject, deps, log)).root
	s.push.pusher = pusher
	s.metrics = newMetrics(reg, s)
	s.db.database = newDatabase(deps.Database, s.tenant)
	s.recovery.takeLeftovers()
	s.join()
	s.recovery.takeKeptCalls(&s.projects.kept)
	deps.Projects.Watch(func(*project.Set) { s.projects.followProjects() })
	return s, nil
}

// Run serves the calls of all projects until ctx ends. Then it closes the inboxes, and writes what it can to the database. It is for the service
// that New has returned.
func (s *Service) Run(ctx context.Context) error {
	s.projects.removeKeptCalls()
	s.clock.Correct()
	s.wg.Go(s.journal.writeJournal)
	s.wg.Go(s.projects.expire)
	s.wg.Go(s.projects.closeRooms)
	s.wg.Go(func() { s.projects.writePending(s.ctx) })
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
			s.projects.each(func(of *Service) { of.peers.sendGathered() })
			gather.Reset(s.stretch(gatherFor, 3*gatherFor))
		case <-s.projects.moved:
			s.projects.each(func(of *Service) { of.follower.move() })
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
		s.delivery.closeInboxesLocked(p, ErrStopping)
	}
	s.webhooks.secureMilestonesLocked()
	s.quality.rateEndedLocked(s.clock.Now().Add(rateWithin))
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	s.journal.flush(ctx, true)
	s.replicas.handOver()
	s.peers.sendGathered()
	s.peers.takeLeave(ctx)
}

// halt ends the background work, and waits for it.
func (s *Service) halt() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	if !s.isDefault() {
		s.peers.service.Remove()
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
	s.journal.flushSoonLocked()
	s.follower.settleLocked(time.Now())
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
			s.meetings.watchWaitingLocked(e, now)
		}
	}
}

// sweep forgets what is no longer needed.
func (s *Service) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal.reviewStoredLocked()
	s.replicas.forgetCallsLocked(now)
	s.users.forgetPeopleLocked(now)
	s.repeats.forgetReservationsLocked()
	s.limits.sweep(time.Now())
	s.meetings.links.sweep(time.Now())
	s.journal.adoptUnstoredLocked(now)
	s.policy.reviewSettingsLocked()
	s.recovery.recoverLocked()
}
