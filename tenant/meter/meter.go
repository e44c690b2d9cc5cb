package meter

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/db/writebehind"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	countInterval = time.Second
	// idleInterval takes its place while nothing is stored. Only the metrics need counts then, and they count for themselves.
	idleInterval  = time.Minute
	writeInterval = 10 * time.Second
	// hurry limits a copy, and a write that a request or the end of the process waits for.
	hurry = 2 * time.Second
)

// Reading is what a project uses of this node. All but Participants count from the start of the process, and may wrap around.
type Reading struct {
	Participants                  int
	Connected, Direct, Recorded   time.Duration
	BytesIn, BytesOut, Recordings uint64
}

// Deps has the other parts of the node.
type Deps struct {
	Cluster  *cluster.Cluster
	Projects *project.Table
	Region   mesh.Region
	File     string // for the rows that the database has not taken

	// Read must not call the meter.
	Read func() map[mesh.Project]Reading
	// Database creates the database if the mesh has none. HasDatabase must not block.
	Database    func(context.Context, *sqldb.UsageRequest) (*sqldb.UsageResponse, error)
	HasDatabase func() bool
}

// Meter counts for one node. It is safe for concurrent use.
type Meter struct {
	deps     Deps
	log      *slog.Logger
	copying  *cluster.Method[batch, struct{}]
	flushing *cluster.Method[struct{}, struct{}]
	unstored *unstored
	writer   writer
	flushes  flushes

	mu       sync.Mutex
	accounts map[mesh.Project]*account // guarded by mu
	day      string                    // guarded by mu; that of the latest count
	counter  string                    // guarded by mu; drawn for each day, so that a clock which goes back overwrites nothing
}

// account has the counts of one project.
type account struct {
	counted      Reading // included in the totals
	pushes       int64   // not yet in the totals
	today, total sqldb.Used
	queued       sqldb.Used // today as last put into the unstored rows; behind until this node learns that the mesh stores usage
}

// New adds the meter's methods to the cluster, and reads its file.
func New(deps Deps, log *slog.Logger, reg prometheus.Registerer) *Meter {
	m := &Meter{
		deps: deps, log: log, unstored: newUnstored(reg), accounts: map[mesh.Project]*account{}, day: dayOf(time.Now()), counter: rand.Text(),
		writer: writer{Writer: writebehind.NewWriter()}, flushes: flushes{mu: wait.NewMutex()},
	}
	service := deps.Cluster.Service("meter", cluster.Limits{RequestBytes: 1 << 20, AnswerBytes: 1 << 10, Parallel: 8})
	m.copying = cluster.NewMethod(service, "copy", hurry, m.takeCopy)
	m.flushing = cluster.NewMethod(service, "flush", hurry, m.answerFlush)
	m.load()
	reg.MustRegister(collector{m})
	return m
}

// Run counts until ctx ends. Then it leaves what it has counted with the database, or else in its file and with its neighbour.
func (m *Meter) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() {
		m.writer.Run(ctx, writebehind.Schedule{Interval: writeInterval, Retry: &wait.Backoff{Min: writeInterval, Max: writeInterval}}, m.allRows(ctx))
	})
	// Counts are at whole seconds, so that one of them is at midnight.
	for counted := time.Now(); wait.For(ctx, time.Until(time.Now().Truncate(countInterval).Add(countInterval))); {
		if m.stores() || time.Since(counted) >= idleInterval {
			counted = time.Now()
			m.count()
			m.copy(ctx)
		}
	}
	wg.Wait()
	ctx = context.WithoutCancel(ctx)
	if err := m.flush(ctx); err != nil {
		m.unstored.adopt()
		m.copy(ctx)
		resume := m.writer.Pause() // The flush may have waited for its turn in vain.
		m.save()
		resume()
	}
	return nil
}

// Pushed counts a push that a service has accepted.
func (m *Meter) Pushed(p mesh.Project) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.accountLocked(p).pushes++
}

// stores reports whether usage goes to the database. A mesh that uses neither calls nor projects must not get one for this, because it would depend
// on the node that keeps it.
func (m *Meter) stores() bool {
	projects := m.deps.Projects.Current()
	return len(projects.All()) > 1 || projects.Of(mesh.DefaultProject).Version > 0 || m.deps.HasDatabase()
}

// count adds what has been used since the latest count to the day of that count.
func (m *Meter) count() {
	stores := m.stores()
	m.mu.Lock()
	defer m.mu.Unlock()
	readings := m.deps.Read() // Under the lock no reading overtakes another.
	for p := range readings {
		m.accountLocked(p)
	}
	for p, a := range m.accounts {
		more := a.advance(readings[p])
		if a.total, a.today = a.total.Plus(more), a.today.Plus(more); stores && a.today != a.queued {
			a.queued = a.today
			m.unstored.put(sqldb.UsageRow{UsageKey: sqldb.UsageKey{Day: m.day, Project: p, Region: m.deps.Region, Counter: m.counter}, Used: a.today}, true)
		}
	}
	if day := dayOf(time.Now()); day != m.day {
		m.day, m.counter = day, rand.Text()
		for _, a := range m.accounts {
			a.today, a.queued = sqldb.Used{}, sqldb.Used{}
		}
	}
}

func (m *Meter) accountLocked(p mesh.Project) *account {
	if m.accounts[p] == nil {
		m.accounts[p] = new(account)
	}
	return m.accounts[p]
}

// advance returns what a reading adds. Parts of a millisecond are left for the next one.
func (a *account) advance(r Reading) sqldb.Used {
	was := a.counted
	connected, recorded := (r.Connected - was.Connected).Truncate(time.Millisecond), (r.Recorded - was.Recorded).Truncate(time.Millisecond)
	direct := (r.Direct - was.Direct).Truncate(time.Millisecond)
	more := sqldb.Used{
		ConnectedMs: connected.Milliseconds(), BytesIn: int64(r.BytesIn - was.BytesIn), BytesOut: int64(r.BytesOut - was.BytesOut),
		Recordings: int64(r.Recordings - was.Recordings), RecordedMs: recorded.Milliseconds(), Pushes: a.pushes, DirectMs: direct.Milliseconds(),
	}
	r.Connected, r.Direct, r.Recorded = was.Connected+connected, was.Direct+direct, was.Recorded+recorded
	a.counted, a.pushes = r, 0
	return more
}

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }
