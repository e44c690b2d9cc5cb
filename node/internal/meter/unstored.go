package meter

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/internal/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const maxUnstored = 100_000

// unstored has the rows that the database may lack: this node's, and copies of other nodes. It is safe for concurrent use.
type unstored struct {
	full, expired prometheus.Counter

	mu      sync.Mutex
	rows    map[sqldb.UsageKey]entry // guarded by mu
	changes uint64                   // guarded by mu
}

type entry struct {
	used     sqldb.Used
	own      bool        // This process has counted it.
	copiedTo mesh.NodeID // That node has these figures.
}

func newUnstored(reg prometheus.Registerer) *unstored {
	dropped := promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "meridian_project_usage_dropped_total", Help: "Rows of usage that this node has given up before the database had them.",
	}, []string{"reason"})
	u := &unstored{full: dropped.WithLabelValues("full"), expired: dropped.WithLabelValues("expired"), rows: map[sqldb.UsageKey]entry{}}
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_project_usage_unstored_rows", Help: "Rows of usage that wait for the database, with the copies for other nodes.",
	}, func() float64 { return float64(u.len()) })
	return u
}

func (u *unstored) len() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.rows)
}

// put adds a row, or raises its figures.
func (u *unstored) put(r sqldb.UsageRow, own bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	was, known := u.rows[r.UsageKey]
	if !known && len(u.rows) >= maxUnstored {
		u.full.Inc()
		return
	}
	u.rows[r.UsageKey] = entry{used: r.Max(was.used), own: own}
	u.changes++
}

// since returns the rows from a day on, and drops the older ones. The number changes with each put.
func (u *unstored) since(day string) (rows []sqldb.UsageRow, changes uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for key, e := range u.rows {
		if key.Day >= day {
			rows = append(rows, sqldb.UsageRow{UsageKey: key, Used: e.used})
			continue
		}
		delete(u.rows, key)
		u.expired.Inc()
	}
	return rows, u.changes
}

// stored forgets rows that have not grown meanwhile.
func (u *unstored) stored(rows []sqldb.UsageRow) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, r := range rows {
		if u.rows[r.UsageKey].used == r.Used {
			delete(u.rows, r.UsageKey)
		}
	}
}

// adopt makes all rows own ones, so that a node which stops also passes on what it keeps for others.
func (u *unstored) adopt() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for key, e := range u.rows {
		u.rows[key] = entry{used: e.used, own: true}
	}
}

// missingAt returns the own rows that a node lacks.
func (u *unstored) missingAt(node mesh.NodeID) (rows []sqldb.UsageRow) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for key, e := range u.rows {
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
		if e, waits := u.rows[r.UsageKey]; waits && e.used == r.Used {
			e.copiedTo = node
			u.rows[r.UsageKey] = e
		}
	}
}
