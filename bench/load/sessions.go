package load

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// sessionsPerRoom is how many of Scenario.Sessions share a room.
const sessionsPerRoom = 10

// sessionsRest is the time after the last session has joined until the server's memory is read.
const sessionsRest = 2 * time.Second

// sessionTime returns how long it takes until all sessions have joined.
func (s Scenario) sessionTime() time.Duration {
	if s.Sessions == 0 {
		return 0
	}
	return time.Duration(float64(s.Sessions) / s.SessionRate * float64(time.Second))
}

// sessions are clients that join and answer, but neither send nor receive media.
type sessions struct {
	joined, failed atomic.Int64
	first          atomic.Pointer[string] // the first failure
	memory         int64                  // increase of the server's memory in bytes
}

// openSessions joins Scenario.Sessions clients at SessionRate while the call is measured. They stay until the run ends.
func (l *load) openSessions(ctx context.Context, s *sessions) {
	if l.sc.Sessions == 0 {
		return
	}
	before := readProcesses(l.sc.ServerPIDs)
	var joining sync.WaitGroup
	defer joining.Wait()
	each := time.Duration(float64(time.Second) / l.sc.SessionRate)
	for i, began := 0, l.now(); i < l.sc.Sessions && ctx.Err() == nil; i++ {
		if !l.sleepUntil(began + time.Duration(i)*each) {
			return
		}
		joining.Add(1)
		l.wg.Go(func() {
			c, err := l.openSession(i)
			joining.Done()
			if err != nil {
				s.failed.Add(1)
				text := err.Error()
				s.first.CompareAndSwap(nil, &text)
				return
			}
			s.joined.Add(1)
			_ = c.Stay(l.ctx) // only joins are counted
		})
	}
	joining.Wait()
	if wait.For(ctx, sessionsRest) {
		s.memory = readProcesses(l.sc.ServerPIDs).rss - before.rss
	}
}

func (l *load) openSession(i int) (*Listener, error) {
	ctx, cancel := context.WithTimeout(l.ctx, l.sc.Patience)
	defer cancel()
	return listen(ctx, ListenerConfig{
		URL: l.url(i), Key: l.sc.Key, Secret: l.sc.Secret, Room: fmt.Sprintf("%s-session-%d", l.room, i/sessionsPerRoom), Identity: fmt.Sprintf("session-%d", i),
	}, &l.bill)
}

// addTo puts the figures into a result.
func (s *sessions) addTo(r *Result, pids []int) {
	r.Sessions, r.SessionsFailed = int(s.joined.Load()), int(s.failed.Load())
	if text := s.first.Load(); text != nil {
		r.Failures = append(r.Failures, *text)
	}
	if r.Sessions > 0 && len(pids) > 0 && s.memory != 0 {
		each := s.memory / int64(r.Sessions)
		r.RSSPerSession = &each
	}
}
