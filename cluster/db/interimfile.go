package db

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/session"
)

// interimFile is the SQLite file of an interim host. Its name is not that of the database, so it is never taken for one that was lost.
type interimFile struct {
	db   *DB
	name string

	mu     sync.Mutex
	engine sqldb.Engine    // guarded by mu; nil while it is closed
	ctx    context.Context //nolint:containedctx // guarded by mu; of the requests that use engine
	cancel func()          // guarded by mu; ends ctx
	users  sync.WaitGroup  // of engine; it grows only while mu is held
	absent bool            // guarded by mu; the file is known not to exist
}

func newInterimFile(d *DB) *interimFile {
	return &interimFile{db: d, name: filepath.Join(d.cfg.Dir, "interim.db")}
}

// do executes a request if wanted reports true. It asks that while the file cannot be moved or removed.
func (f *interimFile) do(ctx context.Context, r *session.Request, wanted func() bool) (*session.Response, error) {
	f.mu.Lock()
	err := errors.New("another node keeps the timelines now: try again")
	if wanted() {
		err = f.openLocked()
	}
	if err != nil {
		f.mu.Unlock()
		return nil, err
	}
	engine, closing := f.engine, f.ctx
	f.users.Add(1)
	f.mu.Unlock()
	defer f.users.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(closing, cancel)()
	return sqldb.Scope{Engine: engine, Project: r.Project}.Timelines(ctx, r)
}

// promote makes the file the database, so that this never exists without its stamp. It creates the file if there is none that opens.
func (f *interimFile) promote(ctx context.Context, name string, stamp sqldb.Stamp) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeLocked()
	err := f.openLocked() // That undoes what a crash has left half done, so the file needs its journal no longer.
	if err != nil && ctx.Err() == nil && os.Remove(f.name) == nil {
		f.db.log.Warn("timelines of sessions not taken into the calls database", "err", err)
		err = f.openLocked()
	}
	if err == nil {
		err = sqldb.SetStamp(ctx, f.engine, stamp)
	}
	if f.closeLocked(); err != nil {
		return err
	}
	_, _ = os.Remove(f.name+"-journal"), os.Remove(name+"-journal") // SQLite would apply the journal of a former file to this one.
	return os.Rename(f.name, name)
}

// remove tries again at its next call if it fails.
func (f *interimFile) remove() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.absent {
		return
	}
	f.closeLocked()
	_ = os.Remove(f.name + "-journal")
	err := os.Remove(f.name)
	if f.absent = errors.Is(err, fs.ErrNotExist); err == nil {
		f.db.log.Info("timelines of sessions are kept elsewhere now; those of this node are deleted", "file", f.name)
	}
}

func (f *interimFile) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeLocked()
}

func (f *interimFile) openLocked() (err error) {
	if f.engine != nil {
		return nil
	}
	if err := f.db.ctx.Err(); err != nil {
		return err
	}
	f.absent = false
	if f.engine, err = sqldb.Open(f.db.ctx, sqldb.Config{File: f.name, Create: true}); err == nil {
		f.ctx, f.cancel = context.WithCancel(f.db.ctx)
	}
	return err
}

// closeLocked ends the requests in progress, and waits for them.
func (f *interimFile) closeLocked() {
	if f.engine != nil {
		f.cancel()
		f.users.Wait()
		_ = f.engine.Close() // nothing can be done about an error
		f.engine = nil
	}
}
