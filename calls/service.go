package calls

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/calls/push"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	tickInterval  = 250 * time.Millisecond
	sweepInterval = 2 * time.Second
)

// Service is this node's part in all calls of one project. It is safe for concurrent use.
type Service struct {
	cfg     Config
	deps    Deps
	self    mesh.NodeID
	log     *slog.Logger
	metrics *metrics
	pusher  *push.Pusher
	db      projectDatabase
	journal journal

	project     mesh.Project
	root        *Service // It is that of the default project.
	family      *family
	credentials project.Push // guarded by family.mu; the pusher has them
	webPushAt   atomic.Int64 // when a project's key for Web Push was last loaded, in Unix seconds; 0 if never

	cluster                 *cluster.Cluster
	runCluster, runDatabase func(context.Context)
	service                 *cluster.Service          // It is a part, unless the project is the default one.
	records                 *cluster.Records[version] // guarded by mu
	notices                 *cluster.Feed[notice]
	asking                  *cluster.Method[request, answer]
	moved                   chan struct{} // It has an element after nodes have come or gone.

	rings, requests, searches *ratelimit.Keyed[string] // by user
	refusals                  *ratelimit.Keyed[string] // by call and identity

	links *linkLimits

	clock *cluster.Clock

	ctx  context.Context //nolint:containedctx // of background work; ends with Run
	stop func()
	wg   sync.WaitGroup

	mu       sync.Mutex
	board                         // guarded by mu
	people   map[string]*person   // guarded by mu
	watchers index[*person]       // guarded by mu; users with an inbox here, by their contacts
	pushes   int                  // guarded by mu; in progress
	looks    int                  // guarded by mu; into rooms, in progress
	warned   map[string]time.Time // guarded by mu; when a failure of a push service was last logged

	suspended bool // guarded by mu
	flushing  bool // guarded by mu; the goroutine of flushSoonLocked runs

	storedIn  int64                  // guarded by mu; origin of the database that has the stored calls
	leftovers map[string]leftover    // guarded by mu; by the ID of the call
	lastStamp uint64                 // guarded by mu; of the latest ID of a call
	reserved  map[string]reservation // guarded by mu; by the key of a call.RequestID
	checks    map[string]struct{}    // guarded by mu; the calls of checkLocked

	named     map[mesh.NodeID]int       // guarded by mu; the number of people by person.from
	gathered  map[mesh.NodeID]*notice   // guarded by mu; not sent yet
	contacted map[mesh.NodeID]struct{}  // guarded by mu; they were sent a notice
	changed   map[mesh.NodeID]time.Time // guarded by mu; they have come or gone within settleAfter
	settling  map[*person]time.Time     // guarded by mu; until when the presence of a user with a new home is held back
}

// Who is the user that a request is made by or for.
type Who struct {
	User    string
	Name    string // from the user's token; may be empty
	Backend bool   // a backend acts for the user

	Issued time.Time // of the user's token; zero if it does not say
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
	c, runCluster := clusterOf(&deps, log)
	s := newService(context.Background(), cfg, deps, c, log)
	s.root, s.pusher, s.runCluster = s, pusher, runCluster
	s.family = newFamily(s)
	s.metrics = newMetrics(reg, s)
	s.clock = &cluster.Clock{Measure: deps.ClockBehind}
	shared, runDatabase := databaseOf(&cfg, &deps, c, log)
	s.db, s.runDatabase = projectDatabase{newDatabase(shared, s), s}, runDatabase
	s.takeLeftovers()
	s.join()
	shared.UseLegacy(s)
	s.takeKeptCalls(&s.family.kept)
	deps.Projects.Watch(func(*project.Set) { s.followProjects() })
	return s, nil
}

func newService(ctx context.Context, cfg Config, deps Deps, c *cluster.Cluster, log *slog.Logger) *Service {
	s := &Service{
		cfg: cfg, deps: deps, log: log, cluster: c, self: c.Self(), board: newBoard(), moved: make(chan struct{}, 1),
		refusals: ratelimit.NewKeyed[string](ratelimit.Per(3, 3*time.Second), maxCalls),
		rings:    ratelimit.NewKeyed[string](ratelimit.Per(cfg.RingsPerMinute, time.Minute), maxPeoplePerNode),
		searches: ratelimit.NewKeyed[string](ratelimit.Per(searchBurst, searchPeriod), maxPeoplePerNode),
		requests: ratelimit.NewKeyed[string](ratelimit.Per(requestBurst, requestPeriod), maxPeoplePerNode),
		people:   map[string]*person{}, watchers: index[*person]{}, warned: map[string]time.Time{}, reserved: map[string]reservation{},
		checks: map[string]struct{}{}, named: map[mesh.NodeID]int{}, gathered: map[mesh.NodeID]*notice{}, contacted: map[mesh.NodeID]struct{}{},
		changed: map[mesh.NodeID]time.Time{}, settling: map[*person]time.Time{}, links: newLinkLimits(), leftovers: map[string]leftover{},
	}
	s.journal.initQueues()
	s.changed[s.self] = time.Now()
	s.ctx, s.stop = context.WithCancel(ctx)
	return s
}

// Run serves the calls of all projects until ctx ends. Then it closes the inboxes, and writes what it can to the database. It is for the service
// that New has returned.
func (s *Service) Run(ctx context.Context) error {
	s.removeKeptCalls()
	s.clock.Correct()
	s.wg.Go(func() { s.runCluster(s.ctx) })
	s.wg.Go(s.writeJournal)
	s.wg.Go(s.expire)
	s.wg.Go(s.closeRooms)
	s.wg.Go(func() { s.writePending(s.ctx) })
	s.wg.Go(func() { s.runDatabase(s.ctx) })
	s.wg.Go(func() { s.db.deny.maintain(s.ctx) })
	s.wg.Go(s.keepWebPushKey)
	tick, gather, sweep := time.NewTicker(tickInterval), time.NewTicker(gatherFor), time.NewTicker(sweepInterval)
	defer gather.Stop()
	defer tick.Stop()
	defer sweep.Stop()
	for {
		select {
		case <-tick.C:
			s.each(func(of *Service) { of.tick(s.clock.Now()) })
		case <-gather.C:
			s.each((*Service).sendGathered)
			gather.Reset(s.stretch(gatherFor, 3*gatherFor))
		case <-s.moved:
			s.each((*Service).move)
		case <-sweep.C:
			s.clock.Correct()
			s.each(func(of *Service) { of.sweep(s.clock.Now()) })
		case <-ctx.Done():
			s.shutDown(context.WithoutCancel(ctx))
			return nil
		}
	}
}

// Probe returns after the time for which a request now waits for the projects' mutexes. Admission control measures it.
func (s *Service) Probe() {
	s.each(func(of *Service) {
		of.mu.Lock()
		defer of.mu.Unlock()
	})
}

// each calls f with the service of each project.
func (s *Service) each(f func(*Service)) {
	for _, of := range s.all() {
		f(of)
	}
}

func (s *Service) shutDown(ctx context.Context) {
	all := s.stopFamily()
	var leaving []func()
	for _, of := range all {
		leaving = append(leaving, func() { of.leave(ctx) })
	}
	together(leaving...)
	for _, of := range all {
		of.halt()
	}
	s.keepForRestart()
}

// leave closes the inboxes, and gives the database and the other nodes what waits for them.
func (s *Service) leave(ctx context.Context) {
	s.mu.Lock()
	for _, p := range s.people {
		s.closeInboxesLocked(p, ErrStopping)
	}
	s.secureMilestonesLocked()
	s.rateEndedLocked(s.clock.Now().Add(rateWithin))
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	s.flush(ctx, true)
	s.handOver()
	s.sendGathered()
	s.takeLeave(ctx)
}

// halt ends the background work, and waits for it.
func (s *Service) halt() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	if !s.isDefault() {
		s.service.Remove()
	}
	s.wg.Wait()
	s.pusher.Close()
}

// takeLeave waits a moment for the nodes that have yet to get what this one has sent.
func (s *Service) takeLeave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	others := s.cluster.Others()
	s.notices.Sync(ctx, others, len(others))
	s.records.Await(ctx, others)
}

// spawnLocked runs f in the background, unless the service has stopped.
func (s *Service) spawnLocked(f func()) {
	if s.ctx.Err() == nil {
		s.wg.Go(f)
	}
}

// tick ends the rings of the calls that this node decides, and looks into their rooms.
func (s *Service) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.suspended {
		s.putOutLocked()
	}
	s.flushSoonLocked()
	s.settleLocked(time.Now())
	s.secureMilestonesLocked()
	s.rateEndedLocked(now)
	for _, e := range s.live {
		if e.node() != s.self {
			continue
		}
		if e.record.Due(now) {
			s.changeLocked(e, func(c *changing) { c.Expire(e.guests(), now) })
		}
		if s.live[e.record.ID] != nil {
			s.lookIfDueLocked(e, now)
			s.watchWaitingLocked(e, now)
		}
	}
}

// sweep forgets what is no longer needed.
func (s *Service) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reviewStoredLocked()
	s.forgetCallsLocked(now)
	s.forgetPeopleLocked(now)
	s.forgetReservationsLocked()
	s.rings.Sweep(time.Now())
	s.refusals.Sweep(time.Now())
	s.requests.Sweep(time.Now())
	s.links.sweep(time.Now())
	s.adoptUnstoredLocked(now)
	s.reviewSettingsLocked()
	s.recoverLocked()
}
