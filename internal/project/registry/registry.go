package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/gossip/ownership"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	putTimeout = 10 * time.Second // It limits a change in Raft, with its repetitions.
	askTimeout = 5 * time.Second  // It limits a request to another node.
	// mendAfter is how long Raft may seem to lack a record, as it does when another node's news overtakes it. It is also the time between attempts.
	mendAfter = 2 * time.Second
)

// Config configures a Registry.
type Config struct {
	SealKey    string // It seals records. Empty: no project can be changed.
	OldSealKey string // It only opens records. Optional.
	File       string // It is the path of this node's copy of the records.
}

// Store keeps records for the whole mesh. It is an *ownership.Ownership.
type Store interface {
	Put(ctx context.Context, r ownership.Record) error
	Records() (all []ownership.Record, known bool, changed <-chan struct{})
}

// Deps holds what the node provides.
type Deps struct {
	Store   Store
	Cluster *cluster.Cluster
	Table   *project.Table // The registry is its only writer.
	// Check returns the problems of settings that only other parts can judge, each beginning with its field.
	Check func(*project.Settings) error
	// Purge deletes this node's data of a project that is gone. It is called repeatedly, by one goroutine.
	Purge func(context.Context, mesh.Project) error
}

// Registry is a node's part in keeping the projects. It is safe for concurrent use.
type Registry struct {
	cfg      Config
	deps     Deps
	log      *slog.Logger
	keys     keyring
	states   *prometheus.GaugeVec
	changing chan struct{} // It has capacity 1, and is full during a change by this node.
	toMend   chan struct{} // It wakes follow.
	toPurge  chan struct{} // It wakes runDeletions.

	tell      *cluster.Method[ownership.Record, struct{}]
	askKeys   *cluster.Method[struct{}, []string]
	askPurged *cluster.Method[struct{}, []mesh.Project]

	mu       sync.Mutex             // It is held while the table is changed, so that sets are stored in order.
	entries  map[mesh.Project]entry // guarded by mu
	purges   map[mesh.Project]int   // guarded by mu; how many purges of each project have succeeded on this node
	unpurged map[mesh.Project]error // guarded by mu; why the latest purge has failed
	unsaved  error                  // guarded by mu; why the file is outdated
	unmended error                  // guarded by mu; why Raft still lacks a record
}

var _ project.Manager = (*Registry)(nil)

// New returns a registry, and fills the table from the file. Call it before the network runs.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Registry, error) {
	r := &Registry{
		cfg: cfg, deps: deps, log: log,
		states: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "meridian_projects", Help: "Projects that this node knows, with the default one.",
		}, []string{"state"}),
		changing: make(chan struct{}, 1), toMend: make(chan struct{}, 1), toPurge: make(chan struct{}, 1),
		entries: map[mesh.Project]entry{}, purges: map[mesh.Project]int{}, unpurged: map[mesh.Project]error{},
	}
	for _, secret := range []string{cfg.SealKey, cfg.OldSealKey} {
		if secret != "" {
			key, err := newSealKey(secret)
			if err != nil {
				return nil, fmt.Errorf("registry: seal key: %w", err)
			}
			r.keys = append(r.keys, key)
		}
	}
	if err := reg.Register(r.states); err != nil {
		return nil, fmt.Errorf("registry: %w", err)
	}
	r.count(deps.Table.Current())
	if err := r.load(); err != nil {
		log.Error("the node's copy of the projects is not read: it waits for those in Raft", "err", err)
	}
	service := deps.Cluster.Service("projects", cluster.Limits{RequestBytes: 4 * ownership.MaxRecordBytes, AnswerBytes: 1 << 20, Parallel: 64})
	r.tell = cluster.NewMethod(service, "tell", askTimeout, func(_ context.Context, _ mesh.NodeID, record *ownership.Record) (*struct{}, error) {
		r.take([]ownership.Record{*record}, false)
		wait.Wake(r.toMend)
		return nil, nil
	})
	r.askKeys = cluster.NewMethod(service, "keys", askTimeout, r.answerKeys)
	r.askPurged = cluster.NewMethod(service, "purged", askTimeout, r.answerPurged)
	return r, nil
}

// Run follows Raft, and deletes the data of projects that are gone, until ctx ends. It returns nil.
func (r *Registry) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { r.runDeletions(ctx) })
	r.follow(ctx)
	wg.Wait()
	return nil
}

// Problem is something that needs an operator.
type Problem struct {
	Text   string
	Urgent bool // Applications notice it.
}

// Problems returns the present problems, one of each kind.
func (r *Registry) Problems() (list []Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	say := func(urgent bool, format string, args ...any) {
		list = append(list, Problem{fmt.Sprintf(format, args...), urgent})
	}
	closed := slices.DeleteFunc(slices.Sorted(maps.Keys(r.entries)), func(id mesh.Project) bool { return r.entries[id].problem == nil })
	if len(closed) > 0 {
		say(true, "this node refuses the API keys of project %s (%d such projects in all), which it cannot open: %v", closed[0], len(closed), r.entries[closed[0]].problem)
	}
	if failed := slices.Sorted(maps.Keys(r.unpurged)); len(failed) > 0 {
		say(false, "the data of project %s is not deleted yet, and this node keeps trying: %v", failed[0], r.unpurged[failed[0]])
	}
	if r.unsaved != nil {
		say(false, "this node's copy of the projects is outdated, and so is a backup of it: %v", r.unsaved)
	}
	if r.unmended != nil {
		say(false, "this node has projects that Raft lacks, so other nodes may refuse their clients: %v", r.unmended)
	}
	return list
}

// follow takes the records of Raft, and puts those that it lacks.
func (r *Registry) follow(ctx context.Context) {
	var logged logonce.Latest
	var due <-chan time.Time
	for {
		lacking, changed := r.catchUp()
		r.mu.Lock()
		if len(lacking) == 0 {
			r.unmended = nil
		}
		if len(lacking) == 0 && r.unsaved == nil {
			due = nil
		} else if due == nil {
			due = time.After(mendAfter)
		}
		r.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-r.toMend:
		case <-due:
			due = nil
			if err := r.mend(ctx, lacking); ctx.Err() == nil && logged.IsNew(err) {
				r.log.Warn("projects that Raft lacks are not stored yet", "err", err)
			}
		}
	}
}

// catchUp takes the records that Raft has, and returns those of which this node has a later version.
func (r *Registry) catchUp() (lacking []ownership.Record, changed <-chan struct{}) {
	all, known, changed := r.deps.Store.Records()
	if !known {
		return nil, changed
	}
	r.take(all, true)
	versions := map[string]uint64{}
	for _, record := range all {
		versions[record.Key] = record.Version
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if e.record.Version > versions[e.record.Key] {
			lacking = append(lacking, e.record)
		}
	}
	return lacking, changed
}

// mend puts records into Raft again, and writes the file if that is outdated.
func (r *Registry) mend(ctx context.Context, lacking []ownership.Record) (err error) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	for _, record := range lacking {
		if failed := r.deps.Store.Put(ctx, record); failed != nil && !errors.Is(failed, ownership.ErrStaleVersion) {
			err = failed
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unmended = err; r.unsaved != nil {
		r.saveLocked()
	}
	return err
}

// take keeps the records that are later than this node's. Raft also decides between two of the same version, which two groups can have made.
func (r *Registry) take(records []ownership.Record, fromRaft bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := false
	for _, record := range records {
		id, ok := idOf(record)
		before, known := r.entries[id]
		if !ok || record == before.record || record.Version < before.record.Version || record.Version == before.record.Version && !fromRaft {
			continue
		}
		e := r.keys.open(id, record)
		r.entries[id], changed = e, true
		switch {
		case !e.project.State.Gone():
			delete(r.purges, id)
			delete(r.unpurged, id)
		case !known && e.project.State == project.Deleted: // This node has nothing of it under way.
			r.purges[id] = purgesBeforeDeleted
		}
	}
	if changed {
		r.publishLocked()
		r.saveLocked()
	}
}

func (r *Registry) publishLocked() {
	all := make([]*project.Project, 0, len(r.entries))
	for _, e := range r.entries {
		all = append(all, e.project)
	}
	set := project.NewSet(all...)
	r.deps.Table.Store(set)
	r.count(set)
	wait.Wake(r.toPurge)
}

func (r *Registry) count(set *project.Set) {
	counts := map[project.State]int{project.Active: 0, project.Suspended: 0, project.Deleting: 0, project.Deleted: 0}
	for _, p := range set.All() {
		counts[p.State]++
	}
	for state, n := range counts {
		r.states.WithLabelValues(string(state)).Set(float64(n))
	}
}
