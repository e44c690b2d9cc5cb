package db

import (
	"cmp"
	"context"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
)

// Wrote notes a write to the engine of Local, which the next checkpoint then covers.
func (d *DB) Wrote() { d.written.Add(1) }

// Checkpoint outdates each copy of the SQLite file that lacks a write so far. Concurrent callers share one checkpoint.
func (d *DB) Checkpoint(ctx context.Context) error {
	if d.IsPostgres() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, RaftTimeout)
	defer cancel()
	needed := d.written.Load()
	return d.checkpointing.Do(ctx, func() error {
		d.mu.Lock()
		engine, stamp := d.engine, d.stamp
		d.mu.Unlock()
		written := d.written.Load()
		switch {
		case d.checkpointed >= needed:
			return nil
		case engine == nil || !d.hosts(d.Placement()) || d.Placement().disowns(stamp) != "":
			return sqldb.ErrMissing
		}
		next := sqldb.Stamp{Created: stamp.Created, Checkpoint: cmp.Or(stamp.Checkpoint+1, 1)}
		if err := sqldb.SetStamp(ctx, engine, next); err != nil {
			return err
		}
		d.mu.Lock()
		if d.engine == engine {
			d.stamp = next
		}
		d.mu.Unlock()
		var disowned error
		err := d.place(ctx, func(p *Placement) {
			if d.hosts(*p) && p.disowns(next) == "" {
				p.Adopted, p.Checkpoint = adoptedAt(next), next.Checkpoint
			} else {
				disowned = sqldb.ErrMissing
			}
		})
		if err = cmp.Or(err, disowned); err == nil {
			d.checkpointed = written
		}
		return err
	})
}
