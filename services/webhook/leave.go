package webhook

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file passes the events of a stopping node to nodes that stay. A scale-in removes several nodes with their disks, and may take both an event
// and its copy.

const (
	leaveTimeout = 2 * time.Second
	leavePoll    = 20 * time.Millisecond
)

// leave waits until the events that depend on this node have a copy on one that does not drain, for at most leaveTimeout.
func (w *Webhooks) leave() {
	if w.deps.Draining == nil {
		return
	}
	w.mu.Lock()
	w.copies.leaving = true
	for node, events := range w.copiesBySender() {
		if w.cluster.Gone(node) {
			w.adoptAndClaim(events)
		}
	}
	w.mu.Unlock()
	for until := time.Now().Add(leaveTimeout); !w.passOn() && time.Now().Before(until); {
		time.Sleep(leavePoll)
	}
}

// passOn posts the events that lack a copy on a node that stays. It reports whether there is none for which such a node exists.
func (w *Webhooks) passOn() (done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	posting := len(w.copies.outbox) > 0
	done = true
	for r := range w.allReceivers() {
		for _, e := range r.oldest {
			if e.removed || e.home != w.self || e.keeper != "" && !w.deps.Draining(e.keeper) || len(w.keepers(e)) == 0 {
				continue
			}
			if done = false; posting {
				return false
			}
			w.post(e, "")
		}
	}
	return done
}

// keepers returns the nodes that may keep the copy of an event, the best first. The caller holds mu.
func (w *Webhooks) keepers(e *event) []mesh.NodeID {
	if !w.copies.leaving {
		return w.homes(e.room.name, e.regions)
	}
	nodes := w.cluster.HomesInside(e.regions, string(e.room.name), len(w.cluster.Live()))
	return slices.DeleteFunc(nodes, func(id mesh.NodeID) bool { return id == w.self || w.deps.Draining(id) })
}
