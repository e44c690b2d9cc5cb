package journal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/writebehind"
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
	sent  int // length of the copy that has left the queue

	pin mesh.Pin // set only in a batch
}

type itemKey struct {
	of   *leg
	from int64
}

type row = writebehind.Row[itemKey, item]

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
	writer  *writebehind.Writer

	// These fields are guarded by Journal.mu.
	items   *writebehind.Queue[itemKey, item]
	writing *batch // nil between writes
	failure error  // of the latest write
	lostAt  time.Time
	lostBy  error
}

// batch is a write that is under way.
type batch struct {
	rows   []row
	full   bool // more items wait
	cancel func()
	done   chan struct{}
}

func newQueue(j *Journal, to destination, m *metrics) *queue {
	q := &queue{destination: to, j: j, metrics: m.of(to.name), writer: writebehind.NewWriter()}
	q.items = writebehind.NewQueue[itemKey](writebehind.Config[item]{
		Limit: maxQueueBytes, BatchRows: batchItems, BatchWeight: to.batchWeight,
		Size:     func(it item) int { return it.bytes() },
		Tenant:   func(it item) string { return string(it.of.project) },
		Overflow: func(item) { q.noteLossLocked(droppedFull, q.failure) },
	})
	return q
}

// addLocked appends an item, or puts it in the place of its block's shorter copy.
func (q *queue) addLocked(it item) {
	if old, waits := q.items.Get(it.key()); waits {
		it.sent = old.sent
	}
	q.items.Put(it.key(), it)
	q.metrics.waiting.Set(float64(q.items.Size()))
	q.writer.Wake()
}

// countLocked counts items that were dropped.
func (q *queue) countLocked(reason string, n int) {
	q.metrics.dropped.WithLabelValues(reason).Add(float64(n))
	q.metrics.waiting.Set(float64(q.items.Size()))
}

// noteLossLocked counts a dropped item that should have been written. cause is nil if the destination works.
func (q *queue) noteLossLocked(reason string, cause error) {
	q.countLocked(reason, 1)
	q.lostAt, q.lostBy = time.Now(), cmp.Or(cause, errTooSlow)
}

// eraseLocked drops the items of the legs that match. If some are being written, it returns a channel that is closed after that.
func (q *queue) eraseLocked(matches func(*leg) bool) <-chan struct{} {
	q.countLocked(droppedErased, q.items.DeleteFunc(func(key itemKey) bool { return matches(key.of) }))
	b := q.writing
	if b == nil || !slices.ContainsFunc(b.rows, func(r row) bool { return matches(r.Key.of) }) {
		return nil
	}
	if q.cancels {
		b.cancel()
	}
	return b.done
}

// run writes until filling ends, and then once more. The end of writing cancels a write.
func (q *queue) run(filling, writing context.Context) {
	write := func() (bool, error) { return q.writeBatch(writing) }
	q.writer.Run(filling, writebehind.Schedule{
		Linger: func() time.Duration { return gatherFor }, Retry: &wait.Backoff{Min: 2 * gatherFor, Max: maxPause},
	}, write)
	if err := q.writer.Flush(writing, write); err != nil {
		q.j.log.Info("the last timelines of sessions are not written", "to", q.name, "err", err)
	}
}

func (q *queue) writeBatch(ctx context.Context) (more bool, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b := q.take(cancel)
	defer q.release(b)
	rows, err := q.screen(b.rows)
	if err == nil && len(rows) == 0 {
		return b.full, nil
	}
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = q.write(ctx, writebehind.Values(rows))
	}
	if err == nil || ctx.Err() == nil { // A canceled write says nothing of the destination.
		q.settle(rows, err)
	}
	if errors.Is(err, trace.ErrRefused) { // Its items are dropped, so there is nothing to repeat.
		err = nil
	}
	return b.full, err
}

// take begins a write of the oldest items.
func (q *queue) take(cancel func()) *batch {
	q.j.mu.Lock()
	defer q.j.mu.Unlock()
	b := &batch{cancel: cancel, done: make(chan struct{})}
	b.rows, b.full = q.items.Take(func(key itemKey, it item) int {
		if time.Since(it.leg.Until) <= q.j.keep(it.of.project) {
			return q.weight(&it)
		}
		q.items.Delete(key)
		q.noteLossLocked(droppedExpired, q.failure)
		return writebehind.Skip
	})
	q.writing = b
	return b
}

// screen drops the items whose pins exclude the destination, and returns the others.
func (q *queue) screen(rows []row) (allowed []row, _ error) {
	if q.inside == nil {
		return rows, nil
	}
	for _, r := range rows {
		it := &r.Value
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
		allowed = append(allowed, r)
	}
	return allowed, nil
}

func (q *queue) exclude(key itemKey) {
	q.j.mu.Lock()
	defer q.j.mu.Unlock()
	if q.items.Delete(key) {
		q.countLocked(droppedPinned, 1)
	}
}

// settle takes the outcome of a write, and logs when the destination goes away and returns.
func (q *queue) settle(rows []row, err error) {
	q.j.mu.Lock()
	for _, written := range rows {
		switch it, waits := q.items.Get(written.Key); {
		case !waits:
		case errors.Is(err, trace.ErrRefused):
			q.items.Delete(written.Key)
			q.noteLossLocked(droppedRefused, err)
		case err == nil:
			q.metrics.written.Inc()
			if it.sent = len(written.Value.block.Data); it.sent == len(it.block.Data) {
				q.items.Delete(written.Key)
			} else { // The block has grown meanwhile.
				q.items.Put(written.Key, it)
				q.items.Ack(written)
			}
		}
	}
	q.metrics.waiting.Set(float64(q.items.Size()))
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
