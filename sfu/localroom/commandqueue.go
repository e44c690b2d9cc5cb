package localroom

import "sync"

// roomQueueLength is the number of commands in a room's queue from which on clients that add more are blocked.
const roomQueueLength = 1024

// commandQueue executes the commands of one room in order, in a single goroutine. The directory and the room itself use post, which never
// blocks, so two rooms cannot wait for each other. Clients use postWait, which blocks while the queue is full.
type commandQueue struct {
	mu      sync.Mutex
	pending []func() // guarded by mu
	closed  bool     // guarded by mu
	wake    chan struct{}
	notFull *sync.Cond // signalled when commands are taken, and on close
}

func newCommandQueue() *commandQueue {
	q := &commandQueue{wake: make(chan struct{}, 1)}
	q.notFull = sync.NewCond(&q.mu)
	return q
}

// post appends a command without blocking. It reports false if the queue is closed.
func (q *commandQueue) post(f func()) bool {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return false
	}
	q.pending = append(q.pending, f)
	q.mu.Unlock()
	q.signal()
	return true
}

// postWait appends a command as soon as fewer than roomQueueLength are pending. It reports false if the queue is closed.
func (q *commandQueue) postWait(f func()) bool {
	q.mu.Lock()
	for len(q.pending) >= roomQueueLength && !q.closed {
		q.notFull.Wait()
	}
	q.mu.Unlock()
	return q.post(f)
}

// call runs f in the room's goroutine and waits until it returns. It reports false, without calling f, if the queue is closed. The room's
// own goroutine must not use it.
func (q *commandQueue) call(f func()) bool {
	done := make(chan struct{})
	if !q.postWait(func() { f(); close(done) }) {
		return false
	}
	<-done
	return true
}

func (q *commandQueue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// take removes and returns all pending commands. It reports false if the queue is closed and empty.
func (q *commandQueue) take() ([]func(), bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := q.pending
	q.pending = nil
	q.notFull.Broadcast()
	return batch, len(batch) > 0 || !q.closed
}

// close rejects new commands. Those already queued are still run.
func (q *commandQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.notFull.Broadcast()
	q.mu.Unlock()
	q.signal()
}

// run executes commands in order until the queue is closed and empty.
func (q *commandQueue) run() {
	for {
		batch, open := q.take()
		for _, f := range batch {
			f()
		}
		if !open {
			return
		}
		if len(batch) == 0 {
			<-q.wake
		}
	}
}
