package meter

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/db/writebehind"
	"github.com/meridian-sfu/meridian/internal/disk"
)

const (
	// keepDays is how long a row waits for the database. It is well below foldDays, because a row that came after the fold would count twice.
	keepDays = 90
	foldDays = 120
)

// writer is the state of the writes. Its fields belong to the write in progress, or to whoever has paused it.
type writer struct {
	*writebehind.Writer
	folded  string // latest day that this process has folded
	failing bool
	hasFile bool
	saved   uint64 // version of the rows in the file
}

// flush stores what has been used until now.
func (m *Meter) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hurry)
	defer cancel()
	m.count()
	return m.writer.Flush(ctx, m.allRows(ctx))
}

// allRows writes all that waits as one batch, so that a flush ends although counters keep growing.
func (m *Meter) allRows(ctx context.Context) writebehind.Batch {
	return func() (bool, error) { return false, m.write(ctx) }
}

// write passes the unstored rows to the database. They are in the file until it has taken them.
func (m *Meter) write(ctx context.Context) error {
	w := &m.writer
	m.save() // first, because a database that is away takes seconds to fail
	rows, _ := m.unstored.since(daysAgo(keepDays))
	err := m.store(ctx, rows)
	switch {
	case err != nil && !w.failing:
		m.log.Warn("usage not stored: this node keeps it, and tries again", "err", err)
	case err == nil && w.failing:
		m.log.Info("usage stored again")
	}
	if w.failing = err != nil; w.failing {
		m.save()
	} else if w.hasFile {
		w.hasFile = false
		_ = os.Remove(m.deps.File) // If it stays, its rows are written once more.
	}
	return err
}

func (m *Meter) store(ctx context.Context, rows []pending) error {
	if len(rows) > 0 && !m.stores() { // This node may not have learned of the projects yet.
		return ErrOff
	}
	for some := range slices.Chunk(rows, batchRows) {
		r, old := &sqldb.UsageRequest{Write: usageRows(some)}, daysAgo(foldDays)
		if old != m.writer.folded {
			r.Fold = old
		}
		if _, err := m.deps.Database(ctx, r); err != nil {
			return err
		}
		m.writer.folded = old
		m.unstored.stored(some)
	}
	return nil
}

func (m *Meter) save() {
	if m.stores() {
		m.count() // Run does not while it waits for a silent neighbour.
	}
	w := &m.writer
	rows, changes := m.unstored.since(daysAgo(keepDays))
	if len(rows) == 0 || w.hasFile && changes == w.saved {
		return
	}
	text, err := json.Marshal(batch{usageRows(rows)})
	if err == nil {
		err = disk.Replace(m.deps.File, text, 0o600)
	}
	if err != nil {
		m.log.Warn("usage not saved", "err", err)
		return
	}
	w.hasFile, w.saved = true, changes
}

func (m *Meter) load() {
	text, err := os.ReadFile(m.deps.File)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var b batch
	if err == nil {
		err = json.Unmarshal(text, &b)
	}
	if err == nil {
		err = m.take(&b)
	}
	if m.writer.hasFile = err == nil; err != nil {
		m.log.Error("saved usage not read: what no other node has of it is missing from the bills", "file", m.deps.File, "err", err)
	}
}

func daysAgo(days int) string { return dayOf(time.Now().UTC().AddDate(0, 0, -days)) }
