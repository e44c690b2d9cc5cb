package storage

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
)

const (
	reserveStepBytes = 2 << 20
	reserveMaxAge    = time.Second
)

// reserve refuses writes to a disk that is almost full by the measure of package disk. It looks at the disk after every 2 MiB, and
// at least once a second while it is asked.
type reserve struct {
	dir   string
	check func(dir string) error

	mu      sync.Mutex
	written int       // guarded by mu: bytes since the last look
	looked  time.Time // guarded by mu
	err     error     // guarded by mu
}

func newReserve(dir string) *reserve { return &reserve{dir: dir, check: disk.Check} }

// take returns ErrFull if n more bytes must not be written.
func (r *reserve) take(n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.written += n
	}
	if r.written >= reserveStepBytes || time.Since(r.looked) >= reserveMaxAge {
		r.written, r.looked, r.err = 0, time.Now(), r.check(r.dir)
		if r.err != nil {
			r.err = fmt.Errorf("%w: %w", ErrFull, r.err)
		}
	}
	return r.err
}

// reservedWriter writes while the reserve allows it.
type reservedWriter struct {
	to      io.Writer
	reserve *reserve
}

func (w reservedWriter) Write(p []byte) (int, error) {
	if err := w.reserve.take(len(p)); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// orFull turns the system's errors for a lack of space into ErrFull.
func orFull(dir string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w: free some space (df -h %s)", ErrFull, err, dir)
	}
	return err
}
