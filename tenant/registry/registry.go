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
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	putTimeout = 10 * time.Second // limits a change in Raft, with its repetitions
	askTimeout = 5 * time.Second  // limits a request to another node
	importPoll = 20 * time.Millisecond
)

// Config configures a Registry.
type Config struct {
	SealKey    string // encrypts records; if empty, no project can be changed
	OldSealKey string // only decrypts records; optional
}

// Deps holds what the node provides.
type Deps struct {
	Store   *kv.Store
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
	watcher  *kv.Watcher
	deleted  sync.Map // the *project.Project of each ID in the state Deleted
	states   *prometheus.GaugeVec
	changing chan struct{} // capacity 1; full during a change by this node
	toFollow chan struct{} // wakes follow
	toPurge  chan struct{} // wakes runDeletions
	followed atomic.Bool   // the table has been filled from Raft

	tell      *cluster.Method[kv.Record, struct{}]
	askKeys   *cluster.Method[struct{}, []string]
	askPurged *cluster.Method[struct{}, []mesh.Project]

	// The fields below are guarded by mu. It is held while the table is changed, so that sets are stored in order.
	mu       sync.Mutex
	entries  map[mesh.Project]entry            // of all projects; no change walks through them
	listed   map[mesh.Project]*project.Project // those of the next set
	learned  map[mesh.Project]time.Time        // when this node heard of a commit that its store lacks
	undone   map[mesh.Project]bool             // projects that Raft has taken back to an older version
	deleting map[mesh.Project]*deletion
	last     []lastPurge            // about in the order of their times
	unpurged map[mesh.Project]error // why the latest purge has failed
}

var _ project.Manager = (*Registry)(nil)

// New returns a registry, and fills the table from the node's copy, without keys. Call it before the network runs.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Registry, error) {
	r := &Registry{
		cfg: cfg, deps: deps, log: log,
		states: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "meridian_projects", Help: "Projects that this node knows, with the default one.",
		}, []string{"state"}),
		changing: make(chan struct{}, 1), toFollow: make(chan struct{}, 1), toPurge: make(chan struct{}, 1),
		watcher: deps.Store.Watch(keyPrefix), entries: map[mesh.Project]entry{},
		listed: map[mesh.Project]*project.Project{}, learned: map[mesh.Project]time.Time{},
		undone: map[mesh.Project]bool{}, deleting: map[mesh.Project]*deletion{}, unpurged: map[mesh.Project]error{},
	}
	var err error
	if r.keys, err = newKeyring(cfg.SealKey, cfg.OldSealKey); err != nil {
		return nil, fmt.Errorf("registry: seal key: %w", err)
	}
	if err := reg.Register(r.states); err != nil {
		return nil, fmt.Errorf("registry: %w", err)
	}
	r.count(deps.Table.Current(), 0)
	r.load()
	limits := cluster.Limits{RequestBytes: 4 * kv.MaxValueBytes, AnswerBytes: 1 << 20, Parallel: 64}
	service := deps.Cluster.Service("projects", limits)
	r.tell = cluster.NewMethod(service, "tell", askTimeout, r.answerTell)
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
	closed := slices.DeleteFunc(slices.Sorted(maps.Keys(r.listed)), func(id mesh.Project) bool {
		return r.entries[id].problem == nil
	})
	if len(closed) > 0 {
		say(true, "this node refuses the API keys of project %s (%d such projects in all), which it cannot open: %v", closed[0], len(closed), r.entries[closed[0]].problem)
	}
	if failed := slices.Sorted(maps.Keys(r.unpurged)); len(failed) > 0 {
		say(false, "the data of project %s is not deleted yet, and this node keeps trying: %v", failed[0], r.unpurged[failed[0]])
	}
	unsaved, unimported := r.deps.Store.Problems()
	if unsaved != nil {
		say(false, "this node's copy of the projects, ingresses and revocations is outdated, "+
			"and so is a backup of it: %v", unsaved)
	}
	if unimported != nil {
		say(true, "this node has projects or ingresses from a backup that Raft lacks, and keeps trying to import them: %v",
			unimported)
	}
	if undone := slices.Sorted(maps.Keys(r.undone)); len(undone) > 0 {
		say(true, "Raft has an older version of project %s than this node had (%d such projects in all): check its keys and state; any change of it ends this warning", undone[0], len(undone))
	}
	return list
}

// publishLocked stores the next set. That lists a deleted project for the last time, so that watchers see its end.
func (r *Registry) publishLocked() {
	set := project.NewSet(slices.Collect(maps.Values(r.listed))...).WithDeleted(func(id mesh.Project) *project.Project {
		found, _ := r.deleted.Load(id)
		p, _ := found.(*project.Project)
		return p
	})
	r.deps.Table.Store(set)
	r.count(set, len(r.entries)-len(r.listed))
	maps.DeleteFunc(r.listed, func(_ mesh.Project, p *project.Project) bool { return p.State == project.Deleted })
	wait.Wake(r.toPurge)
}

func (r *Registry) count(set *project.Set, unlisted int) {
	counts := map[project.State]int{project.Active: 0, project.Suspended: 0, project.Deleting: 0}
	counts[project.Deleted] = unlisted
	for _, p := range set.All() {
		counts[p.State]++
	}
	for state, n := range counts {
		r.states.WithLabelValues(string(state)).Set(float64(n))
	}
}
