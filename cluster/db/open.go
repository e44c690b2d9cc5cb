package db

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Local returns the engine, unless another node keeps the SQLite file.
func (d *DB) Local(ctx context.Context) (engine sqldb.Engine, err error) {
	if cmp.Or(d.Host(), d.self) == d.self {
		engine, err = d.opened(ctx)
	}
	if node := d.Host(); node != "" && node != d.self { // Another candidate may have been faster.
		return nil, fmt.Errorf("it does not keep the database, node %s does: calls.database_node must be the same on all nodes", node)
	}
	return engine, err
}

// Opened returns the engine if it is open and is the mesh's database, or else nil.
func (d *DB) Opened() sqldb.Engine {
	p := d.Placement()
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.disowns(d.stamp) != "" {
		return nil
	}
	return d.engine
}

// opened returns the engine. Opening it continues when ctx ends, since a migration may take longer than a request waits.
func (d *DB) opened(ctx context.Context) (sqldb.Engine, error) {
	if engine := d.Opened(); engine != nil {
		return engine, nil
	}
	d.mu.Lock()
	if d.opening == nil {
		if err := d.ctx.Err(); err != nil {
			d.mu.Unlock()
			return nil, err
		}
		d.opening = make(chan struct{})
		go d.open() // close waits for it
	}
	opening := d.opening
	d.mu.Unlock()
	select {
	case <-opening:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.engine == nil {
		return nil, cmp.Or(d.openErr, context.Canceled)
	}
	return d.engine, nil
}

func (d *DB) open() {
	ctx, cancel := context.WithTimeout(d.ctx, OpenTimeout)
	defer cancel()
	var err error
	if d.Opened() == nil {
		d.setEngine(nil, sqldb.Stamp{})
		var engine sqldb.Engine
		var stamp sqldb.Stamp
		if engine, stamp, err = d.openOrBegin(ctx); err == nil {
			d.setEngine(engine, stamp)
			wait.Wake(d.reopened)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.opening)
	d.openErr, d.opening = err, nil
}

// setEngine replaces the engine, and closes the former one.
func (d *DB) setEngine(engine sqldb.Engine, stamp sqldb.Stamp) {
	if stamp.Created != 0 { // The last process may have written after its last checkpoint.
		d.written.Add(1)
	}
	d.mu.Lock()
	former := d.engine
	d.engine, d.stamp = engine, stamp
	d.mu.Unlock()
	if former != nil {
		_ = former.Close() // nothing can be done about an error
	}
}

// close is called after d.ctx has ended.
func (d *DB) close() {
	d.mu.Lock()
	opening := d.opening
	d.mu.Unlock()
	if opening != nil {
		<-opening
	}
	d.interimFile.close()
	d.setEngine(nil, sqldb.Stamp{})
}

// Dump writes all rows of the database as they were at one moment. With SQLite, only the node that keeps the file can do that.
func (d *DB) Dump(ctx context.Context, w io.Writer) (sqldb.Summary, error) {
	opening, cancel := context.WithTimeout(ctx, OpenTimeout)
	defer cancel()
	engine, err := d.Local(opening)
	if err != nil {
		return sqldb.Summary{}, err
	}
	return engine.Dump(ctx, w)
}

// Reopened has a value after this node has opened the database. It is for one reader.
func (d *DB) Reopened() <-chan struct{} { return d.reopened }
