// Package machine tells what a machine does to a measurement from what the measured programs do, and gives threads a processor.
package machine

import (
	"runtime"
	"sync"
	"time"
)

// StallLimit is the longest time for which the machine may stall in a trial that measures tens of milliseconds.
const StallLimit = 20 * time.Millisecond

const (
	watchStall    = 10 * time.Millisecond // shorter stalls are not summed
	watchNotice   = time.Millisecond      // shorter stalls are not recorded
	watchKeep     = 4096                  // latest stalls to keep
	watchPriority = 2                     // above the emulators of networks
)

// stall is a time in which a processor did not run a due thread of the highest priority.
type stall struct{ from, to time.Time }

// Watchdog detects stalls of the machine itself. For each processor a thread, with the highest permitted priority, repeatedly
// sleeps for a moment and records when that took longer. Busy programs delay it only if they starve this process,
// whose other threads run Go's scheduler.
type Watchdog struct {
	stop  chan struct{}
	wg    sync.WaitGroup
	procs int // GOMAXPROCS before Watch

	mu     sync.Mutex
	stalls []stall // ring; guarded by mu
	next   int     // guarded by mu
}

// Watch starts a watchdog that checks each processor at an interval.
func Watch(interval time.Duration) *Watchdog {
	w := &Watchdog{stop: make(chan struct{})}
	cpus := Processors()
	if len(cpus) == 0 {
		cpus = []int{-1}
	}
	// Each sleeping thread has a processor of the runtime, which no other goroutine can take meanwhile.
	w.procs = runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + len(cpus))
	for _, cpu := range cpus {
		w.wg.Go(func() { w.watch(cpu, interval) })
	}
	return w
}

// Close stops the watchdog and waits for it.
func (w *Watchdog) Close() {
	close(w.stop)
	w.wg.Wait()
	runtime.GOMAXPROCS(w.procs)
}

// watch checks one processor. Its thread stays locked and ends with it.
func (w *Watchdog) watch(cpu int, interval time.Duration) {
	runtime.LockOSThread()
	if cpu >= 0 {
		StayOn(cpu)
	}
	Prefer(watchPriority)
	for now := time.Now(); ; {
		select {
		case <-w.stop:
			return
		default:
		}
		due := now.Add(interval)
		sleep(time.Until(due))
		if now = time.Now(); now.Sub(due) > watchNotice {
			w.note(stall{due, now})
		}
	}
}

func (w *Watchdog) note(s stall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.stalls) < watchKeep {
		w.stalls = append(w.stalls, s)
		return
	}
	w.stalls[w.next] = s
	w.next = (w.next + 1) % watchKeep
}

// Stalls returns the longest stall between two moments, and the sum of all longer than 10 ms.
func (w *Watchdog) Stalls(from, to time.Time) (longest, sum time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.stalls {
		if s.to.Before(from) || s.from.After(to) {
			continue
		}
		d := s.to.Sub(s.from)
		longest = max(longest, d)
		if d > watchStall {
			sum += d
		}
	}
	return longest, sum
}
