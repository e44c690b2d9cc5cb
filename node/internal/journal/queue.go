package journal

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	maxQueueBytes = 64 << 20
	itemBytes     = 1500 // An item takes about this much besides its block and its names, if it alone keeps its leg in memory.
	batchItems    = 500

	gatherFor = time.Second
	maxPause  = 10 * time.Second // between two attempts
	warnFor   = 10 * time.Minute // after a loss
)

var errTooSlow = errors.New("it takes them more slowly than they come")

// item is a block that waits, with its leg as that was when the block was collected.
type item struct {
	of    *leg
	leg   session.Leg
	block session.Block
	sent  int // An earlier copy of this length has left the queue.

	pin mesh.Pin // It is set in the items of a batch.
}

type itemKey struct {
	of   *leg
	from int64
}

func (it *item) key() itemKey { return itemKey{it.of, it.block.From.UnixMilli()} }

func (it *item) bytes() int {
	return itemBytes + cap(it.block.Data) + len(it.leg.Room) + len(it.leg.Identity) + len(it.leg.User)
}

// destination is where the blocks of a queue go.
type destination struct {
	name  string
	write func(context.Context, []item) error
	// A batch ends when the weights of its items reach batchWeight.
	weight      func(*item) int
	batchWeight int
	// inside is Deps.Inside, or nil if the destination gets all rooms.
	inside func(mesh.Pin) (bool, error)
	// cancels lets an erasure end a write instead of waiting for it. That is wrong where the erasure could then overtake the write.
	cancels bool
}

// queue has the blocks that wait for a destination. They stay in it while they are written.
type queue struct {
	destination
	j       *Journal
	metrics queueMetrics
	wake    chan struct{}

	// These fields are guarded by Journal.mu.
	items   list.List // of *item, the oldest first
	index   map[itemKey]*list.Element
	bytes   int
	shares  map[mesh.Project]int // of bytes; it has no zeros
	writing *batch               // nil between writes
	failure error                // of the latest write
	lostAt  time.Time
	lostBy  error
}

// batch is a write that is under way.
type batch struct {
	items  []item
	full   bool // More items wait.
	cancel func()
	done   chan struct{}
}

func newQueue(j *Journal, to destination, m *metrics) *queue {
	return &queue{
		destination: to, j: j, metrics: m.of(to.name), wake: make(chan struct{}, 1), index: map[itemKey]*list.Element{}, shares: map[mesh.Project]int{},
	}
}

// addLocked appends an item, or puts it in the place of its block's shorter copy.
func (q *queue) addLocked(it item) {
	if e := q.index[it.key()]; e != nil {
		old := e.Value.(*item)
		q.growLocked(it.of.project, -old.bytes())
		old.leg, old.block = it.leg, it.block
	} else {
		q.index[it.key()] = q.items.PushBack(&it)
	}
	q.growLocked(it.of.project, it.bytes())
	for q.bytes > maxQueueBytes {
		q.loseLocked(q.oldestOfLargestLocked(), droppedFull, q.failure)
	}
	wait.Wake(q.wake)
}

// oldestOfLargestLocked returns the oldest item of the project that takes the most, so that a project cannot crowd out smaller ones.
func (q *queue) oldestOfLargestLocked() *list.Element {
	largest := 0
	for _, bytes := range q.shares {
		largest = max(largest, bytes)
	}
	e := q.items.Front()
	for q.shares[e.Value.(*item).of.project] < largest {
		e = e.Next()
	}
	return e
}

func (q *queue) growLocked(project mesh.Project, bytes int) {
	if q.shares[project] += bytes; q.shares[project] == 0 {
		delete(q.shares, project)
	}
	q.bytes += bytes
	q.metrics.waiting.Set(float64(q.bytes))
}

func (q *queue) removeLocked(e *list.Element) {
	it := q.items.Remove(e).(*item)
	delete(q.index, it.key())
	q.growLocked(it.of.project, -it.bytes())
}

func (q *queue) dropLocked(e *list.Element, reason string) {
	q.removeLocked(e)
	q.metrics.dropped.WithLabelValues(reason).Inc()
}

// loseLocked drops an item that should have been written. cause is nil if the destination works.
func (q *queue) loseLocked(e *list.Element, reason string, cause error) {
	q.dropLocked(e, reason)
	if q.lostAt, q.lostBy = time.Now(), cause; cause == nil {
		q.lostBy = errTooSlow
	}
}

// eraseLocked drops the items of the legs that match. If some are being written, it returns a channel that is closed after that.
func (q *queue) eraseLocked(matches func(*leg) bool) <-chan struct{} {
	for key, e := range q.index {
		if matches(key.of) {
			q.dropLocked(e, droppedErased)
		}
	}
	b := q.writing
	if b == nil || !slices.ContainsFunc(b.items, func(it item) bool { return matches(it.of) }) {
		return nil
	}
	if q.cancels {
		b.cancel()
	}
	return b.done
}

// run writes until filling ends, and then once more. The end of writing cancels a write.
func (q *queue) run(filling, writing context.Context) {
	for pause := gatherFor; filling.Err() == nil; {
		select {
		case <-q.wake:
		case <-filling.Done():
		}
		if !wait.For(filling, pause) {
			break
		}
		if q.flush(writing) == nil {
			pause = gatherFor
		} else {
			pause = min(2*pause, maxPause)
			wait.Wake(q.wake)
		}
	}
	if err := q.flush(writing); err != nil {
		q.j.log.Info("the last timelines of sessions are not written", "to", q.name, "err", err)
	}
}

// flush writes batches until one fails or is not full.
func (q *queue) flush(ctx context.Context) error {
	for {
		more, err := q.writeBatch(ctx)
		if err != nil && !errors.Is(err, trace.ErrRefused) {
			return err
		}
		if !more {
			return nil
		}
	}
}

func (q *queue) writeBatch(ctx context.Context) (more bool, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b := q.take(cancel)
	defer q.release(b)
	items, err := q.screen(b.items)
	if err == nil && len(items) == 0 {
		return b.full, nil
	}
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = q.write(ctx, items)
	}
	if err == nil || ctx.Err() == nil { // A canceled write says nothing of the destination.
		q.settle(items, err)
	}
	return b.full, err
}

// take begins a write of the oldest items.
func (q *queue) take(cancel func()) *batch {
	q.j.mu.Lock()
	defer q.j.mu.Unlock()
	b, weight := &batch{cancel: cancel, done: make(chan struct{})}, 0
	e := q.items.Front()
	for e != nil && len(b.items) < batchItems && weight < q.batchWeight {
		it, next := e.Value.(*item), e.Next()
		if time.Since(it.leg.Until) > q.j.keep(it.of.project) {
			q.loseLocked(e, droppedExpired, q.failure)
		} else {
			b.items, weight = append(b.items, *it), weight+q.weight(it)
		}
		e = next
	}
	b.full, q.writing = e != nil, b
	return b
}

// screen drops the items whose pins exclude the destination, and returns the others.
func (q *queue) screen(items []item) (allowed []item, _ error) {
	if q.inside == nil {
		return items, nil
	}
	for _, it := range items {
		pin := q.j.deps.Pin(it.leg.Room)
		q.j.mu.Lock()
		it.of.narrow(pin)
		it.pin = it.of.pin
		q.j.mu.Unlock()
		if it.pin != "" {
			if inside, err := q.inside(it.pin); err != nil {
				return nil, err
			} else if !inside {
				q.exclude(it.key())
				continue
			}
		}
		allowed = append(allowed, it)
	}
	return allowed, nil
}

func (q *queue) exclude(key itemKey) {
	q.j.mu.Lock()
	defer q.j.mu.Unlock()
	if e := q.index[key]; e != nil {
		q.dropLocked(e, droppedPinned)
	}
}

// settle takes the outcome of a write, and logs when the destination goes away and returns.
func (q *queue) settle(items []item, err error) {
	q.j.mu.Lock()
	for _, written := range items {
		switch e := q.index[written.key()]; {
		case e == nil:
		case errors.Is(err, trace.ErrRefused):
			q.loseLocked(e, droppedRefused, err)
		case err == nil:
			q.metrics.written.Inc()
			it := e.Value.(*item)
			if it.sent = len(written.block.Data); it.sent == len(it.block.Data) {
				q.removeLocked(e)
			} else { // The block has grown meanwhile.
				q.items.MoveToBack(e)
			}
		}
	}
	before := q.failure
	q.failure = err
	q.j.mu.Unlock()
	switch {
	case before == nil && err != nil:
		q.j.log.Warn("timelines of sessions cannot be written", "to", q.name, "err", err)
	case before != nil && err == nil:
		q.j.log.Info("timelines of sessions are written again", "to", q.name)
	}
}

func (q *queue) release(b *batch) {
	q.j.mu.Lock()
	defer q.j.mu.Unlock()
	q.writing = nil
	close(b.done)
}
