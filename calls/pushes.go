package calls

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/push"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	ackWait       = 2 * time.Second  // a connected device that has not acknowledged an event by then gets it by push
	afterRingWait = 30 * time.Second // for a push service to take a message that is no ring
	missedLasts   = 3 * day
	maxPushes     = 20_000 // in progress
)

// pushJob pushes one event to the devices of one user.
type pushJob struct {
	event  call.Event
	cancel func()
	done   chan struct{}
	rung   *sync.Map // devices to which this node has tried to push the ring; shared by the jobs of a user
}

// pushLocked starts a push for each user whose invitation has a new event, and stops the former one. Only the call's node pushes.
func (s *Service) pushLocked(e *entry) {
	for n := range e.record.Invitations {
		i := &e.record.Invitations[n]
		former := e.pushes[i.User]
		if u := e.known[i.User].user; former == nil && (e.node() != s.self || u != nil && !hasAddress(u)) {
			continue
		}
		event, ok := e.record.Latest(i.User)
		if !ok || former != nil && former.event.ID == event.ID {
			continue
		}
		job := &pushJob{event: event, done: make(chan struct{}), rung: new(sync.Map)}
		if former != nil {
			former.cancel()
			job.rung = former.rung
		}
		if e.node() != s.self || event.Type != call.Ring && s.clock.Now().Sub(event.At) > afterRingWait {
			continue
		}
		if s.pushes >= maxPushes {
			s.metrics.pushesDropped.Inc()
			continue
		}
		s.startPushLocked(e, i, job, former)
	}
}

func hasAddress(u *user.User) bool {
	for _, d := range u.Devices {
		if d.Push != nil {
			return true
		}
	}
	return false
}

func (s *Service) startPushLocked(e *entry, i *call.Invitation, job, former *pushJob) {
	c := &e.record.Call
	m := &push.Message{ID: job.event.ID, Type: job.event.Type, Call: c.ID, Ring: c.RingID(i), User: i.User, Caller: i.By, Video: c.Video, Expires: i.RingsUntil}
	if by := c.Of(i.By); by != nil {
		m.CallerName = cmp.Or(by.Name, by.User)
	}
	until := i.RingsUntil
	if m.Type != call.Ring {
		until = s.clock.Now().Add(afterRingWait)
		m.Expires = until.Add(s.cfg.RingFor)
	}
	if m.Type == call.Miss {
		m.Expires = s.clock.Now().Add(missedLasts)
	}
	m.ClockBehind = s.clock.Behind()
	ctx, cancel := context.WithTimeout(s.ctx, until.Sub(s.clock.Now()))
	job.cancel = cancel
	if e.pushes == nil {
		e.pushes = map[string]*pushJob{}
	}
	e.pushes[i.User] = job
	s.pushes++
	s.spawnLocked(func() {
		defer close(job.done)
		defer cancel()
		if former != nil {
			<-former.done // a ring must not overtake its end
		}
		var wg sync.WaitGroup
		if u := s.awaitUser(ctx, e, i.User); u != nil && (m.Type != call.Ring || !u.Blocks(i.By)) {
			if m.Type == call.Miss && u.Blocks(i.By) { // it may have rung before the block
				m.Type = call.Over
			}
			for _, d := range u.Devices {
				if d.Push != nil && (m.Type != call.Answered || c.Tag(d.ID) != i.Device) {
					wg.Go(func() { s.pushTo(ctx, e, job, d, m, c.RingID(i)) })
				}
			}
		}
		wg.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pushes--
	})
}

// awaitUser returns a user of a call as soon as the user's home or the database answers, or nil if there is none.
func (s *Service) awaitUser(ctx context.Context, e *entry, id string) *user.User {
	s.mu.Lock()
	u := s.current(e.known[id].user)
	s.mu.Unlock()
	for again := u == nil; again; {
		st := s.lookUpOne(ctx, id, query{urgent: true})
		again = !s.load(ctx, st) && wait.For(ctx, tickInterval)
		s.mu.Lock()
		if u = st.User; e.record.Of(id) != nil {
			e.learn(st)
		}
		s.mu.Unlock()
	}
	return u
}

// pushTo pushes a message to a device that needs it. The end of a ring goes only to devices that were pushed the ring.
func (s *Service) pushTo(ctx context.Context, e *entry, job *pushJob, d user.Device, m *push.Message, ringID string) {
	acked, pushed := receipt{Event: m.ID, User: m.User, Device: d.ID}, receipt{Event: m.ID, User: m.User, Device: d.ID, Pushed: true}
	state := func() (needed, connected bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, rung := job.rung.Load(d.ID)
		rung = rung || e.has(receipt{Event: ringID, User: m.User, Device: d.ID, Pushed: true})
		return !e.has(acked) && !e.has(pushed) && (rung || m.Type == call.Ring || m.Type == call.Miss), e.known[m.User].connected(d.ID)
	}
	needed, connected := state()
	if needed && connected && wait.For(ctx, ackWait) {
		needed, _ = state()
	}
	if !needed || ctx.Err() != nil {
		return
	}
	if m.Type == call.Ring {
		job.rung.Store(d.ID, true)
	}
	if d.Push.Endpoint != "" {
		s.needWebPushKey(ringTimeout)
	}
	err := s.pusher.Deliver(ctx, d.Push, m)
	var dead *push.DeadError
	switch {
	case err == nil:
		s.metrics.pushes.WithLabelValues(d.Push.Service, "sent").Inc()
		if s.deps.Pushed != nil && !push.Skips(d.Push, m) {
			s.deps.Pushed(s.project)
		}
		s.mu.Lock()
		s.shareReceiptLocked(pushed)
		s.mu.Unlock()
	case errors.As(err, &dead):
		s.metrics.pushes.WithLabelValues(d.Push.Service, "dead").Inc()
		// If the database is away, the next push finds it dead again.
		if found, err := s.db.try(s.ctx, &store.Request{Update: &store.Update{User: m.User, Device: d.ID, Dead: dead.Token}}); err == nil {
			s.announce(found.Users, "")
		}
	case errors.Is(err, context.Canceled): // the ring is over
	default:
		s.metrics.pushes.WithLabelValues(d.Push.Service, "failed").Inc()
		s.warnOfPush(d.Push.Service, err)
	}
}

// warnOfPush logs a failure, at most once a minute for each service.
func (s *Service) warnOfPush(service string, err error) {
	s.mu.Lock()
	due := time.Since(s.warned[service]) > time.Minute
	if due {
		s.warned[service] = time.Now()
	}
	s.mu.Unlock()
	if due {
		s.log.Warn("push not delivered", "err", err)
	}
}
