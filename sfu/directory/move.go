package directory

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file moves participants between nodes. A client whose node died, drains or is far away resumes at another one, which takes over the
// participant's record under the same ID:
//
//	B ── Report (the record, node B, higher version) ──▶ owner ── Update ──▶ all edges, also A
//	B ── the same Report ──▶ the other edges at once: the owner may have died with A, and data of the participant must not overtake it
//
// A node keeps one record of a participant. The one with the higher version replaces that of another node, and nobody learns of a departure.
// MoveVersions lie between two nodes' versions, so whatever A still reports is older, and refused. If A is alive, it learns of the move like
// every other node, and ends its session (Moved).

// MoveVersions is what a node adds to the version of a record that it takes over: more changes than the previous node can have made that
// are not known yet.
const MoveVersions = 1 << 16

// findInterval is how often Find looks.
const findInterval = 20 * time.Millisecond

// Knows reports whether participants of the room may be on any node. A room that this node owns and has not opened is one from before its
// restart.
func (d *Directory) Knows(name mesh.RoomName) bool {
	o, owned := d.deps.Owners.Lookup(name)
	return owned && o.Node != d.self || d.find(name) != nil
}

// Find returns the record of a participant on any node. A node that has just opened the room waits for it until ctx ends, or until it is
// certain that the participant is not in the room.
func (h *Handle) Find(ctx context.Context, id mesh.ParticipantID) (p mesh.Participant, ok bool) {
	return h.FindVersion(ctx, id, 0)
}

// FindVersion is Find, but also waits for a record of at least this version. When ctx ends it returns the latest one that it has seen.
func (h *Handle) FindVersion(ctx context.Context, id mesh.ParticipantID, version uint32) (p mesh.Participant, ok bool) {
	tick := time.NewTicker(findInterval)
	defer tick.Stop()
	r, began := h.room, time.Now()
	for {
		certain := false
		looked := make(chan struct{})
		if !r.post(ctx, func() {
			defer close(looked)
			p, ok = r.findRecord(id)
			if certain = r.isSettled(time.Now()); !ok && !certain && time.Since(began) >= r.ownerPatience() {
				r.copyMirrors()
			}
		}) {
			return p, ok
		}
		select {
		case <-looked:
		case <-r.done:
			return mesh.Participant{}, false
		}
		if ok && p.Version >= version || !ok && certain {
			return p, ok
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return p, ok
		}
	}
}

// Flush returns when the other nodes will get earlier changes of Put before any later message of Data.
func (h *Handle) Flush() {
	for range 2 { // the room handles changes between two calls
		h.room.call(context.Background(), func() {})
	}
}

func (r *room) findRecord(id mesh.ParticipantID) (mesh.Participant, bool) {
	for _, records := range r.roster.Records {
		if p, ok := records[id]; ok {
			return p.Clone(), true
		}
	}
	return mesh.Participant{}, false
}

// isSettled reports whether this node knows all participants of the room.
func (r *room) isSettled(now time.Time) bool {
	switch r.currentRole() {
	case RoleOwner:
		return now.Sub(r.sequencer.since) > r.d.cfg.AttachTimeout // by then the edges have reported
	case RoleEdge:
		return r.complete && !r.attachment.direct
	}
	return false
}

// leaveNode removes the record that a participant had at another node, because a later one has arrived from the node it moved to.
func (r *room) leaveNode(from, to mesh.NodeID, p mesh.Participant) {
	r.mu.Lock()
	r.roster.Delete(from, p.ID)
	if from == r.d.self {
		r.roster.Forget(p.ID)
	}
	r.mu.Unlock()
	switch r.d.self {
	case from:
		r.d.deps.Handler.Command(r.name, p.ID, Moved{})
	case to:
		r.d.metrics.moves.Inc()
		r.attachment.arrivals = append(r.attachment.arrivals, p)
	}
}

// refuseLeft handles the record of a participant that has moved to another node since.
func (r *room) refuseLeft(node mesh.NodeID, id mesh.ParticipantID) {
	r.d.metrics.late.Inc()
	if node != r.d.self {
		return
	}
	r.mu.Lock()
	r.roster.Forget(id)
	r.mu.Unlock()
	r.d.deps.Handler.Command(r.name, id, Moved{})
}

// announceArrivals tells the other edges directly who has moved to this node.
func (r *room) announceArrivals() {
	arrivals := r.attachment.arrivals
	r.attachment.arrivals = nil
	if len(arrivals) == 0 || r.currentRole() == RoleOwner { // the owner's update follows at once
		return
	}
	for _, node := range r.roster.RemoteNodes() {
		if node != r.claim.owner.Node {
			r.report(node, r.claim.owner.Epoch, false, arrivals)
		}
	}
}
