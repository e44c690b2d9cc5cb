package storage

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// pollInterval is how often a follower looks for more bytes.
const pollInterval = 250 * time.Millisecond

// Follow reads a file from its start while it grows, by File.Refresh. Read waits for more bytes and for the storage.
func (s *Store) Follow(ctx context.Context, name string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	f, err := s.Open(ctx, name)
	if err != nil {
		cancel()
		return nil, err
	}
	return &follower{ctx: ctx, cancel: cancel, file: f}, nil
}

// follower waits at the end of a growing File.
type follower struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu   sync.Mutex
	file File // guarded by mu
}

func (f *follower) Read(p []byte) (int, error) {
	for {
		n, err := f.poll(p)
		if n > 0 || len(p) == 0 || err != nil && !errors.Is(err, ErrUnavailable) {
			return n, err
		}
		if !wait.For(f.ctx, pollInterval) {
			return 0, f.ctx.Err()
		}
	}
}

// poll returns neither bytes nor an error if nothing new has arrived.
func (f *follower) poll(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.file.Read(p)
	if errors.Is(err, io.EOF) && f.file.Growing() {
		if err := f.file.Refresh(); err != nil {
			return 0, err
		}
		if n, err = f.file.Read(p); errors.Is(err, io.EOF) && f.file.Growing() {
			return 0, nil
		}
	}
	return n, err
}

func (f *follower) Close() error {
	f.cancel()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Close()
}
