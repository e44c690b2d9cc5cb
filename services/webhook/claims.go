package webhook

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
)

// This file claims rooms: before a node sends the first event of a room that it owns, it takes over the earlier events from the other nodes.
//
//	new owner ── claim: room, epoch ───────────────▶ two homes of the room, and then the nodes that they name
//	          ◀─ undelivered events, other nodes ──   (which finishes a request in progress, and pauses)
//	          ── took: their keys ─────────────────▶  (which keeps them as copies)
//
// The homes have the copies, and know the nodes that have claimed the room before, which may have events that are not copied yet. Each node is asked
// about many rooms at once, and a room waits only for the nodes that it has asked.

const (
	claimTick   = time.Second
	claimLife   = time.Minute      // A room with a further event is then claimed again, so that its homes keep knowing its owner.
	joinTimeout = 30 * time.Second // until a node that finds no mesh delivers what it has
	maxClaims   = 10_000           // rooms in one request
	maxKnown    = 50_000           // rooms whose claims are remembered
	maxHops     = 3                // from the homes to the nodes that they name, and so on
)

// claiming is the state of the claims. It is guarded by Webhooks.mu.
type claiming struct {
	done      map[mesh.RoomName]claim    // the rooms whose owner this node is or was
	running   map[mesh.RoomName]*attempt // the claims in progress
	asking    map[mesh.NodeID][]*attempt // attempts that wait for the next request to a node; has an entry while askNode runs for it
	stalled   map[mesh.NodeID]bool       // nodes that have not answered their last request
	delivered map[string]time.Time       // keys of events that were delivered during a request, and may still be in an answer
	unclaimed []*room                    // rooms to claim
	past      map[mesh.RoomName]position // by room, the last event of a failed node that this one took over
	claimants claimants
	changedAt time.Time // when the homes last changed
	wake      chan struct{}
}

type claim struct {
	epoch uint64
	at    time.Time
}

// attempt is the claim of one room while it is in progress. It is guarded by Webhooks.mu.
type attempt struct {
	claim
	name      mesh.RoomName
	asked     map[mesh.NodeID]*question
	inherited bool    // Another node has had the room.
	busy      bool    // Another node is sending or copying an event of the room.
	again     []*room // queues that have got further events meanwhile
}

// question is the request of an attempt to one node.
type question struct {
	hop            int
	over, answered bool
}

func wakeUp(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// homes returns the first two homes of a room among the other nodes of its regions.
func (w *Webhooks) homes(name mesh.RoomName, pin mesh.Pin) []mesh.NodeID {
	nodes := slices.DeleteFunc(w.cluster.HomesInside(pin, string(name), 3), func(id mesh.NodeID) bool { return id == w.self })
	return nodes[:min(len(nodes), 2)]
}

// claimFor makes sure that the room is claimed for an epoch before it sends. It goes on sending while an old claim is repeated. The caller holds mu.
func (w *Webhooks) claimFor(q *room, epoch uint64) {
	q.epoch = max(q.epoch, epoch)
	c, done := w.claims.done[q.name]
	if q.claimed = done && c.epoch >= q.epoch; !w.knownAtHomes(q) {
		w.claims.unclaimed = append(w.claims.unclaimed, q)
		wakeUp(w.claims.wake)
	}
}

// knownAtHomes reports whether a room has a recent claim at its present homes. The caller holds mu.
func (w *Webhooks) knownAtHomes(q *room) bool {
	c := w.claims.done[q.name]
	return q.claimed && c.at.After(w.claims.changedAt) && time.Since(c.at) < claimLife
}

// keepClaiming claims rooms until ctx ends.
func (w *Webhooks) keepClaiming(ctx context.Context) {
	tick := time.NewTicker(claimTick)
	defer tick.Stop()
	began := time.Now()
	for {
		if w.deps.Joined() || time.Since(began) > joinTimeout {
			w.claim(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-w.claims.wake:
		case <-tick.C:
		}
	}
}

// claim begins to claim the unclaimed rooms.
func (w *Webhooks) claim(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.claims.delivered, func(_ string, at time.Time) bool { return time.Since(at) > holdTime })
	queues := slices.DeleteFunc(w.claims.unclaimed, w.knownAtHomes)
	w.claims.unclaimed = nil
	epochs := map[mesh.RoomName]uint64{}
	for _, q := range queues {
		if a := w.claims.running[q.name]; a == nil {
			epochs[q.name] = max(epochs[q.name], q.epoch)
		} else if !slices.Contains(a.again, q) {
			a.again = append(a.again, q)
		}
	}
	for name, epoch := range epochs {
		sources := w.sourcesOf(name)
		a := &attempt{claim: claim{epoch, time.Now()}, name: name, asked: map[mesh.NodeID]*question{}, inherited: len(sources) > 0}
		w.claims.running[name] = a
		nodes := append(w.homes(name, ""), sources...)
		for q := range w.queuesOf(name) {
			if n := len(q.events); n > 0 && q.events[n-1].regions != "" {
				nodes = append(nodes, w.homes(name, q.events[n-1].regions)...)
			}
		}
		for _, node := range nodes {
			w.plan(ctx, a, node, 1)
		}
		w.conclude(a)
	}
}

// plan has an attempt ask a node, once. The caller holds mu.
func (w *Webhooks) plan(ctx context.Context, a *attempt, node mesh.NodeID, hop int) {
	if a.asked[node] != nil || hop > maxHops || node == w.self || !w.cluster.Alive(node) || w.ctx == nil {
		return
	}
	if _, running := w.claims.asking[node]; !running {
		w.wg.Go(func() { w.askNode(ctx, node) })
	}
	a.asked[node], w.claims.asking[node] = &question{hop: hop}, append(w.claims.asking[node], a)
}

// askNode claims rooms from a node until none is left. The events of a node that fails come later, from itself or from the node with their copies.
func (w *Webhooks) askNode(ctx context.Context, node mesh.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.claims.asking, node)
	for len(w.claims.asking[node]) > 0 {
		waiting := w.claims.asking[node]
		batch := waiting[:min(len(waiting), maxClaims)]
		w.claims.asking[node] = waiting[len(batch):]
		w.mu.Unlock()
		err := w.claimFrom(ctx, node, batch)
		if w.mu.Lock(); ctx.Err() != nil {
			return
		}
		if delete(w.claims.stalled, node); err != nil {
			w.claims.stalled[node] = true
			w.log.Debug("webhook events not taken over", "node", string(node), "err", err)
		}
		for _, a := range batch {
			a.asked[node].over = true
		}
		for _, a := range slices.Concat(batch, w.claims.asking[node]) {
			w.conclude(a)
		}
	}
}

// waits reports whether an attempt lacks an answer. It does without that of a stalled node if another one knows no earlier owner. The caller holds mu.
func (w *Webhooks) waits(a *attempt) bool {
	stalled, answered := false, false
	for node, q := range a.asked {
		if !q.over && (a.inherited || !w.claims.stalled[node]) {
			return true
		}
		stalled, answered = stalled || !q.over, answered || q.answered
	}
	return stalled && !answered
}

// conclude lets a room send, unless its attempt waits or has ended before. The caller holds mu.
func (w *Webhooks) conclude(a *attempt) {
	if w.claims.running[a.name] != a || w.waits(a) {
		return
	}
	delete(w.claims.running, a.name)
	if a.busy { // It is claimed again after claimTick.
		w.claims.unclaimed = slices.AppendSeq(w.claims.unclaimed, w.queuesOf(a.name))
		return
	}
	if len(w.claims.done) > maxKnown {
		clear(w.claims.done) // It costs a request for each room that goes on.
	}
	epoch := max(w.claims.done[a.name].epoch, a.epoch)
	w.claims.done[a.name] = claim{epoch, a.at}
	for q := range w.queuesOf(a.name) {
		w.settle(a, q)
		q.claimed = epoch >= q.epoch
		w.schedule(q)
	}
	for _, q := range a.again {
		w.claimFor(q, q.epoch)
	}
}

// claimFrom takes over the events that a node has of some rooms.
func (w *Webhooks) claimFrom(running context.Context, peer mesh.NodeID, batch []*attempt) error {
	ctx, cancel := context.WithTimeout(running, holdTime)
	defer cancel()
	x, attempts := new(pb.Exchange), map[string]*attempt{}
	for _, a := range batch {
		x.Claim, attempts[string(a.name)] = append(x.Claim, &pb.Room{Name: string(a.name), Epoch: a.epoch}), a
	}
	returned := map[string]bool{}
	for {
		answer, err := w.exchange.Call(ctx, peer, x)
		if err != nil {
			return err
		}
		var keys []string
		w.mu.Lock()
		for _, a := range batch {
			a.asked[peer].answered = true
		}
		for _, name := range answer.GetBusy() {
			if a := attempts[name]; a != nil {
				a.busy = true
			}
		}
		for _, s := range answer.GetSources() {
			if a := attempts[s.GetRoom()]; a != nil {
				a.inherited = true
				w.plan(running, a, mesh.NodeID(s.GetNode()), a.asked[peer].hop+1)
			}
		}
		for _, m := range answer.GetEvents() {
			if w.take(peer, m) {
				keys, returned[m.GetKey()] = append(keys, m.GetKey()), true
			}
		}
		if !answer.GetMore() {
			w.forgetPast(answer.GetPast(), returned)
		}
		w.mu.Unlock()
		if len(keys) == 0 {
			return nil
		}
		if _, err := w.exchange.Call(ctx, peer, &pb.Exchange{Took: keys}); err != nil || !answer.GetMore() {
			return err
		}
	}
}

// take queues an event that another node has handed over. The caller holds mu.
func (w *Webhooks) take(from mesh.NodeID, m *pb.Event) bool {
	e := w.events[m.GetKey()]
	if _, delivered := w.claims.delivered[m.GetKey()]; e == nil && !delivered {
		e = w.keep(from, m)
	}
	if e == nil {
		return false
	}
	w.setHome(e, w.self)
	e.loaded = false
	if !slices.Contains(e.copies, from) {
		e.copies = append(e.copies, from)
	}
	e.takenFrom = e.copies
	w.copy(e)                                 // A home that has handed it over needs it, too: the former owner may take its copy back meanwhile.
	if w.claims.running[e.room.name] == nil { // The room has not waited for this answer.
		w.claimFor(e.room, e.at.epoch)
		w.schedule(e.room)
	}
	return true
}

// settle deals with the events of failed nodes in a claimed room, and has those from before the start copied. The caller holds mu.
func (w *Webhooks) settle(a *attempt, q *room) {
	failed := func(node mesh.NodeID) bool {
		if asked := a.asked[node]; asked != nil {
			return !asked.answered
		}
		return !w.cluster.Alive(node)
	}
	for _, e := range q.events {
		switch {
		case e.home != w.self:
			if e.at.epoch <= a.epoch && failed(e.home) {
				w.adopt(e)
			}
		case e.takenFrom != nil && failed(e.origin()):
			w.notePast(e)
		case e.loaded && e.keeper == "":
			w.copy(e)
		}
	}
}

// notePast remembers that the failed node of an event need not send it, nor earlier ones, when it returns. The caller holds mu.
func (w *Webhooks) notePast(e *event) {
	if len(w.claims.past) > maxKnown {
		clear(w.claims.past) // The failed nodes may then repeat some events.
	}
	if name := e.room.name; e.at.compare(w.claims.past[name]) > 0 {
		w.claims.past[name] = e.at
	}
}

// forgetPast drops events from before the start of this node that another one has taken over since, except the returned ones. The caller holds mu.
func (w *Webhooks) forgetPast(past []*pb.Room, returned map[string]bool) {
	for _, m := range past {
		last := position{m.GetEpoch(), m.GetNumber()}
		for q := range w.queuesOf(mesh.RoomName(m.GetName())) {
			for _, e := range slices.Clone(q.events) {
				if q.receiver.keepsWills() && e.at.epoch != last.epoch { // It may never have been copied.
					continue
				}
				if e.loaded && e.home == w.self && e.at.compare(last) <= 0 && !returned[e.key] {
					e.copies = nil // The node that has taken it over may still have to send it.
					w.remove(e)
				}
			}
		}
	}
}
