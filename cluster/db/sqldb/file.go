package sqldb

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// File is one copy of a replicated SQLite database. Only the commands of the log change it, on the leader too. It is
// safe for concurrent use.
type File struct {
	name     string
	position atomic.Pointer[string]
	damaged  atomic.Bool
	leader   atomic.Pointer[leader] // the latest; may be nil

	swap   wait.RWMutex  // held for reading during each use of engine, in which SQLite may sleep
	engine *sqliteEngine // guarded by swap; nil while there is no file
	label  Label         // guarded by swap
}

// OpenFile opens a copy, and changes nothing in it. A missing or empty file has the zero label.
func OpenFile(ctx context.Context, name string) (*File, error) {
	f := &File{name: name, swap: wait.NewRWMutex()}
	return f, f.open(ctx)
}

func (f *File) open(ctx context.Context) error {
	f.engine, f.label = nil, Label{}
	f.position.Store(new(""))
	e, err := connectSQLite(Config{File: f.name})
	if err == nil {
		var position string
		if f.label, position, err = readLabel(ctx, e.reader); err == nil {
			f.engine = e
			f.position.Store(&position)
			return nil
		}
		_ = e.Close() // was only read
	}
	if errors.Is(err, ErrMissing) {
		return nil
	}
	return err
}

// Label returns the label, and whether there is a file.
func (f *File) Label() (l Label, exists bool) {
	f.swap.RLock()
	defer f.swap.RUnlock()
	return f.label, f.engine != nil
}

// FindAudit is AuditLog.Find in the file.
func (f *File) FindAudit(ctx context.Context, q *audit.Query) (page audit.Page, err error) {
	err = f.use(func(e *sqliteEngine) error {
		page, err = AuditLog{e}.Find(ctx, q)
		return err
	})
	return page, err
}

// Position returns what Apply has stored last.
func (f *File) Position() string { return *f.position.Load() }

// Damaged reports whether SQLite has found the file damaged.
func (f *File) Damaged() bool { return f.damaged.Load() }

func (f *File) use(do func(*sqliteEngine) error) error {
	f.swap.RLock()
	defer f.swap.RUnlock()
	if f.engine == nil {
		return ErrMissing
	}
	err := do(f.engine)
	if IsDamaged(err) {
		f.damaged.Store(true)
	}
	return err
}

// Apply executes commands of the log, and stores a position, in one transaction.
func (f *File) Apply(commands [][]byte, position string) ([]any, error) {
	decoded, outcomes := make([]*command, len(commands)), make([]outcome, len(commands))
	for i, b := range commands {
		var err error
		if decoded[i], err = decodeCommand(b); err != nil {
			return nil, err
		}
	}
	var began time.Time
	err := f.use(func(e *sqliteEngine) error {
		return e.inTurn(context.Background(), func() error {
			began = time.Now()
			if err := e.store(decoded, outcomes, position); err != nil {
				return err
			}
			f.position.Store(&position)
			if l := f.leader.Load(); l != nil {
				l.pending = slices.DeleteFunc(l.pending, func(p *proposal) bool {
					return slices.ContainsFunc(decoded, func(c *command) bool { return c.ID == p.ID })
				})
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	results := make([]any, len(commands))
	for i, out := range outcomes {
		out.took = time.Since(began)
		results[i] = out
	}
	return results, nil
}

func (e *sqliteEngine) store(commands []*command, outcomes []outcome, position string) error {
	tx, err := e.begin()
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // fails after the commit
	for i, c := range commands {
		if outcomes[i], err = c.execute(tx); err != nil {
			return err
		}
	}
	if _, err := tx.ExecContext(context.Background(), `UPDATE `+replicaTable+` SET position = ?`, position); err != nil {
		return err
	}
	return tx.Commit()
}

// Copy returns the bytes of a copy, which is made while commands are applied.
func (f *File) Copy(ctx context.Context) (data io.ReadCloser, size int64, err error) {
	var name string
	if err := f.use(func(e *sqliteEngine) (err error) {
		name, err = e.copyBeside(ctx, pagesAtOnce)
		return err
	}); err != nil {
		return nil, 0, err
	}
	file, err := os.Open(name) // #nosec G304 -- beside the database
	var info fs.FileInfo
	if err == nil {
		info, err = file.Stat()
	}
	if err != nil {
		return nil, 0, errors.Join(err, temporary{file, name}.Close())
	}
	return temporary{file, name}, info.Size(), nil
}

// temporary is a file that Close removes.
type temporary struct {
	io.ReadCloser
	name string
}

func (t temporary) Close() error { return errors.Join(t.ReadCloser.Close(), os.Remove(t.name)) }

// Replace takes a file with the bytes of Copy in place of this one.
func (f *File) Replace(name string) error {
	f.swap.Lock()
	defer f.swap.Unlock()
	if f.engine != nil {
		_ = f.engine.Close() // Its content is dropped.
	}
	f.damaged.Store(false)
	return errors.Join(Move(name, f.name), f.open(context.Background()))
}

// Close closes the file, when its users have returned.
func (f *File) Close() error {
	f.swap.Lock()
	defer f.swap.Unlock()
	e := f.engine
	if f.engine = nil; e == nil {
		return nil
	}
	return e.Close()
}
