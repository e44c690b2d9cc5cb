package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps a mesh from going on with an empty or outdated database. Only the first database is created by a node; any later one by an operator.
//
// The SQLite file has a stamp, which its host compares with the placement before each request. A file that was created after the mesh had one, or
// that lacks a checkpoint, is moved aside. Restores and copies have no stamp, so the file of an operator is adopted.

const asideDir = "aside"

// adoptedAt returns when a file was adopted, or 0 if a node has created it. The time in a stamp is odd for the former, and even for the latter.
// Adoptions are ordered by time, because a restored node may adopt its file in a Raft group of its own.
func adoptedAt(s sqldb.Stamp) uint32 { return s.Created * (s.Created % 2) }

// disowns returns why a file is not the mesh's database, or "".
func (p Placement) disowns(s sqldb.Stamp) string {
	switch {
	case s.Created == 0 || p.Host.Node == "":
	case adoptedAt(s) == 0 && int64(s.Created) > p.Host.Since.Unix():
		return "unrelated"
	case p.outdates(adoptedAt(s), s.Checkpoint):
		return "outdated"
	}
	return ""
}

// openOrBegin opens the database. It creates it only if the mesh has never had one.
func (d *DB) openOrBegin(ctx context.Context) (sqldb.Engine, sqldb.Stamp, error) {
	cfg := d.cfg.engine()
	if cfg.Dial = d.deps.Dial; cfg.Postgres != "" {
		engine, err := d.openPostgres(ctx, cfg)
		return engine, sqldb.Stamp{}, err
	}
	if err := d.awaitCaughtUp(ctx); err != nil {
		return nil, sqldb.Stamp{}, err
	}
	engine, err := sqldb.Open(ctx, cfg)
	if errors.Is(err, sqldb.ErrMissing) {
		if err = d.beginSQLite(ctx, cfg.File); err == nil {
			engine, err = sqldb.Open(ctx, cfg)
		}
	}
	if err != nil {
		return nil, sqldb.Stamp{}, d.explain(err, cfg)
	}
	stamp, err := d.register(ctx, engine)
	why := d.Placement().disowns(stamp)
	if err == nil && why == "" {
		return engine, stamp, nil
	}
	if err = errors.Join(err, engine.Close()); err == nil {
		err = cmp.Or(d.moveAside(cfg.File, why), sqldb.ErrMissing)
	}
	return nil, sqldb.Stamp{}, d.explain(err, cfg)
}

func (d *DB) openPostgres(ctx context.Context, cfg sqldb.Config) (sqldb.Engine, error) {
	had := d.Placement().Placed() // Later news may be of a database that another node has just created.
	engine, err := sqldb.Open(ctx, cfg)
	if errors.Is(err, sqldb.ErrMissing) && !had {
		if err := d.awaitCaughtUp(ctx); err != nil {
			return nil, err
		}
		cfg.Create = !d.Placement().Placed()
		engine, err = sqldb.Open(ctx, cfg)
	}
	if err == nil {
		d.learn(Placement{Had: true})
	}
	return engine, d.explain(err, cfg)
}

// beginSQLite creates the first file of a mesh.
func (d *DB) beginSQLite(ctx context.Context, file string) error {
	switch {
	case d.Placement().Placed():
		return sqldb.ErrMissing
	case !d.cluster.Quorum():
		return errors.New("the mesh needs a quorum to choose the node for its database: start most of the voters")
	}
	return d.interimFile.promote(ctx, file, sqldb.Stamp{Created: uint32(d.now().Unix()) &^ 1, Checkpoint: 1})
}

// register stamps a file that has no stamp, and makes this node the host if the mesh has none. It returns the stamp.
func (d *DB) register(ctx context.Context, engine sqldb.Engine) (sqldb.Stamp, error) {
	stamp, err := sqldb.ReadStamp(ctx, engine)
	if err == nil && stamp.Created == 0 {
		stamp = sqldb.Stamp{Created: max(uint32(d.now().Unix()), d.Placement().Adopted+1) | 1, Checkpoint: 1}
		err = sqldb.SetStamp(ctx, engine, stamp)
	}
	if err != nil || d.Placement().Host.Node != "" {
		return stamp, err
	}
	since := d.now()
	if adoptedAt(stamp) == 0 {
		since = time.Unix(int64(stamp.Created), 0).UTC()
	}
	err = d.place(ctx, func(p *Placement) {
		if p.Host.Node == "" {
			p.Host, p.Checkpoint, p.Had = host{d.self, since}, stamp.Checkpoint, true
		}
	})
	return stamp, err
}

// moveAside keeps a closed file for the operator.
func (d *DB) moveAside(file, why string) error {
	to := filepath.Join(d.cfg.Dir, asideDir, time.Now().UTC().Format("20060102-150405-")+why+".db")
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	d.log.Error("this node's SQLite file is not the mesh's calls database, and is moved aside", "reason", why, "file", to)
	return os.Rename(file, to)
}

// explain adds the cause and the way out to sqldb.ErrMissing.
func (d *DB) explain(err error, cfg sqldb.Config) error {
	if !errors.Is(err, sqldb.ErrMissing) {
		return err
	}
	lack := "node " + string(d.self) + " has no " + cfg.File
	if cfg.Postgres != "" {
		lack = "the database in calls.database has no tables"
	} else if aside, _ := fs.Glob(os.DirFS(d.cfg.Dir), asideDir+"/*.db"); len(aside) > 0 { // The pattern is valid.
		lack += ", only " + aside[len(aside)-1]
	}
	return fmt.Errorf("%w: this mesh has had one, but %s. Restore the backup, or begin an empty one with 'meridian new-database' on node %s",
		sqldb.ErrMissing, lack, d.self)
}

// Create creates an empty database in place of a missing one. The node self may be running. It fails if there is a database, or if another node
// hosts the SQLite file.
func Create(ctx context.Context, c Config, self mesh.NodeID) error {
	node := cmp.Or(c.Node, readPlacement(c.Dir).Host.Node)
	if c.Postgres == "" && node != "" && node != self {
		return fmt.Errorf("node %s keeps the calls database: run this there, or first set calls.database_node to %s on all nodes", node, self)
	}
	cfg := c.engine()
	engine, err := sqldb.Open(ctx, cfg)
	if err == nil {
		return errors.Join(errors.New("the calls database is not missing, and stays as it is"), engine.Close())
	}
	if cfg.Create = errors.Is(err, sqldb.ErrMissing); cfg.Create {
		engine, err = sqldb.Open(ctx, cfg)
	}
	if err != nil {
		return err
	}
	return engine.Close()
}
