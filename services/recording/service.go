package recording

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

const (
	watchInterval = 250 * time.Millisecond
	uploadAtExit  = 3 * time.Second // a node that stops waits this long for the last parts of its legs
)

// Service records rooms. It is safe for concurrent use.
type Service struct {
	cfg     Config
	deps    Deps
	self    mesh.NodeID
	log     *slog.Logger
	metrics *metrics

	cluster *cluster.Cluster
	methods methods
	index   *cluster.Index
	wake    chan struct{} // has an element when there may be orphans

	storage   storage.Config
	root      *storage.Store // the whole of it; a recording uses storeOf
	spool     *storage.Spool
	files     listFiles             // of this node's recordings
	copies    listFiles             // of the other records
	storing   [storeSlots]storeSlot // by a hash of the ID
	dirtied   chan struct{}         // has an element when dirty has grown
	composers chan struct{}         // has an element for each recording that is composed after its end
	reads     chan struct{}         // has an element for each piece of a file that another node is asked for
	mirror    mirroring
	origin    origin
	outflow   *outflow
	problem   storageProblem
	rotation  rotation
	wg        sync.WaitGroup

	mu       sync.Mutex
	ctx      context.Context             //nolint:containedctx // guarded by mu; that of Run, nil before and after it
	records  *cluster.Records[Recording] // guarded by mu; open and recently ended ones, of this node and of the rooms whose home it is
	jobs     map[string]*job             // guarded by mu
	paused   map[string]*Recording       // guarded by mu; open ones of this node without a job, which it is about to go on with
	ended    map[string]*Recording       // guarded by mu; of this node
	creating map[string]*Recording       // guarded by mu; those that this node coordinates, and no node has accepted yet
	orphans  map[string]*Recording       // guarded by mu; those that this node is about to take over
	shares   map[mesh.Project]*share     // guarded by mu

	dirty     map[string]bool      // guarded by mu; IDs whose state on disk is behind
	crowds    map[string][]uint64  // guarded by mu; of ended ones that an erasure has searched
	purged    map[purged]bool      // guarded by mu; of the tombstones in records
	announced map[string]time.Time // guarded by mu; when this process announced the end of those that are still Announcing
	unfetched map[string]bool      // guarded by mu; IDs that were handed over, whose successor has yet to copy the legs
	unpurged  []*Recording         // guarded by mu; deleted ones whose files wait for Run
}

// New reads the list of this node's recordings. cfg has been validated.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Service, error) {
	c := deps.Cluster
	if deps.Pin == nil {
		deps.Pin = func(mesh.RoomName) mesh.Pin { return "" }
	}
	s := &Service{
		cfg: cfg, deps: deps, self: c.Self(), log: log, cluster: c, wake: make(chan struct{}, 1),
		storage:   cfg.storageIn(deps.Folder),
		spool:     storage.NewSpool(filepath.Join(deps.Dir, "spool"), log),
		files:     listFiles{dir: filepath.Join(deps.Dir, "list")},
		composers: make(chan struct{}, cfg.Composers), reads: make(chan struct{}, maxReads), origin: newOrigin(),
		jobs: map[string]*job{}, paused: map[string]*Recording{}, ended: map[string]*Recording{},
		creating: map[string]*Recording{}, orphans: map[string]*Recording{}, shares: map[mesh.Project]*share{},
		copies: listFiles{dir: filepath.Join(deps.Dir, "copies")}, dirtied: make(chan struct{}, 1), dirty: map[string]bool{}, announced: map[string]time.Time{},
		purged:    map[purged]bool{},
		crowds:    map[string][]uint64{},
		unfetched: map[string]bool{}, outflow: newOutflow(cfg.HLS), mirror: newMirroring(deps.Dir),
	}
	if s.rotation.copying = wait.NewMutex(); cfg.Storage.OldKey != "" {
		s.rotation.say(checking, true)
	}
	var err error
	if s.root, err = storage.Open(s.storage); err != nil {
		return nil, fmt.Errorf("recording.storage: %w", err)
	}
	s.spool.Renew(s.storage)
	service := c.Service("recording", limits)
	s.methods, s.records, s.index = s.newMethods(service), s.newRecords(service), cluster.NewIndex(service, "index", maxKeys)
	s.restore()
	c.Subscribe(s.nodeChanged)
	s.metrics = newMetrics(reg, s)
	return s, nil
}

// Run records until ctx ends. Recordings that have not ended by then are continued by another node, or by the next Run with the same folder.
func (s *Service) Run(ctx context.Context) error {
	var beside sync.WaitGroup
	last, stop := context.WithCancel(context.WithoutCancel(ctx))
	beside.Go(func() {
		if err := s.spool.Run(last); err != nil && last.Err() == nil {
			s.log.Error("recordings are not uploaded", "err", err)
		}
	})
	beside.Go(func() { s.storeChanges(last) })
	s.mu.Lock()
	s.ctx = ctx
	for _, r := range s.unpurged {
		s.purgeSoonLocked(r)
	}
	s.unpurged = nil
	s.mu.Unlock()
	s.wg.Go(func() { s.expire(ctx) })
	s.wg.Go(func() { s.review(ctx) })
	s.wg.Go(func() { s.settle(ctx) })
	s.wg.Go(func() { s.mendAll(ctx) })
	s.wg.Go(func() { s.shedAll(ctx) })
	s.wg.Go(func() { s.discardTransient(ctx) })
	s.wg.Go(func() { s.reviewMirrors(ctx) })
	s.wg.Go(func() { s.sendMirrors(ctx) })
	if s.storage.OldKey != "" {
		s.wg.Go(func() { s.rekeyAll(ctx) })
	}
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for began := time.Now(); ctx.Err() == nil; {
		select {
		case <-tick.C:
			s.resume(ctx, time.Since(began))
			s.handOver(ctx)
			s.origin.files.Sweep()
			s.origin.warmer.Sweep()
			s.outflow.sweep(time.Now())
		case <-s.wake:
			s.takeOver(ctx, began)
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	s.ctx = nil
	s.mu.Unlock()
	s.wg.Wait()
	stop()
	beside.Wait()
	return nil
}

// Policy returns the policy of a room.
func (s *Service) Policy(room mesh.RoomName) mesh.ConsentPolicy {
	return s.cfg.policy(room, s.rulesOf(room.Project()).Consent)
}
