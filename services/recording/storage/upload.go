package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	maxFiles     = 2048 // of an Upload that have not arrived whole
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 5 * time.Second
	patience     = 10 * time.Second // an Upload that is further behind has a Problem
)

// lane is one of the activities of an Upload that fail and recover separately.
type lane int

const (
	laneGrowing lane = iota // sends new bytes
	laneWhole               // makes whole files in a bucket
	lanes
)

// Upload is a set of files that grow on the local disk and are sent to one folder of a storage. Its methods may be called
// concurrently.
type Upload struct {
	spool           *Spool
	store           *Store
	id, folder, dir string
	interval        time.Duration
	resumed         bool // an earlier process wrote the files

	wake      chan struct{} // a file or the upload was closed
	done      chan struct{}
	discarded context.Context
	discard   context.CancelFunc

	mu       sync.Mutex
	files    []*spooled      // guarded by mu; those still on the local disk
	names    map[string]bool // guarded by mu; of all files so far
	closed   bool            // guarded by mu
	errs     [lanes]error    // guarded by mu
	caughtUp time.Time       // guarded by mu; all that was written before has arrived
}

func newUpload(sp *Spool, store *Store, id, folder string) *Upload {
	u := &Upload{
		spool: sp, store: store, id: id, folder: folder, dir: filepath.Join(sp.dir, id),
		interval: cmp.Or(store.config.UploadInterval, defaultInterval),
		wake:     make(chan struct{}, 1), done: make(chan struct{}), names: map[string]bool{}, caughtUp: time.Now(),
	}
	u.discarded, u.discard = context.WithCancel(context.Background())
	return u
}

// Create begins a file in the Upload's folder. The name has no "/", and must be new in that folder.
//
// Write appends to the local disk and never waits for the storage. It costs a system call, and 24 bytes if the file is encrypted, so
// collect small pieces first. If it returns ErrFull because of the reserve, it has written nothing and may be tried again; after an
// error of the disk, the file takes no more. The file becomes whole in the storage after its Close.
//
// Create returns ErrName, ErrFull, fs.ErrExist, and fs.ErrClosed after Close.
func (u *Upload) Create(name string) (io.WriteCloser, error) {
	if err := CheckName(u.folder + "/" + name); err != nil {
		return nil, err
	}
	if path.Base(name) != name {
		return nil, fmt.Errorf("%w %q: the files of an upload lie in one folder: remove the slash", ErrName, name)
	}
	if err := u.spool.reserve.take(0); err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.closed:
		return nil, fmt.Errorf("create %s: the upload has ended: %w", name, fs.ErrClosed)
	case u.names[name]:
		return nil, fmt.Errorf("create %s: %w", name, fs.ErrExist)
	case len(u.files) >= maxFiles:
		return nil, fmt.Errorf("%w: %d files are open or wait for %s", ErrFull, maxFiles, u.location())
	}
	f, err := createSpooled(u, name)
	if err != nil {
		return nil, orFull(u.spool.dir, err)
	}
	u.files, u.names[name] = append(u.files, f), true
	return f, nil
}

// Close says that no more files will be created. Open files go on until they are closed.
func (u *Upload) Close() {
	u.mu.Lock()
	u.closed = true
	u.mu.Unlock()
	wait.Wake(u.wake)
}

// Discard gives up: what has not arrived is deleted from the local disk, further writes fail, and Done closes soon. What has arrived
// stays: wait for Done, then Salvage or Delete it.
func (u *Upload) Discard() {
	u.discard()
	u.Close()
}

// Done is closed once the Upload and its files are closed and all are whole in the storage, or after Discard. It stays open if Run
// ends before.
func (u *Upload) Done() <-chan struct{} { return u.done }

// Problem says why the Upload is behind now, with one of the errors of Store.Check. It is nil if the Upload is not behind. The Upload
// goes on trying whatever the problem is.
func (u *Upload) Problem() error {
	select {
	case <-u.done:
		return nil
	default:
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := cmp.Or(u.errs[:]...); err != nil {
		return err
	}
	if behind := time.Since(u.caughtUp); behind > patience+u.interval {
		return fmt.Errorf("%w: %s hangs or is too slow, the upload is %v behind: check the network or the mount",
			ErrUnavailable, u.location(), behind.Round(time.Second))
	}
	return nil
}

// Waiting returns how many bytes of the Upload are only on the local disk.
func (u *Upload) Waiting() (bytes int64) {
	files := u.pending()
	for _, f := range files {
		bytes += f.waiting()
	}
	return bytes
}

func (u *Upload) location() string { return u.store.Location(u.folder) }

func (u *Upload) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.discarded, cancel)()
	syncPath(filepath.Join(u.dir, manifestName)) // here, so that Begin does not wait for the disk
	arrived := u.store.backend.deliver(ctx, u)
	u.release()
	if arrived || u.discarded.Err() != nil {
		if err := os.RemoveAll(u.dir); err != nil {
			u.spool.log.Warn("cannot delete a finished upload from the local disk", "folder", u.dir, "err", err)
		}
		u.spool.forget(u)
		close(u.done)
	}
}

// release ends the Upload in this process. Its files stay on the disk.
func (u *Upload) release() {
	u.mu.Lock()
	files := u.files
	u.closed = true
	u.mu.Unlock()
	for _, f := range files {
		f.release()
	}
}

// pending returns the files that are still on the local disk.
func (u *Upload) pending() []*spooled {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.files)
}

// reap deletes the files from the local disk that are whole in the storage, and reports whether the Upload has no more to send.
func (u *Upload) reap() bool {
	var whole []*spooled
	u.mu.Lock()
	u.files = slices.DeleteFunc(u.files, func(f *spooled) bool {
		arrived := f.whole.Load()
		if arrived {
			whole = append(whole, f)
		}
		return arrived
	})
	finished := u.closed && len(u.files) == 0
	u.mu.Unlock()
	for _, f := range whole {
		f.release()
		_ = os.Remove(f.path()) // run reports it if it stays
	}
	return finished
}

// arrivedUntil notes that all has arrived that was written before t.
func (u *Upload) arrivedUntil(t time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.caughtUp = t
}

// insist calls step until it succeeds, and reports whether it has before ctx ended. It logs the first failure and the recovery.
func (u *Upload) insist(ctx context.Context, l lane, step func() error) bool {
	backoff := wait.Backoff{Min: firstBackoff, Max: maxBackoff, Jitter: true}
	for {
		err := step()
		if ctx.Err() != nil {
			return false
		}
		u.mu.Lock()
		before := errors.Join(u.errs[:]...)
		u.errs[l] = err
		after := errors.Join(u.errs[:]...)
		u.mu.Unlock()
		switch {
		case before == nil && after != nil:
			u.spool.log.Warn("a recording waits on the local disk for its storage", "folder", u.location(), "err", err)
		case before != nil && after == nil:
			u.spool.log.Info("a recording reaches its storage again", "folder", u.location())
		}
		if err == nil {
			return true
		}
		if !backoff.Wait(ctx) {
			return false
		}
	}
}

// syncPath asks that a local file survive a power failure.
func syncPath(name string) {
	if f, err := os.Open(name); err == nil {
		_ = f.Sync()
		_ = f.Close()
	}
}
