package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	segmentExt   = ".jsonl"
	segmentBytes = 1 << 20
	// From so many segments on, the outbox grows only while the disk has room to spare.
	reservedSegments = 16
)

// outbox has the lines that the database has not confirmed, in numbered files. Only the last one grows. It is safe for
// concurrent use.
type outbox struct {
	dir   string
	grown chan struct{} // has an element after a Write, also one that has failed
	turn  wait.Mutex    // is held while closed segments are read, changed or removed

	mu      sync.Mutex
	listed  bool     // guarded by mu; closed has the segments of earlier processes
	closed  []string // guarded by mu; oldest first
	last    uint64   // guarded by mu; number of the latest segment
	growing *logFile // guarded by mu; may be nil
	bytes   int      // guarded by mu; of growing
	dirty   string   // guarded by mu; the first segment that was written since the latest sync, or ""
}

func newOutbox(dir string) *outbox {
	return &outbox{dir: dir, grown: make(chan struct{}, 1), turn: wait.NewMutex()}
}

// Write appends a whole line or nothing.
func (o *outbox) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer wait.Wake(o.grown)
	if o.bytes >= segmentBytes {
		o.closeLocked()
	}
	if o.growing == nil {
		if err := o.beginLocked(); err != nil {
			return 0, err
		}
	}
	n, err := o.growing.append(line)
	o.bytes, o.dirty = o.bytes+n, cmp.Or(o.dirty, o.growing.name)
	return n, err
}

func (o *outbox) beginLocked() error {
	err := errors.Join(os.MkdirAll(o.dir, 0o700), o.listLocked())
	if err == nil && len(o.closed) >= reservedSegments {
		err = disk.CheckRoom(o.dir, segmentBytes)
	}
	if err != nil {
		return err
	}
	f := &logFile{name: o.nameOf(o.last + 1)}
	if err := f.open(); err != nil {
		return err
	}
	o.growing, o.last = f, o.last+1
	return nil
}

func (o *outbox) listLocked() error {
	if o.listed {
		return nil
	}
	entries, err := os.ReadDir(o.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		name := filepath.Join(o.dir, e.Name())
		if number, err := strconv.ParseUint(strings.TrimSuffix(e.Name(), segmentExt), 10, 64); err == nil {
			o.closed, o.last = append(o.closed, name), number
		} else if strings.HasSuffix(name, disk.DraftExt) { // of an erasure that a crash has ended
			_ = os.Remove(name)
		}
	}
	o.listed = true
	return nil
}

func (o *outbox) closeLocked() {
	if o.growing != nil {
		_ = o.growing.file.Close()
		o.closed, o.growing, o.bytes = append(o.closed, o.growing.name), nil, 0
	}
}

// segments closes the growing segment, and returns all.
func (o *outbox) segments() ([]string, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.listLocked()
	o.closeLocked()
	return slices.Clone(o.closed), err
}

// oldest returns the first segment, closed, or "" if there is none.
func (o *outbox) oldest() (string, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.listLocked()
	if len(o.closed) == 0 {
		o.closeLocked()
	}
	if len(o.closed) == 0 {
		return "", err
	}
	return o.closed[0], nil
}

// newest returns the name of the latest segment. There may be none.
func (o *outbox) newest() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = o.listLocked() // oldest returns the error.
	return o.nameOf(o.last)
}

func (o *outbox) nameOf(number uint64) string {
	return filepath.Join(o.dir, fmt.Sprintf("%012d%s", number, segmentExt))
}

func (o *outbox) removeOldest() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := os.Remove(o.closed[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	o.closed = o.closed[1:]
	return nil
}

// sync makes the lines survive a power failure. Those that the database takes at once need none.
func (o *outbox) sync() {
	o.mu.Lock()
	from, names := o.dirty, append(slices.Clone(o.closed), o.nameOf(o.last))
	o.dirty = ""
	o.mu.Unlock()
	if from == "" {
		return
	}
	first, _ := slices.BinarySearch(names, from)
	for _, name := range names[first:] {
		if f, err := os.OpenFile(name, os.O_WRONLY, 0); err == nil { // #nosec G304 -- a segment
			_ = errors.Join(f.Sync(), f.Close()) // The lines are sent all the same.
		}
	}
	_ = disk.SyncDir(o.dir)
}
