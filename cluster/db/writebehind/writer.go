package writebehind

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Writer decides when queues are written. It is safe for concurrent use.
type Writer struct {
	writing wait.Mutex // held from Take until Ack
	wake    chan struct{}
}

// Batch takes rows, writes them and acknowledges them. It reports whether more are waiting.
type Batch func() (more bool, err error)

// Schedule says when Run flushes. Each field may be zero.
type Schedule struct {
	Linger func() time.Duration // from Wake to its flush, so that rows share a write
	Away   func() bool          // while true, only Interval causes a flush

	Interval time.Duration // of flushes without a Wake
	Probe    func()        // called before each of those

	Retry *wait.Backoff // repeats a failed flush until it succeeds
}

// NewWriter returns an idle writer.
func NewWriter() *Writer { return &Writer{writing: wait.NewMutex(), wake: make(chan struct{}, 1)} }

// Run flushes until ctx ends. The last flush is the caller's.
func (w *Writer) Run(ctx context.Context, s Schedule, write Batch) {
	tick := time.Tick(s.Interval) // nil for 0
	for w.await(ctx, &s, tick) {
		for w.Flush(ctx, write) != nil && s.Retry != nil && s.Retry.Wait(ctx) {
		}
		if s.Retry != nil {
			s.Retry.Reset()
		}
	}
}

// Wake tells Run that rows are waiting. It does not block.
func (w *Writer) Wake() { wait.Wake(w.wake) }

// Flush writes batches until one fails or is the last. ctx limits only the wait for other writes.
func (w *Writer) Flush(ctx context.Context, write Batch) (err error) {
	for more := true; more && err == nil; {
		err = w.writing.Do(ctx, func() (err error) {
			more, err = write()
			return err
		})
	}
	return err
}

// Pause waits for the batch in progress, and holds back the next until resume is called. So no later write has a row that is deleted meanwhile.
// The caller must not hold the lock of the queues.
func (w *Writer) Pause() (resume func()) {
	w.writing.Lock()
	return w.writing.Unlock
}

// await waits until a flush is due, and reports false if ctx has ended.
func (w *Writer) await(ctx context.Context, s *Schedule, tick <-chan time.Time) bool {
	wake := w.wake
	if s.Away != nil && s.Away() {
		wake = nil
	}
	select {
	case <-wake:
		if s.Linger != nil {
			wait.For(ctx, s.Linger())
		}
	case <-tick:
		if s.Probe != nil {
			s.Probe()
		}
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
