package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps a mesh from going on with an empty or outdated database. Only the first database is created by a node; any later one by an operator.
//
// The SQLite file has a stamp, which its keeper compares with the placement before each request. A file that was created after the mesh had one, or
// that lacks a checkpoint, is moved aside. Restores and copies have no stamp, so the file of an operator is adopted.

const asideDir = "aside"

// adoptedAt returns when a file was adopted, or 0 if a node has created it. The time in a stamp is odd for the former, and even for the latter.
// Adoptions are ordered by time, because a restored node may adopt its file in a Raft group of its own.
func adoptedAt(s store.Stamp) uint32 { return s.Created * (s.Created % 2) }

// disowns returns why a file is not the mesh's database, or "".
func (p placement) disowns(s store.Stamp) string {
	switch {
	case s.Created == 0 || p.Keeper.Node == "":
	case adoptedAt(s) == 0 && int64(s.Created) > p.Keeper.Since.Unix():
		return "unrelated"
	case p.outdates(adoptedAt(s), s.Checkpoint):
		return "outdated"
	}
	return ""
}

// openOrBegin opens the database. It creates it only if the mesh has never had one.
func (d *database) openOrBegin(ctx context.Context) (*store.Store, store.Stamp, error) {
	cfg := storeConfig(&d.s.cfg, d.s.deps.Dir)
	if cfg.Dial = d.s.deps.DialDatabase; cfg.Postgres != "" {
		st, err := d.openPostgres(ctx, cfg)
		return st, store.Stamp{}, err
	}
	if err := d.awaitCaughtUp(ctx); err != nil {
		return nil, store.Stamp{}, err
	}
	st, err := store.Open(ctx, cfg)
	if errors.Is(err, store.ErrMissing) {
		if err = d.beginSQLite(ctx, cfg.File); err == nil {
			st, err = store.Open(ctx, cfg)
		}
	}
	if err != nil {
		return nil, store.Stamp{}, d.explain(err, cfg)
	}
	stamp, err := d.register(ctx, st)
	why := d.placement().disowns(stamp)
	if err == nil && why == "" {
		return st, stamp, nil
	}
	if err = errors.Join(err, st.Close()); err == nil {
		err = cmp.Or(d.moveAside(cfg.File, why), store.ErrMissing)
	}
	return nil, store.Stamp{}, d.explain(err, cfg)
}

func (d *database) openPostgres(ctx context.Context, cfg store.Config) (*store.Store, error) {
	had := d.placement().placed() // Later news may be of a database that another node has just created.
	st, err := store.Open(ctx, cfg)
	if errors.Is(err, store.ErrMissing) && !had {
		if err := cmp.Or(d.awaitCaughtUp(ctx), d.askLastRelease(ctx)); err != nil {
			return nil, err
		}
		cfg.Create = !d.placement().placed()
		st, err = store.Open(ctx, cfg)
	}
	if err == nil {
		d.learn(placement{Had: true})
	}
	return st, d.explain(err, cfg)
}

// beginSQLite creates the first file of a mesh.
func (d *database) beginSQLite(ctx context.Context, file string) error {
	if !d.placement().placed() {
		if err := d.askLastRelease(ctx); err != nil {
			return err
		}
	}
	switch {
	case d.placement().placed():
		return store.ErrMissing
	case !d.s.cluster.Quorum():
		return errors.New("the mesh needs a quorum to choose the node for its database: start most of the voters")
	}
	return d.interimFile.promote(ctx, file, store.Stamp{Created: uint32(d.s.Now().Unix()) &^ 1, Checkpoint: 1})
}

// register stamps a file that has no stamp, and makes this node the keeper if the mesh has none. It returns the stamp.
func (d *database) register(ctx context.Context, st *store.Store) (store.Stamp, error) {
	stamp, err := st.Stamp(ctx)
	if err == nil && stamp.Created == 0 {
		stamp = store.Stamp{Created: max(uint32(d.s.Now().Unix()), d.placement().Adopted+1) | 1, Checkpoint: 1}
		err = st.SetStamp(ctx, stamp)
	}
	if err != nil || d.placement().Keeper.Node != "" {
		return stamp, err
	}
	since := d.s.Now()
	if adoptedAt(stamp) == 0 {
		since = time.Unix(int64(stamp.Created), 0).UTC()
	}
	err = d.place(ctx, func(p *placement) {
		if p.Keeper.Node == "" {
			p.Keeper, p.Checkpoint, p.Had = keeper{d.s.self, since}, stamp.Checkpoint, true
		}
	})
	d.tellLastRelease(false, d.s.cluster.Others()...)
	return stamp, err
}

// moveAside keeps a closed file for the operator.
func (d *database) moveAside(file, why string) error {
	to := filepath.Join(d.s.deps.Dir, asideDir, time.Now().UTC().Format("20060102-150405-")+why+".db")
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	d.s.log.Error("this node's SQLite file is not the mesh's calls database, and is moved aside", "reason", why, "file", to)
	return os.Rename(file, to)
}

// explain adds the cause and the way out to store.ErrMissing.
func (d *database) explain(err error, cfg store.Config) error {
	if !errors.Is(err, store.ErrMissing) {
		return err
	}
	lack := "node " + string(d.s.self) + " has no " + cfg.File
	if cfg.Postgres != "" {
		lack = "the database in calls.database has no tables"
	} else if aside, _ := fs.Glob(os.DirFS(d.s.deps.Dir), asideDir+"/*.db"); len(aside) > 0 { // The pattern is valid.
		lack += ", only " + aside[len(aside)-1]
	}
	return fmt.Errorf("%w: this mesh has had one, but %s. Restore the backup, or begin an empty one with 'meridian new-database' on node %s",
		store.ErrMissing, lack, d.s.self)
}

// checkpoint outdates each copy of the SQLite file that lacks a write so far. Concurrent callers share one checkpoint.
func (d *database) checkpoint(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	needed := d.written.Load()
	return d.checkpointing.do(ctx, func() error {
		d.mu.Lock()
		st, stamp := d.store, d.stamp
		d.mu.Unlock()
		written := d.written.Load()
		switch {
		case d.checkpointed >= needed:
			return nil
		case st == nil || !d.keeps(d.placement()) || d.placement().disowns(stamp) != "":
			return store.ErrMissing
		}
		next := store.Stamp{Created: stamp.Created, Checkpoint: cmp.Or(stamp.Checkpoint+1, 1)}
		if err := st.SetStamp(ctx, next); err != nil {
			return err
		}
		d.mu.Lock()
		if d.store == st {
			d.stamp = next
		}
		d.mu.Unlock()
		var disowned error
		err := d.place(ctx, func(p *placement) {
			if d.keeps(*p) && p.disowns(next) == "" {
				p.Adopted, p.Checkpoint = adoptedAt(next), next.Checkpoint
			} else {
				disowned = store.ErrMissing
			}
		})
		if err = cmp.Or(err, disowned); err == nil {
			d.checkpointed = written
		}
		return err
	})
}

// needsCheckpoint reports whether an answer has to wait for a checkpoint, because it takes a right away or is the base of a bill.
func needsCheckpoint(r *store.Request, out *store.Response) bool {
	return r.Update != nil && restricts(r.Update, out) || r.Erase != "" || r.Links != nil && (r.Links.Remove || r.Links.Change != nil) ||
		r.Usage != nil && r.Usage.Sum != nil
}

func storeConfig(c *Config, dir string) store.Config {
	return store.Config{Postgres: c.Database, File: filepath.Join(dir, databaseFile)}
}

// NewDatabase creates an empty database in place of a missing one. dir is Deps.Dir of the node self, which may be running. It fails if there is a
// database, or if another node keeps the SQLite file.
func NewDatabase(ctx context.Context, c Config, self mesh.NodeID, dir string) error {
	node := cmp.Or(c.DatabaseNode, readPlacement(dir).Keeper.Node)
	if c.Database == "" && node != "" && node != self {
		return fmt.Errorf("node %s keeps the calls database: run this there, or first set calls.database_node to %s on all nodes", node, self)
	}
	cfg := storeConfig(&c, dir)
	st, err := store.Open(ctx, cfg)
	if err == nil {
		return errors.Join(errors.New("the calls database is not missing, and stays as it is"), st.Close())
	}
	if cfg.Create = errors.Is(err, store.ErrMissing); cfg.Create {
		st, err = store.Open(ctx, cfg)
	}
	if err != nil {
		return err
	}
	return st.Close()
}
