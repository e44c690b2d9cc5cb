package registry

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	putTimeout = 10 * time.Second // limits a change in Raft, with its repetitions
	askTimeout = 5 * time.Second  // limits a request to another node
)

// Config configures a Registry.
type Config struct {
	SealKey    string // encrypts records; if empty, no project can be changed
	OldSealKey string // only decrypts records; optional
	File       string // path of this node's copy of the records
}

// Store keeps records for the whole mesh. It is an *raft.Ownership.
type Store interface {
	Put(ctx context.Context, r raft.Record) error
	Sync(ctx context.Context) error
	CaughtUp() bool
	Records() (all []raft.Record, known bool, changed <-chan struct{})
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
	changing chan struct{} // capacity 1; full during a change by this node
	toFollow chan struct{} // wakes follow
	toPurge  chan struct{} // wakes runDeletions
	followed atomic.Bool   // the table has been filled from Raft

	tell      *cluster.Method[raft.Record, struct{}]
	askKeys   *cluster.Method[struct{}, []string]
	askPurged *cluster.Method[struct{}, []mesh.Project]

	mu         sync.Mutex             // held while the table is changed, so that sets are stored in order
	entries    map[mesh.Project]entry // guarded by mu
	purges     map[mesh.Project]int   // guarded by mu; how many purges of each project have succeeded on this node
	unpurged   map[mesh.Project]error // guarded by mu; why the latest purge has failed
	unsaved    error                  // guarded by mu; why the file is outdated
	unimported error                  // guarded by mu; why Raft still lacks a project
	undone     map[mesh.Project]bool  // guarded by mu; projects that Raft has taken back to an older version
}

var _ project.Manager = (*Registry)(nil)

// New returns a registry, and fills the table from the file, without keys. Call it before the network runs.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Registry, error) {
	r := &Registry{
		cfg: cfg, deps: deps, log: log,
		states: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "meridian_projects", Help: "Projects that this node knows, with the default one.",
		}, []string{"state"}),
		changing: make(chan struct{}, 1), toFollow: make(chan struct{}, 1), toPurge: make(chan struct{}, 1),
		entries: map[mesh.Project]entry{}, purges: map[mesh.Project]int{}, unpurged: map[mesh.Project]error{}, undone: map[mesh.Project]bool{},
	}
	var err error
	if r.keys, err = newKeyring(cfg.SealKey, cfg.OldSealKey); err != nil {
		return nil, fmt.Errorf("registry: seal key: %w", err)
	}
	if err := reg.Register(r.states); err != nil {
		return nil, fmt.Errorf("registry: %w", err)
	}
	r.count(deps.Table.Current())
	if err := r.load(); err != nil {
		log.Error("the node's copy of the projects is not read: it waits for those in Raft", "err", err)
	}
	service := deps.Cluster.Service("projects", cluster.Limits{RequestBytes: 4 * raft.MaxRecordBytes, AnswerBytes: 1 << 20, Parallel: 64})
	r.tell = cluster.NewMethod(service, "tell", askTimeout, func(_ context.Context, _ mesh.NodeID, record *raft.Record) (*struct{}, error) {
		r.learn(*record)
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

// CaughtUp reports whether the table has all changes that were made before this node started. It does not block.
func (r *Registry) CaughtUp() bool { return r.followed.Load() && r.deps.Store.CaughtUp() }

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
	if r.unimported != nil {
		say(true, "this node has projects from a backup that Raft lacks, and keeps trying to import them: %v", r.unimported)
	}
	if undone := slices.Sorted(maps.Keys(r.undone)); len(undone) > 0 {
		say(true, "Raft has an older version of project %s than this node had (%d such projects in all): check its keys and state; any change of it ends this warning", undone[0], len(undone))
	}
	return list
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
