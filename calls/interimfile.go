package calls

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/meridian-sfu/meridian/calls/store"
)

// interimFile is the SQLite file of an interim keeper. Its name is not that of the database, so it is never taken for one that was lost.
type interimFile struct {
	s    *Service
	name string

	mu     sync.Mutex
	store  *store.Store    // guarded by mu; nil while it is closed
	ctx    context.Context //nolint:containedctx // guarded by mu; of the requests that use store
	cancel func()          // guarded by mu; ends ctx
	users  sync.WaitGroup  // of store; it grows only while mu is held
	absent bool            // guarded by mu; the file is known not to exist
}

func newInterimFile(s *Service) *interimFile {
	return &interimFile{s: s, name: filepath.Join(s.deps.Dir, "interim.db")}
}

// do executes a request if wanted reports true. It asks that while the file cannot be moved or removed.
func (f *interimFile) do(ctx context.Context, r *store.Request, wanted func() bool) (*store.Response, error) {
	f.mu.Lock()
	err := errors.New("another node keeps the timelines now: try again")
	if wanted() {
		err = f.openLocked()
	}
	if err != nil {
		f.mu.Unlock()
		return nil, err
	}
	st, closing := f.store, f.ctx
	f.users.Add(1)
	f.mu.Unlock()
	defer f.users.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(closing, cancel)()
	return st.Do(ctx, r)
}

// promote makes the file the database, so that this never exists without its stamp. It creates the file if there is none that opens.
func (f *interimFile) promote(ctx context.Context, name string, stamp store.Stamp) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeLocked()
	err := f.openLocked() // That undoes what a crash has left half done, so the file needs its journal no longer.
	if err != nil && ctx.Err() == nil && os.Remove(f.name) == nil {
		f.s.log.Warn("timelines of sessions not taken into the calls database", "err", err)
		err = f.openLocked()
	}
	if err == nil {
		err = f.store.SetStamp(ctx, stamp)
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
		f.s.log.Info("timelines of sessions are kept elsewhere now; those of this node are deleted", "file", f.name)
	}
}

func (f *interimFile) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeLocked()
}

func (f *interimFile) openLocked() (err error) {
	if f.store != nil {
		return nil
	}
	if err := f.s.ctx.Err(); err != nil {
		return err
	}
	f.absent = false
	if f.store, err = store.OpenSQLite(f.s.ctx, f.name); err == nil {
		f.ctx, f.cancel = context.WithCancel(f.s.ctx)
	}
	return err
}

// closeLocked ends the requests in progress, and waits for them.
func (f *interimFile) closeLocked() {
	if f.store != nil {
		f.cancel()
		f.users.Wait()
		_ = f.store.Close() // nothing can be done about an error
		f.store = nil
	}
}
