package meter

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// ErrOff means that the mesh has neither a database nor a project, so that usage is in the metrics only.
var ErrOff = errors.New("this mesh stores no usage")

// A request to the database covers so many days, so that its statement is short and its answer fits into a message.
const (
	daysOfOne = 31
	daysOfAll = 7
)

// Report is what projects have used.
type Report struct {
	Rows []sqldb.UsageRow // one for each day, project and region with any use, in that order
	// Missing has the nodes that may not have stored what they had counted a second before the request.
	Missing []mesh.Missing
}

// flushes lets the requests of one second share a flush of all nodes.
type flushes struct {
	mu      wait.Mutex     // held during a flush
	began   time.Time      // guarded by mu
	missing []mesh.Missing // guarded by mu; replaced, never changed
}

// Report returns the usage of a project, or of all if that is nil, from the day of first to that of last. Errors: ErrOff, and those of the database.
func (m *Meter) Report(ctx context.Context, p *mesh.Project, first, last time.Time) (*Report, error) {
	if !m.stores() {
		return nil, ErrOff
	}
	report, days := new(Report), daysOfOne
	for _, node := range m.flushAll(ctx) {
		if node.LastSeen.IsZero() || dayOf(node.LastSeen) >= dayOf(first) { // Otherwise it has counted nothing since.
			report.Missing = append(report.Missing, node)
		}
	}
	if p == nil {
		days = daysOfAll
	}
	for from := first.UTC(); dayOf(from) <= dayOf(last); from = from.AddDate(0, 0, days) {
		q := &sqldb.UsageQuery{From: dayOf(from), To: min(dayOf(from.AddDate(0, 0, days-1)), dayOf(last)), Project: p}
		out, err := m.deps.Database(ctx, &sqldb.UsageRequest{Sum: q})
		if err != nil {
			return nil, err
		}
		report.Rows = append(report.Rows, out.Sums...)
	}
	return report, nil
}

// flushAll returns the nodes that have not flushed. It takes at most two flushes, which do not end with ctx, because others share them.
func (m *Meter) flushAll(ctx context.Context) []mesh.Missing {
	f, asked := &m.flushes, time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if asked.Sub(f.began) >= countInterval {
		f.began = time.Now()
		_, f.missing = m.flushing.Gather(context.WithoutCancel(ctx), new(struct{}))
	}
	return f.missing
}

func (m *Meter) answerFlush(ctx context.Context, _ mesh.NodeID, _ *struct{}) (*struct{}, error) {
	return nil, m.flush(ctx)
}
