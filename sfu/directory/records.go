package directory

import (
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// holder is the participant that currently has an identity.
type holder struct {
	node mesh.NodeID
	id   mesh.ParticipantID
}

// upsert applies the record of a participant on a node. Older versions are ignored, and StateDisconnected removes the participant. On the owner,
// admit decides whether a new participant may be in the room.
func (r *room) upsert(node mesh.NodeID, p mesh.Participant) {
	present, known := r.roster.Records[node][p.ID]
	if p.State == mesh.StateDisconnected {
		delete(r.sequencer.evicted, p.ID)
		if known {
			r.drop(node, p.ID, p.DisconnectReason)
		}
		return
	}
	if known && p.Version <= present.Version {
		return
	}
	from, moves := mesh.NodeID(""), false
	if !known {
		if from, moves = r.roster.Elsewhere(p.ID, node); moves && p.Version <= r.roster.Records[from][p.ID].Version {
			r.refuseLeft(node, p.ID)
			return
		}
	}
	if !known && len(r.roster.Records[node]) >= r.d.cfg.MaxParticipants {
		r.d.metrics.dropped.WithLabelValues(dropInvalid).Inc()
		return
	}
	if r.currentRole() == RoleOwner && !r.sequencer.admit(node, p) {
		return
	}
	if moves {
		r.leaveNode(from, node, p)
	}
	r.mu.Lock()
	r.roster.Set(node, p)
	r.mu.Unlock()
	if !known {
		r.messages.sendAwaiting()
	}
	r.changed(node, p)
}

// drop removes a record and forwards the change.
func (r *room) drop(node mesh.NodeID, id mesh.ParticipantID, reason int32) {
	p, ok := r.roster.Records[node][id]
	if !ok {
		return
	}
	r.mu.Lock()
	r.roster.Delete(node, id)
	r.mu.Unlock()
	if r.sequencer.holders[p.Identity].id == id {
		delete(r.sequencer.holders, p.Identity)
	}
	r.remember(p, reason)
	if node == r.d.self {
		r.announcer.noteVisit(p, reason)
	}
	p.State, p.DisconnectReason, p.Sources = mesh.StateDisconnected, reason, nil
	r.changed(node, p)
}

func (r *room) changed(node mesh.NodeID, p mesh.Participant) {
	r.announcer.changed(p)
	if node != r.d.self {
		r.toHandler = append(r.toHandler, p)
	}
	if r.currentRole() == RoleOwner {
		r.sequencer.toEdges = append(r.sequencer.toEdges, p)
	}
}

// dropNode drops all records of a node that has failed or left.
func (r *room) dropNode(node mesh.NodeID) {
	if node == r.d.self {
		return
	}
	for _, p := range r.roster.At(node) {
		r.drop(node, p.ID, ReasonConnectionTimeout)
	}
	if e := r.edges[node]; e != nil {
		e.keepUntil, e.seen, e.confirmed = time.Time{}, nil, nil
	}
	maps.DeleteFunc(r.sequencer.evicted, func(_ mesh.ParticipantID, was evicted) bool { return was.node == node })
}

// dropUnless drops the records of a node that are not in keep.
func (r *room) dropUnless(node mesh.NodeID, keep map[mesh.ParticipantID]bool) {
	for _, p := range r.roster.At(node) {
		if !keep[p.ID] {
			r.drop(node, p.ID, ReasonConnectionTimeout)
		}
	}
}

// keepRecords sets a deadline by which the records of all other nodes have to be confirmed.
func (r *room) keepRecords() {
	until := time.Now().Add(r.d.cfg.EdgeGrace)
	for node := range r.roster.Records {
		if node != r.d.self {
			e := r.edge(node)
			e.keepUntil, e.confirmed = until, make(map[mesh.ParticipantID]bool)
		}
	}
}

// expire drops records that were not confirmed in time.
func (r *room) expire(now time.Time) {
	for node, e := range r.edges {
		if e.keepUntil.IsZero() || now.Before(e.keepUntil) || r.attachment.direct {
			continue
		}
		if r.currentRole() == RoleEdge && (!r.attachment.synced || r.attachment.partial) && r.d.cluster.Alive(node) {
			continue // an owner that does not answer says nothing about them, and their media does not need it
		}
		before := len(r.roster.Records[node])
		r.dropUnless(node, e.confirmed)
		r.d.metrics.expired.Add(float64(before - len(r.roster.Records[node])))
		e.keepUntil, e.confirmed = time.Time{}, nil
	}
}

func (r *room) edge(node mesh.NodeID) *edge {
	e := r.edges[node]
	if e == nil {
		e = new(edge)
		r.edges[node] = e
	}
	return e
}
