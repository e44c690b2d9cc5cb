package meter

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/db/writebehind"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const maxUnstored = 100_000

// unstored has the rows that the database may lack: this node's, and copies of other nodes. It is safe for concurrent use.
type unstored struct {
	expired prometheus.Counter

	mu   sync.Mutex
	rows *writebehind.Queue[sqldb.UsageKey, *entry] // guarded by mu
}

type entry struct {
	used     sqldb.Used  // immutable
	own      bool        // counted by this process
	copiedTo mesh.NodeID // the node that has these figures
}

type pending = writebehind.Row[sqldb.UsageKey, *entry]

func usageRows(batch []pending) (rows []sqldb.UsageRow) {
	for _, r := range batch {
		rows = append(rows, sqldb.UsageRow{UsageKey: r.Key, Used: r.Value.used})
	}
	return rows
}

func newUnstored(reg prometheus.Registerer) *unstored {
	dropped := promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "meridian_project_usage_dropped_total", Help: "Usage rows that this node dropped before they were written to the database.",
	}, []string{"reason"})
	full := dropped.WithLabelValues("full")
	u := &unstored{expired: dropped.WithLabelValues("expired")}
	u.rows = writebehind.NewQueue[sqldb.UsageKey](writebehind.Config[*entry]{Limit: maxUnstored, Overflow: func(*entry) { full.Inc() }})
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_project_usage_unstored_rows", Help: "Usage rows queued for the database, including replicas held for other nodes.",
	}, func() float64 { return float64(u.len()) })
	return u
}

func (u *unstored) len() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.rows.Size()
}

// put adds a row, or raises its figures.
func (u *unstored) put(r sqldb.UsageRow, own bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if was, waits := u.rows.Get(r.UsageKey); waits {
		r.Used = r.Max(was.used)
	}
	u.rows.Put(r.UsageKey, &entry{used: r.Used, own: own})
}

// since returns the rows from a day on, and drops the older ones. The number changes with each put.
func (u *unstored) since(day string) (rows []pending, changes uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expired.Add(float64(u.rows.DeleteFunc(func(key sqldb.UsageKey) bool { return key.Day < day })))
	rows, _ = u.rows.Take(nil)
	return rows, u.rows.Version()
}

// stored forgets rows that have not been put again meanwhile.
func (u *unstored) stored(rows []pending) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rows.Ack(rows...)
}

// adopt makes all rows own ones, so that a node which stops also passes on what it keeps for others.
func (u *unstored) adopt() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, e := range u.rows.All() {
		e.own, e.copiedTo = true, ""
	}
}

// missingAt returns the own rows that a node lacks.
func (u *unstored) missingAt(node mesh.NodeID) (rows []sqldb.UsageRow) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for key, e := range u.rows.All() {
		if e.own && e.copiedTo != node {
			rows = append(rows, sqldb.UsageRow{UsageKey: key, Used: e.used})
		}
	}
	return rows
}

// copied notes that a node has rows, unless they have grown meanwhile.
func (u *unstored) copied(node mesh.NodeID, rows []sqldb.UsageRow) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, r := range rows {
		if e, waits := u.rows.Get(r.UsageKey); waits && e.used == r.Used {
			e.copiedTo = node
		}
	}
}
