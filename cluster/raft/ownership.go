package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	transferTimeout = time.Second // for transferring leadership when this node stops
	raftRPCTimeout  = 5 * time.Second
)

// Ownership is a node's part in the group that determines room owners. All methods except Run are safe for concurrent use.
type Ownership struct {
	cfg  Config
	deps Deps
	log  *slog.Logger
	m    *metrics
	self mesh.NodeID

	// These fields belong to one Raft instance. When this node's group gives way to another, they are replaced under mu, while no
	// goroutine of wg runs.
	store     *store
	fsm       *fsm
	layer     *streamLayer
	progress  *progress
	committed chan committing // carries the commands of this instance
	queue     *fairQueue

	view      *view
	records   *kv.Store
	silences  silences
	calls     wait.Slots[flow] // to the leader
	news      chan struct{}    // signalled when followers have not been informed of the latest commit
	slots     chan struct{}    // one per open service stream
	begun     chan struct{}    // closed when Raft runs
	beginOnce sync.Once

	remembered remembered // as last stored; belongs to clusterLoop
	handovers  handovers
	departing  atomic.Bool // HandOver has been called

	mu       sync.Mutex
	raft     *raft.Raft      // guarded by mu; nil until Run
	ctx      context.Context // guarded by mu; context of all goroutines; nil until Run
	started  bool            // guarded by mu
	stopping bool            // guarded by mu; no more goroutines may be started
	member   membership      // guarded by mu
	waits    waits           // guarded by mu; why there is no leader
	loss     loss            // guarded by mu
	watch    watch           // guarded by mu
	wg       sync.WaitGroup  // all goroutines; added to under mu or in Run
}

// membership is this node's relation to a group.
type membership struct {
	cluster     string      // the group this node is in or watches
	bound       string      // the group the data folder is bound to
	waiting     bool        // this node will start a group unless another one does
	founding    bool        // this node is creating a group, which is not valid yet
	leaving     bool        // this node is about to leave its group
	joins       string      // the group to join next, until Raft runs again
	mentionedBy mesh.NodeID // node that mentioned a group while this node knew none
}

// watch is what this node learns about its group from others.
type watch struct {
	attached bool        // the view is fed by this node's fsm, not by a voter
	remote   groupInfo   // the latest group information from the watched voter
	lastLead mesh.NodeID // the last leader that was logged
}

// New opens the data folder and registers its handlers with the network, which must not run yet. It starts nothing. Its errors name
// the data folder if that is missing, damaged or in use by another process. Callers that never call Run must call Close.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Ownership, error) {
	if err := errors.Join(cfg.Validate(), deps.validate()); err != nil {
		return nil, fmt.Errorf("ownership: config: %w", err)
	}
	cfg.SuccessionAfter = cmp.Or(cfg.SuccessionAfter, DefaultConfig().SuccessionAfter)
	m, err := newMetrics(reg)
	if err != nil {
		return nil, err
	}
	o := &Ownership{
		cfg: cfg, deps: deps, log: log, m: m, self: deps.Net.NodeID(),
		view:      newView(),
		news:      make(chan struct{}, 1),
		slots:     make(chan struct{}, maxServiceStreams),
		begun:     make(chan struct{}),
		handovers: handovers{wake: make(chan struct{}, 1)},
	}
	if o.records, err = kv.New(recordLog{o}, cfg.CopyDir, log); err != nil {
		return nil, err
	}
	if err := o.load(); err != nil {
		return nil, err
	}
	o.recall()
	o.recallLoss()
	if o.member.cluster != "" { // announced through gossip before another node founds a group
		deps.AnnounceCluster(o.member.cluster)
	}
	deps.Net.HandleRaft(o.handleRaft)
	deps.Net.HandleService(serviceName, o.serve)
	return o, nil
}

// load opens the data folder and creates what a Raft instance needs.
func (o *Ownership) load() error {
	st, err := openStore(o.cfg.DataDir, o.self, o.log)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.store, o.member.bound = st, st.cluster
	o.setClusterLocked(cmp.Or(st.cluster, o.member.joins))
	o.committed, o.queue, o.progress = make(chan committing, maxInFlight), newFairQueue(), o.newProgress()
	o.fsm = newFSM(func(err error) {
		o.m.undecodable.Inc()
		o.log.Error("ignored a log entry of an unsupported release", "err", err)
	})
	o.layer = newStreamLayer(o.deps.Net, o.deps.Members)
	o.layer.cluster, o.layer.join, o.layer.refused, o.layer.heard = o.clusterID, o.bind, o.refuse, o.heard
	o.layer.silent, o.layer.fence = o.noteSilence, o.upgraded
	return nil
}

// handleRaft handles an accepted Raft connection.
func (o *Ownership) handleRaft(c Conn) {
	o.mu.Lock()
	layer := o.layer
	o.mu.Unlock()
	layer.handle(c)
}

// Run takes part in the group until ctx ends. Then it transfers leadership if it has it, and returns after the last goroutine. It
// returns nil after ctx ended, an error wrapping ErrForeignCluster if the data folder belongs to a group that lost against the
// mesh's (see doc.go), or the error that prevented Raft from starting. It may be called only once.
func (o *Ownership) Run(ctx context.Context) error {
	o.mu.Lock()
	if o.started {
		o.mu.Unlock()
		return errors.New("ownership: Run was called before")
	}
	o.started = true
	o.mu.Unlock()
	ctx, stop := context.WithCancel(ctx)
	var storing sync.WaitGroup
	storing.Go(func() { o.records.Run(ctx) })
	defer storing.Wait()
	defer stop()
	for {
		err := o.live(ctx)
		switch {
		case errors.Is(err, errGivesWay):
			err = o.renew(o.store.putAside)
		case errors.Is(err, errRemoved):
			err = o.renew(o.store.remove)
		case errors.Is(err, errTruncated):
			err = o.load()
		case errors.Is(err, errRefoundsFromLog):
			err = o.refoundFromLog()
		case errors.Is(err, errRefoundsFromView):
			err = o.refoundFromView()
		default:
			return errors.Join(err, o.Close())
		}
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, o.Close())
		}
	}
}

// restart returns the error with which a loop ends this Raft instance, for another in the given group. That is not announced before this
// instance has stopped: others would take its streams for those of the next group.
func (o *Ownership) restart(cluster string, why error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.member.joins = cluster
	return why
}

// renew disposes of this node's log, and opens an empty one.
func (o *Ownership) renew(dispose func(name string) error) error {
	for _, name := range []string{logFile, snapshotsDir} {
		if err := dispose(name); err != nil {
			return err
		}
	}
	return o.load()
}

// live runs a Raft instance and all related goroutines until ctx ends or one of them returns an error.
func (o *Ownership) live(ctx context.Context) error {
	loops, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)

	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: o.layer, MaxPool: raftPoolPerPeer, Timeout: raftRPCTimeout, Logger: newHCLog(o.log),
	})
	screened := raftTransport{NetworkTransport: transport, progress: o.progress, store: o.store, requests: make(chan raft.RPC), retry: o.retryAppend}
	r, err := raft.NewRaft(o.raftConfig(), o.fsm, o.store.logs, o.store.guarded, o.store.snapshots, screened)
	if err != nil {
		return errors.Join(fmt.Errorf("ownership: start raft from %s: %w", o.store.dir, err),
			o.layer.Close(), transport.Close())
	}
	compactor := o.newCompactor(r)
	o.mu.Lock()
	o.raft, o.ctx, o.stopping, o.member.joins, o.member.leaving = r, loops, false, "", false
	for _, loop := range []func(context.Context){o.view.dispatch, o.sourceLoop, o.voterLoop, o.warmLoop} {
		o.wg.Go(func() { loop(loops) })
	}
	o.wg.Go(func() { o.successionLoop(loops, transport) })
	o.wg.Go(func() { screened.screenLoop(loops, r, compactor) })
	// Raft answers commands only while it runs.
	var writers sync.WaitGroup
	writers.Go(func() { o.proposeLoop(loops, r, compactor) })
	for _, loop := range []func(context.Context){o.commitLoop, o.spreadLoop, compactor.run} {
		writers.Go(func() { loop(loops) })
	}
	for _, loop := range []func(context.Context, *raft.Raft) error{o.clusterLoop, o.catchUpLoop, o.upgradeLoop} {
		writers.Go(func() {
			if err := loop(loops, r); err != nil {
				cancel(err)
			}
		})
	}
	o.mu.Unlock()
	o.beginOnce.Do(func() { close(o.begun) })

	select {
	case <-ctx.Done():
	case <-loops.Done(): // a loop returned an error
	case <-o.store.guarded.truncated:
		o.log.Warn("entries of the leader could not be stored: this node reads its log again", "err", o.store.guarded.failure.Load().err)
		cancel(o.restart(o.clusterID(), errTruncated))
	}
	o.transferLeadership(r)
	cause := context.Cause(loops)
	o.mu.Lock()
	o.stopping = true
	o.mu.Unlock()
	cancel(nil)
	// Followers with full disks answer heartbeats, and commit nothing. Without them a leader steps down, which ends its commands.
	layer := o.layer
	disconnect := time.AfterFunc(transferTimeout, func() { _ = layer.Close() })
	writers.Wait()
	disconnect.Stop()
	transport.SetHeartbeatHandler(nil) // Raft calls the handler outside of its main loop and does not wait for it: the store would be closed
	stopped := r.Shutdown()
	err = o.layer.Close()
	err = errors.Join(cause, err, stopped.Error(), transport.Close())
	o.wg.Wait()
	return errors.Join(err, o.store.close())
}

// Close releases the data folder. Run does so by itself.
func (o *Ownership) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.member.joins = ""
	return o.store.close()
}

func (o *Ownership) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(o.self)
	c.HeartbeatTimeout = o.cfg.HeartbeatTimeout
	c.ElectionTimeout = o.cfg.ElectionTimeout
	if o.store.recovering.Load() {
		c.HeartbeatTimeout, c.ElectionTimeout = never, never
	}
	c.LeaderLeaseTimeout = o.cfg.LeaderLeaseTimeout
	c.CommitTimeout = o.cfg.CommitTimeout
	c.BatchApplyCh = true // combines log entries that arrive during a disk write into the next write
	// Raft counts entries, whatever their size. The compactor takes the snapshots and trims the log in its place.
	c.SnapshotInterval, c.TrailingLogs = never, math.MaxUint64
	if o.store.bolt.bytes() > holdAt+o.store.snapshot.Size/2 {
		// Release 0.4 has left many large entries that may not be committed. Raft reads them in batches of this size.
		c.MaxAppendEntries /= 4
	}
	c.ShutdownOnRemove = false // a removed voter continues as a watcher and may be chosen again
	c.Logger = newHCLog(o.log)
	return c
}

// transferLeadership gives the group a new leader before this node leaves, which saves an election.
func (o *Ownership) transferLeadership(r *raft.Raft) {
	if r.State() != raft.Leader || len(votersOf(r)) < 2 {
		return
	}
	done := make(chan error, 1)
	o.wg.Go(func() { done <- r.LeadershipTransfer().Error() })
	timer := time.NewTimer(transferTimeout)
	defer timer.Stop()
	select {
	case err := <-done:
		if err != nil {
			o.log.Warn("leadership could not be transferred", "err", err)
		}
	case <-timer.C:
		o.log.Warn("leadership could not be transferred in time")
	}
}

// running returns the Raft instance and its context while Run runs.
func (o *Ownership) running() (*raft.Raft, context.Context, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.member.joins != "":
		return nil, nil, errGivesWay // until Raft runs again
	case o.raft == nil || o.stopping:
		return nil, nil, ErrClosed
	}
	return o.raft, o.ctx, nil
}

func (o *Ownership) clusterID() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.member.cluster
}

// setClusterLocked changes this node's group, and forgets the voters of the former one.
func (o *Ownership) setClusterLocked(id string) {
	if o.member.cluster != id {
		o.member.cluster, o.watch.remote = id, groupInfo{}
	}
}

// currentStore returns the store to a goroutine that may outlive the Raft instance.
func (o *Ownership) currentStore() *store {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.store
}

func (o *Ownership) refuse(reason string) { o.m.refused.WithLabelValues(reason).Inc() }
