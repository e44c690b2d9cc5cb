package quota

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	reportInterval = time.Second
	callTimeout    = 3 * time.Second
	messageBytes   = 16 << 20 // enough for 700,000 places
)

// Deps has what a Quota needs of its node. All but Projects are required, and only Present may block.
type Deps struct {
	Cluster  *cluster.Cluster
	Projects *project.Table

	// Present reports whether a participant is in its room on any node. It is asked before a refusal for which the home's word is missing.
	Present func(context.Context, Place) bool
	// Recordings returns those that run on this node.
	Recordings func() []Place
	// Bytes returns the media that this node has exchanged with each project's clients since it started.
	Bytes func() map[mesh.Project]Bytes
	// Subscribers calls f for each client with the bit rates that it gets and wants, and gives it the ceiling that f returns. 0 is none, and
	// without one the rates need not be known.
	Subscribers func(f func(id mesh.Project, used, wish int64) (ceiling int64))
}

// Quota is this node's part in the limits of all projects. It is safe for concurrent use.
type Quota struct {
	deps    Deps
	metrics *metrics
	reports *cluster.Method[report, answer]
	census  *cluster.Method[mesh.Project, holdings]
	home    home
	wake    chan struct{}
	capping bool // Subscribers may have ceilings. It belongs to Run.

	following  sync.Mutex       // held while the recordings are read
	recordings map[Place]func() // guarded by following; each with its release

	mu       sync.Mutex
	accounts map[mesh.Project]*account // guarded by mu
	due      map[*account]bool         // guarded by mu; these have something to report
	number   uint64                    // guarded by mu; that of the latest report
	meter    meter                     // guarded by mu
}

// New adds the service to the cluster. Call it before the network runs.
func New(deps Deps, reg prometheus.Registerer) *Quota {
	q := &Quota{
		deps: deps, metrics: newMetrics(reg), home: home{books: map[mesh.Project]*book{}}, wake: make(chan struct{}, 1),
		recordings: map[Place]func(){}, accounts: map[mesh.Project]*account{}, due: map[*account]bool{},
		number: uint64(time.Now().UnixNano()), // #nosec G115 -- The reports of a restarted node follow those of its former process.
	}
	service := deps.Cluster.Service("quota", cluster.Limits{RequestBytes: messageBytes, AnswerBytes: messageBytes, Parallel: 4 * project.Max})
	q.reports = cluster.NewMethod(service, "report", callTimeout, q.home.answer)
	q.census = cluster.NewMethod(service, "census", callTimeout, q.answerCensus)
	deps.Cluster.Subscribe(func(cluster.Change) { q.reportAll(func(a *account) bool { return a.home != q.homeOf(a.id) }) })
	deps.Projects.Watch(q.setLimits)
	return q
}

// Run reports to the homes until ctx ends, and returns nil.
func (q *Quota) Run(ctx context.Context) error {
	var senders sync.WaitGroup
	defer senders.Wait()
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			q.tick(time.Now())
		case <-q.wake:
		}
		q.mu.Lock()
		for a := range q.due {
			if !a.sending {
				a.sending = true
				senders.Go(func() { q.send(ctx, a) })
			}
		}
		q.mu.Unlock()
	}
}

func (q *Quota) tick(now time.Time) {
	recordings, media := false, false
	for _, p := range q.deps.Projects.Current().All() {
		recordings, media = recordings || p.Limits.Recordings > 0, media || p.Limits.Mbit > 0
	}
	if recordings {
		q.followRecordings()
	}
	q.measure(media, now)
	q.home.tick(now, func(id mesh.Project) bool { return q.homeOf(id) == q.deps.Cluster.Self() })
	q.reportAll(func(*account) bool { return true })
}

// reportAll has the chosen accounts report, unless they have nothing to say.
func (q *Quota) reportAll(chosen func(*account) bool) {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, a := range q.accounts {
		if (a.after != 0 || a.active(now)) && chosen(a) {
			q.reportSoonLocked(a)
		}
	}
}

func (q *Quota) reportSoonLocked(a *account) {
	q.due[a] = true
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *Quota) setLimits(set *project.Set) {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range set.All() {
		limits := p.Limits.Quotas()
		if p.State.Gone() {
			limits = project.Limits{}
		}
		if q.accounts[p.ID] == nil && limits == (project.Limits{}) {
			continue
		}
		if a := q.accountLocked(p.ID); a.limits != limits {
			a.limits, a.version, a.stale = limits, p.Version, true
			if q.metrics.setLimits(p.ID, limits); limits.Mbit == 0 {
				a.ceiling, a.traffic = 0, traffic{}
			}
			if a.after != 0 || a.active(now) {
				q.reportSoonLocked(a)
			}
		}
		if p.State.Gone() {
			delete(q.accounts, p.ID)
		}
	}
}

func (q *Quota) accountLocked(id mesh.Project) *account {
	a := q.accounts[id]
	if a == nil {
		a = &account{id: id, held: newPlaces(), changed: map[key]bool{}}
		q.accounts[id] = a
	}
	return a
}

func (q *Quota) homeOf(id mesh.Project) mesh.NodeID {
	return q.deps.Cluster.Home("quota/" + id.String())
}
