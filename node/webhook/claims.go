package webhook

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
)

// This file claims rooms: before a node sends the first event of a room that it owns, it takes over the earlier events from the other nodes.
//
//	new owner ── claim: room, epoch ───────────────▶ two homes of the room, and then the nodes that they name
//	          ◀─ undelivered events, other nodes ──   (which finishes a request in progress, and pauses)
//	          ── took: their keys ─────────────────▶  (which keeps them as copies)
//
// The homes have the copies, and know the nodes that have claimed the room before, which may have events that are not copied yet.

const (
	claimTick    = time.Second
	claimLife    = time.Minute      // A room with a further event is then claimed again, so that its homes keep knowing its owner.
	joinTimeout  = 30 * time.Second // until a node that finds no mesh delivers what it has
	maxClaims    = 10_000           // rooms in one request
	maxKnown     = 50_000           // rooms whose claims are remembered
	maxExchanges = 32               // nodes asked at the same time
	maxHops      = 3                // from the homes to the nodes that they name, and so on
)

// claiming is the state of the claims. It is guarded by Webhooks.mu.
type claiming struct {
	done      map[mesh.RoomName]claim    // the rooms whose owner this node is or was
	running   map[mesh.RoomName]uint64   // the epochs of the claims in progress
	delivered map[string]bool            // keys of events that were delivered during them, and may still be in an answer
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

// round is one attempt to claim some rooms. It is guarded by Webhooks.mu.
type round struct {
	epochs map[mesh.RoomName]uint64
	asked  map[source]bool                 // It is true once the node has answered.
	next   map[mesh.NodeID][]mesh.RoomName // These have yet to be asked.
	later  map[mesh.RoomName]bool          // Another node is sending an event of these rooms.
}

// source is a node that may have events of a room.
type source struct {
	node mesh.NodeID
	room mesh.RoomName
}

func wakeUp(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// homes returns the first two homes of a room among the other nodes.
func (w *Webhooks) homes(name mesh.RoomName) []mesh.NodeID {
	nodes := slices.DeleteFunc(w.cluster.Homes(string(name), 3), func(id mesh.NodeID) bool { return id == w.self })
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

// claim takes over the events of all unclaimed rooms, and begins to send.
func (w *Webhooks) claim(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	queues, began := slices.DeleteFunc(w.claims.unclaimed, w.knownAtHomes), time.Now()
	if w.claims.unclaimed = nil; len(queues) == 0 {
		return
	}
	r := w.newRound(queues)
	w.claims.running, w.claims.delivered = r.epochs, map[string]bool{}
	for range maxHops {
		next := r.next
		r.next = map[mesh.NodeID][]mesh.RoomName{}
		w.mu.Unlock()
		w.claimFromAll(ctx, r, next)
		w.mu.Lock()
	}
	if w.claims.running, w.claims.delivered = nil, nil; ctx.Err() != nil {
		return
	}
	if len(w.claims.done) > maxKnown {
		clear(w.claims.done) // It costs a request for each room that goes on.
	}
	for name, epoch := range r.epochs {
		if r.later[name] { // It is claimed again after claimTick.
			w.claims.unclaimed = slices.AppendSeq(w.claims.unclaimed, w.queuesOf(name))
			continue
		}
		epoch = max(w.claims.done[name].epoch, epoch)
		w.claims.done[name] = claim{epoch, began}
		for q := range w.queuesOf(name) {
			w.settle(r, q)
			q.claimed = epoch >= q.epoch
			w.schedule(q)
		}
	}
}

// newRound plans whom to ask first. The caller holds mu.
func (w *Webhooks) newRound(queues []*room) *round {
	r := &round{epochs: map[mesh.RoomName]uint64{}, asked: map[source]bool{}, next: map[mesh.NodeID][]mesh.RoomName{}, later: map[mesh.RoomName]bool{}}
	for _, q := range queues {
		r.epochs[q.name] = max(r.epochs[q.name], q.epoch)
	}
	for name := range r.epochs {
		nodes := append(w.homes(name), w.sourcesOf(name)...)
		if w.previous.Mixed() {
			nodes = w.cluster.Live()
		}
		for _, node := range nodes {
			w.plan(r, source{node, name})
		}
	}
	return r
}

// plan has a round ask a node about a room, once. The caller holds mu.
func (w *Webhooks) plan(r *round, s source) {
	_, claimed := r.epochs[s.room]
	if _, planned := r.asked[s]; claimed && !planned && s.node != w.self && w.cluster.Alive(s.node) {
		r.asked[s], r.next[s.node] = false, append(r.next[s.node], s.room)
	}
}

// claimFromAll asks some nodes at once. The events of one that fails come later, from itself or from the node with their copies.
func (w *Webhooks) claimFromAll(ctx context.Context, r *round, rooms map[mesh.NodeID][]mesh.RoomName) {
	var all errgroup.Group
	all.SetLimit(maxExchanges)
	for _, peer := range slices.Sorted(maps.Keys(rooms)) {
		for names := range slices.Chunk(rooms[peer], maxClaims) {
			all.Go(func() error { return w.claimFrom(ctx, r, peer, names) })
		}
	}
	if err := all.Wait(); err != nil {
		w.log.Debug("webhook events not taken over", "err", err)
	}
}

// claimFrom takes over the events that a node has of the named rooms.
func (w *Webhooks) claimFrom(ctx context.Context, r *round, peer mesh.NodeID, names []mesh.RoomName) error {
	ctx, cancel := context.WithTimeout(ctx, holdTime)
	defer cancel()
	x := new(pb.Exchange)
	for _, name := range names {
		x.Claim = append(x.Claim, &pb.Room{Name: string(name), Epoch: r.epochs[name]})
	}
	returned := map[string]bool{}
	for {
		a, err := w.exchange.Call(ctx, peer, x)
		if err != nil {
			return err
		}
		var keys []string
		w.mu.Lock()
		for _, name := range names {
			r.asked[source{peer, name}] = true
		}
		for _, name := range a.GetBusy() {
			r.later[mesh.RoomName(name)] = true
		}
		for _, s := range a.GetSources() {
			w.plan(r, source{mesh.NodeID(s.GetNode()), mesh.RoomName(s.GetRoom())})
		}
		for _, m := range a.GetEvents() {
			if w.take(peer, m) {
				keys, returned[m.GetKey()] = append(keys, m.GetKey()), true
			}
		}
		if !a.GetMore() {
			w.forgetPast(a.GetPast(), returned)
		}
		w.mu.Unlock()
		if len(keys) == 0 {
			return nil
		}
		if _, err := w.exchange.Call(ctx, peer, &pb.Exchange{Took: keys}); err != nil || !a.GetMore() {
			return err
		}
	}
}

// take queues an event that another node has handed over. The caller holds mu.
func (w *Webhooks) take(from mesh.NodeID, m *pb.Event) bool {
	e := w.events[m.GetKey()]
	if e == nil && !w.claims.delivered[m.GetKey()] {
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
	w.copy(e) // A home that has handed it over needs it, too: the former owner may take its copy back meanwhile.
	return true
}

// settle deals with the events of failed nodes in a claimed room, and has those from before the start copied. The caller holds mu.
func (w *Webhooks) settle(r *round, q *room) {
	failed := func(node mesh.NodeID) bool {
		answered, planned := r.asked[source{node, q.name}]
		return !answered && (planned || !w.cluster.Alive(node))
	}
	for _, e := range q.events {
		switch {
		case e.home != w.self:
			if e.at.epoch <= r.epochs[q.name] && failed(e.home) {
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
				if e.loaded && e.home == w.self && e.at.compare(last) <= 0 && !returned[e.key] {
					e.copies = nil // The node that has taken it over may still have to send it.
					w.remove(e)
				}
			}
		}
	}
}
