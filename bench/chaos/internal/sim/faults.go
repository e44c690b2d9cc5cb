package sim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// inject causes the faults of an episode, and returns when all have ended.
func (r *run) inject(ctx context.Context, episode []Step) {
	var wg sync.WaitGroup
	for _, s := range episode {
		wg.Go(func() {
			wait.For(ctx, s.At)
			select { // The moment after an acknowledgement is the most likely to undo it.
			case <-r.acknowledged:
			case <-time.After(time.Second):
			}
			r.logf("fault begins: %v", s)
			r.cause(ctx, s)
			r.logf("fault ends: %v", s)
		})
	}
	wg.Wait()
	for _, repair := range r.repairs {
		repair()
	}
	r.repairs = nil
}

func (r *run) cause(ctx context.Context, s Step) {
	switch s.Fault {
	case Partition, OneWay, CutLink, SlowLinks:
		r.noteCutOff()
		r.changeLinks(func() { r.linkFaults[&s] = true })
		wait.For(ctx, s.For)
		r.changeLinks(func() { delete(r.linkFaults, &s) })
	case ReceiverDown:
		r.webhooks.down.Add(1)
		wait.For(ctx, s.For)
		r.webhooks.down.Add(-1)
	case Rolling, Replace:
		for _, slot := range s.Nodes {
			r.hit(ctx, s, r.nodes[slot])
			r.until(ctx, 30*time.Second, func() findings { return r.checkReady(ctx, r.nodes[slot]) }) // Other faults may keep it from being ready.
		}
	default:
		var wg sync.WaitGroup
		d := newDice(r.Seed, uint64(s.At)) // #nosec G115 -- not negative
		for _, slot := range s.Nodes {
			own := s
			if len(s.Nodes) > 1 { // Machines do not return in step.
				own.For += d.upTo(s.For/2 + time.Second)
			}
			wg.Go(func() { r.hit(ctx, own, r.nodes[slot]) })
		}
		wg.Wait()
	}
}

// hit causes and ends a fault of one node's process or disk.
func (r *run) hit(ctx context.Context, s Step, n *node) {
	if !n.held.CompareAndSwap(false, true) {
		return
	}
	l := n.life.Load()
	l.diskLost.Store(s.Fault == EmptyDisk || s.Fault == StaleDisk)
	switch s.Fault {
	case Pause:
		r.noteCutOff()
		l.Pause()
		wait.For(ctx, s.For)
		l.Resume()
	case FullDisk:
		if len(r.nodes) == 1 {
			l.unsaved.Add(int64(s.For + usageInterval))
		}
		l.Freeze(func() { r.must(fillDisk(l.DataDir)) })
		wait.For(ctx, s.For)
		r.must(freeDisk(l.DataDir))
	case StaleDisk:
		r.kill(n)
		n.next.DataDir = n.stale
		wait.For(ctx, s.For)
		r.repairLater(func() {
			r.until(ctx, wholeWithin, func() findings { return r.checkQuorum(ctx) })
			r.start(n)
			wait.For(ctx, 3*time.Second)
			n.held.Store(false)
		})
		return
	default:
		r.stop(s.Fault, n)
		wait.For(ctx, s.For-time.Since(*l.stopped.Load()))
		founds := s.Fault == EmptyDisk && n.slot == 0
		n.alone.CompareAndSwap(false, founds)
		if r.start(n); founds {
			r.wg.Go(func() { r.awaitContact(ctx, n) })
		}
	}
	n.held.Store(false)
}

// stop ends a node's process, and prepares its next life.
func (r *run) stop(f Fault, n *node) {
	if f == Crash || f == EmptyDisk {
		r.kill(n)
	} else {
		r.terminate(n)
		n.next.Previous = false
	}
	switch {
	case (f == ScaleIn || f == Replace) && n.next.Autoscaled:
		n.replaced++
		n.next.ID, n.next.DataDir = mesh.NodeID(fmt.Sprint(slotName(n.slot), "-", n.replaced)), r.newDisk()
	case f == EmptyDisk:
		n.next.DataDir = r.newDisk()
	}
}

// awaitContact ends node.alone. A founder with an empty disk that no node reaches cannot tell that from the mesh's first start, so what it
// acknowledges is not checked. It still gets a user's requests, which give it an empty database that the mesh must not adopt.
func (r *run) awaitContact(ctx context.Context, n *node) {
	defer n.alone.Store(false)
	started := time.Now()
	wait.For(ctx, spreadWithin)
	if r.cutOff.Load() == nil && slices.ContainsFunc(r.nodes[1:], func(other *node) bool {
		l := other.life.Load()
		return l.running() && l.started.Before(started)
	}) {
		return
	}
	for wait.For(ctx, time.Second) {
		if s, _ := r.status(ctx, n); len(s.Ownership.Voters) > 1 {
			return
		}
		r.send(ctx, n, r.asUser("early", http.MethodGet, "/v1/users/me", nil))
	}
}

func (r *run) repairLater(repair func()) { r.locked(func() { r.repairs = append(r.repairs, repair) }) }

// noteCutOff notes that from now on a running node may miss what others acknowledge.
func (r *run) noteCutOff() { r.cutOff.CompareAndSwap(nil, new(time.Now())) }

// changeLinks changes r.linkFaults, and sets all links by them.
func (r *run) changeLinks(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	for from := range r.nodes {
		for to := range r.nodes {
			if from != to {
				r.must(r.world.SetLink(from, to, r.linkLocked(from, to)))
			}
		}
	}
}

func (r *run) linkLocked(from, to int) testnet.Link {
	link := testnet.Link{Delay: time.Millisecond}
	if regionOf(from) != regionOf(to) {
		link.Delay = pick[time.Duration](newDice(r.Seed, 1), 1, 20, 40, 90) * time.Millisecond
	}
	for s := range r.linkFaults {
		switch a, b := slices.Contains(s.Nodes, from), slices.Contains(s.Nodes, to); {
		case s.Fault == Partition && a != b, s.Fault == OneWay && a && !b, s.Fault == CutLink && a && b:
			return testnet.Link{Loss: 1}
		case s.Fault == SlowLinks && a != b:
			link = testnet.Link{Delay: 400 * time.Millisecond, Jitter: 100 * time.Millisecond, Loss: 0.05}
		}
	}
	return link
}

func regionOf(slot int) mesh.Region { return []mesh.Region{"us-east", "eu-west", "ap-south"}[slot%3] }
