package calls

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	ackWait       = 2 * time.Second  // a connected device that has not acknowledged an event by then gets it by push
	afterRingWait = 30 * time.Second // for a push service to take a message that is no ring
	missedLasts   = 3 * day
	maxPushes     = 20_000 // in progress
)

// pushSender sends push notifications to the devices that do not acknowledge an event.
type pushSender struct {
	*scope
	pushDeps

	credentials project.Push         // guarded by projectSet.mu; those that pusher has
	webPushAt   atomic.Int64         // when a project's key for Web Push was last loaded, in Unix seconds; 0 if never
	pushes      int                  // guarded by mu; in progress
	warned      map[string]time.Time // guarded by mu; when a failure of a push service was last logged
}

type pushDeps struct {
	db       projectDatabase
	policy   *policy
	users    *userTable
	resolver *resolver
	delivery *delivery

	pusher *push.Pusher
	pushed func(mesh.Project) // Deps.Pushed
}

func newPushSender(sc *scope, deps pushDeps) *pushSender {
	return &pushSender{scope: sc, pushDeps: deps, warned: map[string]time.Time{}}
}

// pushJob pushes one event to the devices of one user.
type pushJob struct {
	event  call.Event
	cancel func()
	done   chan struct{}
	rung   *sync.Map // devices to which this node has tried to push the ring; shared by the jobs of a user
}

// pushLocked starts a push for each user whose invitation has a new event, and stops the former one. Only the call's node pushes.
func (pu *pushSender) pushLocked(e *entry) {
	for n := range e.record.Invitations {
		i := &e.record.Invitations[n]
		former := e.pushes[i.User]
		if u := e.known[i.User].user; former == nil && (e.node() != pu.self || u != nil && !hasAddress(u)) {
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
		if e.node() != pu.self || event.Type != call.Ring && pu.clock.Now().Sub(event.At) > afterRingWait {
			continue
		}
		if pu.pushes >= maxPushes {
			pu.metrics.pushesDropped.Inc()
			continue
		}
		pu.startPushLocked(e, i, job, former)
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

func (pu *pushSender) startPushLocked(e *entry, i *call.Invitation, job, former *pushJob) {
	c := &e.record.Call
	m := &push.Message{ID: job.event.ID, Type: job.event.Type, Call: c.ID, Ring: c.RingID(i), User: i.User, Caller: i.By, Video: c.Video, Expires: i.RingsUntil}
	if by := c.Of(i.By); by != nil {
		m.CallerName = cmp.Or(by.Name, by.User)
	}
	until := i.RingsUntil
	if m.Type != call.Ring {
		until = pu.clock.Now().Add(afterRingWait)
		m.Expires = until.Add(pu.cfg.RingFor)
	}
	if m.Type == call.Miss {
		m.Expires = pu.clock.Now().Add(missedLasts)
	}
	m.ClockBehind = pu.clock.Behind()
	ctx, cancel := context.WithTimeout(pu.ctx, until.Sub(pu.clock.Now()))
	job.cancel = cancel
	if e.pushes == nil {
		e.pushes = map[string]*pushJob{}
	}
	e.pushes[i.User] = job
	pu.pushes++
	pu.spawnLocked(func() {
		defer close(job.done)
		defer cancel()
		if former != nil {
			<-former.done // a ring must not overtake its end
		}
		var wg sync.WaitGroup
		if u := pu.awaitUser(ctx, e, i.User); u != nil && (m.Type != call.Ring || !u.Blocks(i.By)) {
			if m.Type == call.Miss && u.Blocks(i.By) { // it may have rung before the block
				m.Type = call.Over
			}
			for _, d := range u.Devices {
				if d.Push != nil && (m.Type != call.Answered || c.Tag(d.ID) != i.Device) {
					wg.Go(func() { pu.pushTo(ctx, e, job, d, m, c.RingID(i)) })
				}
			}
		}
		wg.Wait()
		pu.mu.Lock()
		defer pu.mu.Unlock()
		pu.pushes--
	})
}

// awaitUser returns a user of a call as soon as the user's primary or the database answers, or nil if there is none.
func (pu *pushSender) awaitUser(ctx context.Context, e *entry, id string) *user.User {
	pu.mu.Lock()
	u := pu.policy.current(e.known[id].user)
	pu.mu.Unlock()
	for again := u == nil; again; {
		st := pu.resolver.lookUpOne(ctx, id, query{urgent: true})
		again = !pu.resolver.load(ctx, st) && wait.For(ctx, tickInterval)
		pu.mu.Lock()
		if u = st.User; e.record.Of(id) != nil {
			e.learn(st)
		}
		pu.mu.Unlock()
	}
	return u
}

// pushTo pushes a message to a device that needs it. The end of a ring goes only to devices that were pushed the ring.
func (pu *pushSender) pushTo(ctx context.Context, e *entry, job *pushJob, d user.Device, m *push.Message, ringID string) {
	acked, pushed := receipt{Event: m.ID, User: m.User, Device: d.ID}, receipt{Event: m.ID, User: m.User, Device: d.ID, Pushed: true}
	state := func() (needed, connected bool) {
		pu.mu.Lock()
		defer pu.mu.Unlock()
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
		pu.needWebPushKey(ringTimeout)
	}
	err := pu.pusher.Deliver(ctx, d.Push, m)
	var dead *push.DeadError
	switch {
	case err == nil:
		pu.metrics.pushes.WithLabelValues(d.Push.Service, "sent").Inc()
		if pu.pushed != nil && !push.Skips(d.Push, m) {
			pu.pushed(pu.project)
		}
		pu.mu.Lock()
		pu.delivery.shareReceiptLocked(pushed)
		pu.mu.Unlock()
	case errors.As(err, &dead):
		pu.metrics.pushes.WithLabelValues(d.Push.Service, "dead").Inc()
		// If the database is away, the next push finds it dead again.
		if found, err := pu.db.try(pu.ctx, &store.Request{Update: &store.Update{User: m.User, Device: d.ID, Dead: dead.Token}}); err == nil {
			pu.users.announce(found.Users, "")
		}
	case errors.Is(err, context.Canceled): // the ring is over
	default:
		pu.metrics.pushes.WithLabelValues(d.Push.Service, "failed").Inc()
		pu.warnOfPush(d.Push.Service, err)
	}
}

// warnOfPush logs a failure, at most once a minute for each service.
func (pu *pushSender) warnOfPush(service string, err error) {
	pu.mu.Lock()
	due := time.Since(pu.warned[service]) > time.Minute
	if due {
		pu.warned[service] = time.Now()
	}
	pu.mu.Unlock()
	if due {
		pu.log.Warn("push not delivered", "err", err)
	}
}
