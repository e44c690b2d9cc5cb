package compose

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

const (
	// decoderPatience is how long a decoder may owe output once its file stands still. A damaged frame has none.
	decoderPatience = 10 * time.Second
	// hangTimeout ends a source whose decoder has stopped. It exceeds the time for which the storage may be away.
	hangTimeout = storagePatience + time.Minute
	waitPoll    = 50 * time.Millisecond
)

// timed is a decoded picture or piece of sound.
type timed[T any] struct {
	at    time.Duration
	value T
}

// feed carries what a source decodes to the painter or the mixer, and knows whether waiting for more is worth it.
type feed[T any] struct {
	run    *run
	file   scene.File
	items  chan timed[T] // closed after the last
	low    chan struct{} // wakes send
	cancel context.CancelFunc

	// Set by the source, in nanoseconds of the run's clock.
	starvedSince atomic.Int64 // when the reader reached the end of a growing file; 0 while it has bytes
	polled       atomic.Int64 // when the reader last found nothing new
	active       atomic.Int64 // when the source last read or decoded
	owes         atomic.Bool  // the decoder has been given frames that it has not put out

	// Owned by the consumer.
	head   timed[T]
	held   bool // head is valid
	closed bool
}

// start runs a source. Its failure is a warning, unless it lies with the storage or the key.
func (f *feed[T]) start(ctx context.Context, r *run, file scene.File, queue int, source func(context.Context) error) {
	f.run, f.file, f.items, f.low = r, file, make(chan timed[T], queue), make(chan struct{}, 1)
	ctx, f.cancel = context.WithCancel(ctx)
	f.touch()
	go func() {
		defer close(f.items)
		switch err := source(ctx); {
		case err == nil || errors.Is(err, io.EOF) || ctx.Err() != nil:
		case ofStorage(err) || errors.Is(err, ErrNeedsKey):
			r.fail(err)
		default:
			r.warn(file.Name, err)
		}
	}()
}

func (f *feed[T]) now() int64                          { return int64(time.Since(f.run.began)) + 1 }
func (f *feed[T]) touch()                              { f.active.Store(f.now()) }
func (f *feed[T]) since(t *atomic.Int64) time.Duration { return time.Duration(f.now() - t.Load()) }

func (f *feed[T]) setStarved(starved bool) {
	if starved {
		f.starvedSince.CompareAndSwap(0, f.now())
		f.polled.Store(f.now())
		return
	}
	f.starvedSince.Store(0)
	f.touch()
}

// send waits once the queue is full until it has run low. A decoder that works in bursts keeps its pictures in the processor's cache.
func (f *feed[T]) send(ctx context.Context, at time.Duration, value T) error {
	f.touch()
	select {
	case f.items <- timed[T]{at, value}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if len(f.items) < cap(f.items) {
		return nil
	}
	for len(f.items) > cap(f.items)/4 {
		select {
		case <-f.low:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// patience limits the wait for a source.
type patience struct {
	deadline time.Time // zero: none
	eager    bool      // a file that lacks a moment which the timeline has passed by eagerGrace is not waited for
}

// overdue reports whether the file was read to its end, and decoded, after the timeline had passed a time by eagerGrace.
func (f *feed[T]) overdue(t time.Duration) bool {
	return f.run.plan.Load().Horizon >= t+eagerGrace && f.starvedSince.Load() != 0 && f.polled.Load() > f.run.plannedAt.Load() &&
		(!f.owes.Load() || f.since(&f.active) > eagerDecoder) && len(f.items) == 0
}

// next returns the next item if it lies before a time. It waits until that is known, the source has nothing more for now, or the
// patience is over.
func (f *feed[T]) next(before time.Duration, limit patience) (item timed[T], ok bool) {
	for began := time.Now(); !f.held && !f.closed; {
		select {
		case f.head, f.held = <-f.items:
			f.closed = !f.held
			continue
		default:
		}
		idle := f.since(&f.active)
		still := f.starvedSince.Load() != 0 && f.since(&f.starvedSince) > settleTime && f.since(&f.polled) < 2*followPoll
		settled := still && (!f.owes.Load() || idle > decoderPatience)
		if settled || limit.eager && f.overdue(before) || !limit.deadline.IsZero() && time.Now().After(limit.deadline) {
			return item, false
		}
		if min(idle, time.Since(began)) > hangTimeout {
			f.run.warn(f.file.Name, errors.New("its decoder hangs"))
			f.cancel()
		}
		select {
		case f.head, f.held = <-f.items:
			f.closed = !f.held
		case <-time.After(waitPoll):
		}
	}
	if len(f.items) <= cap(f.items)/4 {
		wait.Wake(f.low)
	}
	if !f.held || f.head.at >= before {
		return item, false
	}
	f.held = false
	return f.head, true
}

// stop ends the source, and waits for it.
func (f *feed[T]) stop() {
	f.cancel()
	for range f.items { // until it is closed
		continue
	}
}
