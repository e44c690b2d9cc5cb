// Package wal keeps a map on disk as a log of its changes, so that it outlives its process.
//
// Each line of the file is a JSON object with a key and its value, or without a value for a deletion. A line that is not whole is skipped.
// A change survives kill -9 once [Log.Flush] has returned, and a power failure a second later.
//
// # Goroutines
//
// [Log.Run] writes, and has one more goroutine for fsync, so that no Flush waits for that.
package wal

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	syncInterval = time.Second // also the pause after a failure
	spareLines   = 20_000      // The file is rewritten when it has this many lines more than twice its values.
)

// Log is a map of immutable values. It is safe for concurrent use.
type Log[V any] struct {
	name       string
	appendJSON func(*V, []byte) []byte
	wake       chan struct{}
	written    chan struct{}           // has an element while the file needs an fsync
	file       atomic.Pointer[os.File] // nil while it is closed; set by Run
	lines      int                     // of the file; owned by Run

	mu      sync.Mutex
	values  map[string]*V // guarded by mu
	changed map[string]*V // guarded by mu; nil for a deletion
	compact bool          // guarded by mu; the next write replaces the file
	next    chan struct{} // guarded by mu; closed after the next write
	err     error         // guarded by mu; of the latest write
}

// Open reads a log, and writes nothing. With an error, the log is empty and usable.
func Open[V any](name string, appendJSON func(*V, []byte) []byte) (*Log[V], error) {
	text, err := os.ReadFile(name)
	l := &Log[V]{
		name: name, appendJSON: appendJSON, wake: make(chan struct{}, 1), written: make(chan struct{}, 1),
		values: map[string]*V{}, changed: map[string]*V{}, compact: len(text) > 0, next: make(chan struct{}),
	}
	for line := range bytes.Lines(text) {
		var change struct {
			Key   string `json:"key"`
			Value *V     `json:"value"`
		}
		if json.Unmarshal(line, &change) != nil {
			continue
		}
		if l.values[change.Key] = change.Value; change.Value == nil {
			delete(l.values, change.Key)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return l, err
}

// Run writes the changes until ctx ends, and then once more. It calls report with the outcome of each write.
func (l *Log[V]) Run(ctx context.Context, report func(error)) {
	var wg sync.WaitGroup
	wg.Go(func() { l.sync(ctx) })
	for running := true; running; {
		select {
		case <-l.wake:
		case <-ctx.Done():
			running = false
		}
		err := l.write()
		if report(err); err != nil {
			wait.For(ctx, syncInterval)
			wait.Wake(l.wake)
		}
	}
	wg.Wait()
	if f := l.file.Swap(nil); f != nil {
		report(errors.Join(f.Sync(), f.Close()))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = fs.ErrClosed
	close(l.next)
}

// All returns a copy of the map.
func (l *Log[V]) All() map[string]*V {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.values)
}

// Set changes a value, or deletes it if v is nil. It does not wait for the disk.
func (l *Log[V]) Set(key string, v *V) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.values[key] == v {
		return
	}
	if l.values[key], l.changed[key] = v, v; v == nil {
		delete(l.values, key)
	}
	wait.Wake(l.wake)
}

// Flush waits until the file has all changes so far. While writes fail, it fails at once.
func (l *Log[V]) Flush(ctx context.Context) error {
	l.mu.Lock()
	next, err := l.next, l.err
	l.mu.Unlock()
	if err != nil {
		return err
	}
	wait.Wake(l.wake)
	select {
	case <-next:
	case <-ctx.Done():
		return ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Err returns the error of the latest write.
func (l *Log[V]) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Compact is Flush, and also removes all former values from the file.
func (l *Log[V]) Compact(ctx context.Context) error {
	l.mu.Lock()
	l.compact = true
	l.mu.Unlock()
	return l.Flush(ctx)
}

func (l *Log[V]) write() error {
	l.mu.Lock()
	batch, done := l.changed, l.next
	whole := l.compact || l.lines > 2*len(l.values)+spareLines || l.lines > 0 && len(l.values) == 0
	if whole {
		batch, l.lines = maps.Clone(l.values), 0
	}
	l.changed, l.next, l.compact = map[string]*V{}, make(chan struct{}), false
	l.mu.Unlock()

	var text []byte
	for key, v := range batch {
		text, _ = jsontext.AppendQuote(append(text, `{"key":`...), key) // It replaces invalid UTF-8.
		if v != nil {
			text = l.appendJSON(v, append(text, `,"value":`...))
		}
		text = append(text, "}\n"...)
	}
	var err error
	if l.lines += len(batch); whole {
		err = l.replace(text)
	} else if len(text) > 0 {
		err = l.append(text)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.err, l.compact = err, l.compact || err != nil
	close(done)
	return err
}

func (l *Log[V]) replace(text []byte) error {
	if f := l.file.Swap(nil); f != nil {
		_ = f.Close() // Its content is replaced.
	}
	if len(text) > 0 {
		return disk.Replace(l.name, text, 0o600)
	}
	if err := os.Truncate(l.name, 0); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (l *Log[V]) append(text []byte) error {
	if l.file.Load() == nil {
		if err := os.MkdirAll(filepath.Dir(l.name), 0o700); err != nil {
			return err
		}
		f, err := os.OpenFile(l.name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return err
		}
		l.file.Store(f)
	}
	_, err := l.file.Load().Write(text)
	wait.Wake(l.written)
	return err
}

func (l *Log[V]) sync(ctx context.Context) {
	for wait.For(ctx, syncInterval) {
		select {
		case <-l.written:
		case <-ctx.Done():
			return
		}
		if f := l.file.Load(); f != nil {
			if err := f.Sync(); err != nil && !errors.Is(err, fs.ErrClosed) {
				_ = l.Compact(ctx) // The kernel may have dropped the pages. Run reports a failure.
			}
		}
	}
}
