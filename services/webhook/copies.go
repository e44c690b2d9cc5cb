package webhook

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps a copy of each waiting event at a home of its room, which delivers it if its node fails and no new owner of the room takes it.

const (
	adoptInterval = time.Second
	askInterval   = time.Minute     // between two questions about copies whose removal may have been missed
	askReturned   = 3 * time.Second // after a node has returned, until the first of those questions
	maxAsked      = 10_000          // keys in one request
	batchBytes    = 1 << 20         // bodies in one message; a single event may be larger
)

// copying is the state of the copies. It is guarded by Webhooks.mu.
type copying struct {
	uncopied []*event
	leaving  bool                     // This node is stopping.
	again    bool                     // The homes have changed, so all events are looked at.
	outbox   map[mesh.NodeID][]*event // has an entry while copyTo runs for a node
	senders  map[mesh.NodeID]*sender
	returned map[mesh.NodeID]time.Time // nodes not asked about the copies since their return
	wake     chan struct{}
}

// sender is a node of whose events this one has copies. The cluster watches it meanwhile.
type sender struct {
	unwatch func()
	adoptAt time.Time // put off for as long as the node is not gone
}

// copy has an event copied if it still waits after Config.CopyAfter. The caller holds mu.
func (w *Webhooks) copy(e *event) {
	w.copies.uncopied = append(w.copies.uncopied, e)
	wakeUp(w.copies.wake)
}

// copyAgain is called when a node has come or gone, or may lack copies that were sent to it.
func (w *Webhooks) copyAgain(node mesh.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.events {
		if e.keeper == node {
			e.keeper = ""
		}
	}
	delete(w.claims.stalled, node)
	w.copies.again, w.claims.changedAt = true, time.Now()
	wakeUp(w.copies.wake)
}

// keepCopying keeps the copies up to date until ctx ends.
func (w *Webhooks) keepCopying(ctx context.Context) {
	adopting, asking := time.NewTicker(adoptInterval), time.NewTicker(askInterval)
	defer adopting.Stop()
	defer asking.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.copies.wake:
			wait.For(ctx, w.cfg.CopyAfter)
			w.distribute()
		case now := <-adopting.C:
			w.adoptFromFailed(now)
			w.askReturnedNodes(ctx, now)
		case now := <-asking.C:
			w.askAboutCopies(ctx, now)
		}
	}
}

// distribute passes the events that lack their copy to the homes of their rooms.
func (w *Webhooks) distribute() {
	w.mu.Lock()
	defer w.mu.Unlock()
	events := w.copies.uncopied
	if w.copies.again {
		events = nil
		for r := range w.allReceivers() {
			events = append(events, r.oldest...)
		}
	}
	w.copies.uncopied, w.copies.again = nil, false
	for _, e := range events {
		w.post(e, "")
	}
}

// post queues the copy of an event for the first home of its room, or for the second if that one has just failed to take it. The caller holds mu.
func (w *Webhooks) post(e *event, failed mesh.NodeID) {
	if e.removed || e.home != w.self || w.ctx == nil || w.ctx.Err() != nil {
		return
	}
	if _, claimed := w.claims.done[e.room.name]; e.loaded && !claimed { // Another node may have taken it over, and would give it back.
		return
	}
	homes := w.keepers(e)
	if len(homes) > 1 && homes[0] == failed {
		homes = homes[1:]
	}
	if len(homes) == 0 {
		return
	}
	node, ctx := homes[0], w.ctx
	if e.keeper == node {
		w.release(e, node)
		return
	}
	if _, running := w.copies.outbox[node]; !running {
		w.wg.Go(func() { w.copyTo(ctx, node) })
	}
	w.copies.outbox[node] = append(w.copies.outbox[node], e)
}

// copyTo sends a node its copies. It waits for each batch, so that the bodies of the others stay on disk.
func (w *Webhooks) copyTo(ctx context.Context, node mesh.NodeID) {
	for batch := w.nextBatch(node); batch != nil; batch = w.nextBatch(node) {
		kept := w.sendCopies(ctx, node, batch)
		w.mu.Lock()
		if !kept {
			batch, w.copies.outbox[node] = append(batch, w.copies.outbox[node]...), nil
		}
		for _, e := range batch {
			switch {
			case !kept:
				w.post(e, node)
			case slices.Contains(e.released, node):
				w.post(e, "")
			case !e.removed && e.home == w.self:
				e.keeper = node
				w.release(e, node)
			}
		}
		w.mu.Unlock()
		if !kept {
			wait.For(ctx, adoptInterval)
		}
	}
}

// nextBatch takes events out of a node's outbox. If there are none, it closes the outbox.
func (w *Webhooks) nextBatch(node mesh.NodeID) (batch []*event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	rest := w.copies.outbox[node]
	for size := 0; len(rest) > 0 && size < batchBytes; rest = rest[1:] {
		if e := rest[0]; !e.removed && e.home == w.self && e.keeper != node {
			batch, size = append(batch, e), size+e.size+len(e.room.receiver.URL)+len(e.to.URL)
		}
	}
	if w.copies.outbox[node] = rest; batch == nil {
		delete(w.copies.outbox, node)
	}
	return batch
}

// sendCopies reports whether a node has got the copies of some events.
func (w *Webhooks) sendCopies(ctx context.Context, node mesh.NodeID, batch []*event) bool {
	bodies := make([][]byte, len(batch))
	for i, e := range batch {
		bodies[i], _ = w.body(e) // It fails for an event that was delivered meanwhile.
	}
	x := new(pb.Exchange)
	w.mu.Lock()
	for i, e := range batch {
		e.released = slices.DeleteFunc(e.released, func(id mesh.NodeID) bool { return id == node })
		if bodies[i] != nil && !e.removed && e.home == w.self {
			if x.Keep = append(x.Keep, e.message(bodies[i])); !slices.Contains(e.copies, node) {
				e.copies = append(e.copies, node)
			}
		}
	}
	w.feed.Send(node, x) // Under the lock, it comes before the news that an event is delivered.
	w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	return w.feed.Sync(ctx, []mesh.NodeID{node}, 1) == 1
}

// release takes back the copies of an event from all nodes but one, so that only that one would adopt it. The caller holds mu.
func (w *Webhooks) release(e *event, except mesh.NodeID) {
	for _, node := range e.copies {
		if node != except && !w.cluster.Gone(node) {
			w.feed.Send(node, &pb.Exchange{Released: []string{e.key}})
			if !slices.Contains(e.released, node) {
				e.released = append(e.released, node)
			}
		}
	}
}

// adoptFromFailed makes this node deliver the events of nodes that have been gone for Config.AdoptAfter.
func (w *Webhooks) adoptFromFailed(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	copies := w.copiesBySender()
	for node, s := range w.copies.senders {
		if copies[node] == nil {
			s.unwatch()
			delete(w.copies.senders, node)
		}
	}
	var adopted []*event
	for node, events := range copies {
		switch s := w.copies.senders[node]; {
		case s == nil:
			w.copies.senders[node] = &sender{w.cluster.Watch(node), now.Add(w.cfg.AdoptAfter)}
		case !w.cluster.Gone(node):
			s.adoptAt = now.Add(w.cfg.AdoptAfter)
		case !now.Before(s.adoptAt):
			adopted = append(adopted, events...)
			w.log.Info("delivering the webhook events of a failed node", "node", string(node), "events", len(events))
		}
	}
	w.adoptAndClaim(adopted)
}

// copiesBySender returns the events that other nodes deliver. The caller holds mu.
func (w *Webhooks) copiesBySender() map[mesh.NodeID][]*event {
	copies := map[mesh.NodeID][]*event{}
	for _, e := range w.events {
		if e.home != w.self {
			copies[e.home] = append(copies[e.home], e)
		}
	}
	return copies
}

// adopt makes this node deliver an event of another. The caller holds mu.
func (w *Webhooks) adopt(e *event) {
	w.setHome(e, w.self)
	w.notePast(e)
	w.copy(e)
}

// adoptAndClaim adopts events, and then lets their rooms send. The caller holds mu.
func (w *Webhooks) adoptAndClaim(events []*event) {
	for _, e := range events {
		w.adopt(e)
		w.claimFor(e.room, e.at.epoch)
	}
	for _, e := range events {
		w.schedule(e.room)
	}
}

// askAboutCopies finds copies whose events were delivered although this node was not told, as after a restart of either node.
func (w *Webhooks) askAboutCopies(ctx context.Context, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for node, events := range w.copiesBySender() {
		w.askAbout(ctx, node, events, now.Add(-askInterval))
	}
}

func (w *Webhooks) noteReturn(node mesh.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.copies.returned[node] = time.Now()
}

// askReturnedNodes finds the events that a node has lost with its disk, if it has returned too soon for them to be adopted.
func (w *Webhooks) askReturnedNodes(ctx context.Context, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	copies := sync.OnceValue(w.copiesBySender)
	for node, at := range w.copies.returned {
		if now.Sub(at) >= askReturned {
			delete(w.copies.returned, node)
			w.askAbout(ctx, node, copies()[node], at)
		}
	}
}

// askAbout asks a node, in the background, about those of its events that happened before a time. The caller holds mu.
func (w *Webhooks) askAbout(ctx context.Context, node mesh.NodeID, events []*event, before time.Time) {
	x := new(pb.Exchange)
	for _, e := range events {
		if e.created.Before(before) && len(x.Ask) < maxAsked {
			x.Ask = append(x.Ask, e.key)
		}
	}
	if len(x.Ask) > 0 && w.ctx != nil && w.cluster.Alive(node) {
		w.wg.Go(func() { w.ask(ctx, node, x) })
	}
}

func (w *Webhooks) ask(ctx context.Context, node mesh.NodeID, x *pb.Exchange) {
	a, _ := w.exchange.Call(ctx, node, x) // Without an answer the question is repeated after askInterval.
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.copiesOf(node, a.GetGone()) {
		w.remove(e)
	}
	w.adoptAndClaim(w.copiesOf(node, a.GetUnknown()))
}

// copiesOf returns those events with some keys that a node delivers. The caller holds mu.
func (w *Webhooks) copiesOf(node mesh.NodeID, keys []string) (events []*event) {
	for _, key := range keys {
		if e := w.events[key]; e != nil && e.home == node {
			events = append(events, e)
		}
	}
	return events
}
