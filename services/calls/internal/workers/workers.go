// Package workers runs short jobs in goroutines that are reused. A new goroutine has a small stack, which the runtime copies each time that it
// grows: for a job that encodes and writes one message, that is a fifth of the work.
package workers

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxIdle  = 64
	idleTime = 100 * time.Millisecond
)

// Pool has no limit, so a job never waits for another. Its goroutines end when they have been idle for a moment. The zero Pool is ready for use.
type Pool struct {
	once   sync.Once
	jobs   chan func()
	closed chan struct{}
	idle   atomic.Int32
}

// Go runs a job in another goroutine. It never blocks.
func (p *Pool) Go(job func()) {
	p.once.Do(p.init)
	select {
	case p.jobs <- job:
	default:
		go p.work(job)
	}
}

func (p *Pool) init() { p.jobs, p.closed = make(chan func()), make(chan struct{}) }

// Close makes goroutines end as soon as they are idle. Call it at most once.
func (p *Pool) Close() {
	p.once.Do(p.init)
	close(p.closed)
}

func (p *Pool) work(job func()) {
	timeout := time.NewTimer(idleTime)
	defer timeout.Stop()
	for job != nil {
		job()
		if job = nil; p.idle.Add(1) <= maxIdle {
			timeout.Reset(idleTime)
			select {
			case job = <-p.jobs:
			case <-timeout.C:
			case <-p.closed:
			}
		}
		p.idle.Add(-1)
	}
}
