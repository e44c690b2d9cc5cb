package recording

import (
	"context"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps only the latest sources of a transient recording. Each source begins another file every minute, and
// the composer changes to that one while both are written, so that its decoder has settled.

const (
	rotateAfter = time.Minute
	rotateLead  = time.Second     // after the start of a file, the composer changes to it
	rotateBoth  = 3 * time.Second // after that start, the former file ends
	// windowBehind is what stays before the composer's position: it goes back so far if an encoder fails.
	windowBehind = 30 * time.Second
	// windowAtMost is how long a file that has ended waits for a composer that is slow or absent.
	windowAtMost = 5 * time.Minute
	trimInterval = 5 * time.Second
)

// window has the files of a transient leg that have ended. It is safe for concurrent use.
type window struct {
	composed atomic.Int64 // the composer's position

	mu    sync.Mutex
	ended []endedFile // guarded by mu; oldest first
}

type endedFile struct {
	name string // in the leg's folder
	at   time.Duration
}

func (w *window) add(name string, at time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = append(w.ended, endedFile{name, at})
}

// oldest returns the first file, if nobody needs it at a time of the recording.
func (w *window) oldest(now time.Duration) (name string, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := first(w.ended)
	return f.name, f.name != "" && f.at < max(time.Duration(w.composed.Load())-windowBehind, now-windowAtMost)
}

func (w *window) dropOldest() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = slices.Delete(w.ended, 0, 1)
}

// trim deletes the files that have left the window, until ctx ends.
func (j *job) trim(ctx context.Context, l *leg, folder string) {
	for wait.For(ctx, trimInterval) {
		for l.upload.Problem() == nil { // An upload that is behind would bring a file back.
			name, ok := l.window.oldest(l.now())
			if !ok || j.share.store.Delete(ctx, path.Join(folder, name)) != nil {
				break
			}
			l.window.dropOldest()
		}
	}
}

// rotate begins the next file of a source when it is time, and ends the former one once the next has taken over.
func (l *leg) rotate(s *source) error {
	switch now := l.now(); {
	case s.former != nil && (s.begun && now-s.since > rotateBoth || s.muted || now-s.since > rotateAfter):
		return l.endTake(&s.former)
	case s.former != nil || !s.begun || now-s.since < rotateAfter:
		return nil
	}
	s.former = s.take
	return l.beginTake(s)
}
