package roster

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Roster contains the records of a room's participants. For participants on this node it has two records, which differ until the room's goroutine
// has handled a change: the one set by the session (Own), and the one sent to the other nodes (Records). Only methods may change them. Those that
// concern one participant or identity take the same time in a room of any size.
type Roster struct {
	self    mesh.NodeID
	Records map[mesh.NodeID]map[mesh.ParticipantID]mesh.Participant // as known to the mesh, by node

	Own     map[mesh.ParticipantID]mesh.Participant // on this node, as last set
	left    map[mesh.ParticipantID]mesh.Participant // removed on this node since the last call of TakeChanged
	changed []mesh.ParticipantID                    // keys of Own or left, each once, in the order of the changes
	pending map[mesh.ParticipantID]struct{}         // the elements of changed

	recorded  byIdentity            // of Records
	local     byIdentity            // of Own and left
	counts    map[mesh.NodeID]Count // of Records
	people    int                   // number of identities in Records that are not only helpers
	ownPeople int                   // number of participants in Own that are not helpers
}

// New returns an empty roster for a node.
func New(self mesh.NodeID) Roster {
	return Roster{
		self: self, Records: make(map[mesh.NodeID]map[mesh.ParticipantID]mesh.Participant),
		Own: make(map[mesh.ParticipantID]mesh.Participant), left: make(map[mesh.ParticipantID]mesh.Participant),
		recorded: byIdentity{}, local: byIdentity{}, counts: map[mesh.NodeID]Count{},
	}
}

// ---- participants on this node

// Put sets the record of a participant on this node.
func (r *Roster) Put(p mesh.Participant) {
	r.Forget(p.ID)
	r.Own[p.ID], r.ownPeople = p, r.ownPeople+one(!p.Helper())
	r.local.add(p.Identity, place{r.self, p.ID})
	r.mark(p.ID)
}

// Remove removes a participant of this node.
func (r *Roster) Remove(id mesh.ParticipantID, reason int32) {
	p, ok := r.Own[id]
	if !ok {
		return
	}
	delete(r.Own, id)
	r.ownPeople -= one(!p.Helper())
	p.State, p.DisconnectReason, p.Sources = mesh.StateDisconnected, reason, nil
	r.left[id] = p
	r.mark(id)
}

func (r *Roster) mark(id mesh.ParticipantID) {
	if r.pending == nil {
		r.pending = map[mesh.ParticipantID]struct{}{}
	}
	if _, marked := r.pending[id]; !marked {
		r.changed, r.pending[id] = append(r.changed, id), struct{}{}
	}
}

// Pending returns how many records TakeChanged would return.
func (r *Roster) Pending() int { return len(r.changed) }

// TakeChanged returns the records that Put and Remove have changed, for the room's goroutine to apply.
func (r *Roster) TakeChanged() (changed []mesh.Participant) {
	for _, id := range r.changed {
		if p, ok := r.Own[id]; ok {
			changed = append(changed, p)
		} else if p, ok := r.left[id]; ok {
			changed = append(changed, p)
			r.Forget(id)
		}
		delete(r.pending, id)
	}
	r.changed = nil
	return changed
}

// ---- participants of all nodes

// Set sets the record of a participant as known to the mesh.
func (r *Roster) Set(node mesh.NodeID, p mesh.Participant) {
	if before, ok := r.Records[node][p.ID]; ok {
		r.unindex(node, &before)
	} else if r.Records[node] == nil {
		r.Records[node] = make(map[mesh.ParticipantID]mesh.Participant)
	}
	r.Records[node][p.ID] = p
	r.index(node, &p)
}

// Delete removes the record of a participant.
func (r *Roster) Delete(node mesh.NodeID, id mesh.ParticipantID) {
	if p, ok := r.Records[node][id]; ok {
		r.unindex(node, &p)
	}
	delete(r.Records[node], id)
	if len(r.Records[node]) == 0 {
		delete(r.Records, node)
		delete(r.counts, node)
	}
}

// Elsewhere returns the other node that a participant is recorded at, if there is one.
func (r *Roster) Elsewhere(id mesh.ParticipantID, but mesh.NodeID) (mesh.NodeID, bool) {
	for node, records := range r.Records {
		if _, here := records[id]; here && node != but {
			return node, true
		}
	}
	return "", false
}

// Forget removes a participant of this node that is now on another one. TakeChanged does not return it.
func (r *Roster) Forget(id mesh.ParticipantID) {
	p, ok := r.Own[id]
	if ok {
		r.ownPeople -= one(!p.Helper())
	} else if p, ok = r.left[id]; !ok {
		return
	}
	r.local.remove(p.Identity, place{r.self, id})
	delete(r.Own, id)
	delete(r.left, id)
}

// All iterates over the participants of all nodes, in no order.
func (r *Roster) All() iter.Seq[mesh.Participant] {
	return func(yield func(mesh.Participant) bool) {
		for _, records := range r.Records {
			for _, p := range records {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// At returns the participants of a node, earliest join first.
func (r *Roster) At(node mesh.NodeID) []mesh.Participant {
	return slices.SortedFunc(maps.Values(r.Records[node]), ByJoin)
}

// Except returns the participants of all nodes but one, earliest join first.
func (r *Roster) Except(but mesh.NodeID) []mesh.Participant {
	var out []mesh.Participant
	for node, records := range r.Records {
		if node != but {
			out = slices.AppendSeq(out, maps.Values(records))
		}
	}
	slices.SortFunc(out, ByJoin)
	return out
}

// RemoteNodes returns the other nodes with participants, sorted.
func (r *Roster) RemoteNodes() []mesh.NodeID {
	var nodes []mesh.NodeID
	for node := range r.Records {
		if node != r.self {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// PeopleElsewhere reports whether people are attached to other nodes; helpers do not count.
func (r *Roster) PeopleElsewhere() bool {
	for node, n := range r.counts {
		if node != r.self && n.People > 0 {
			return true
		}
	}
	return false
}

// Reach returns the other nodes with a destination of a message, and the destinations without a record. Without destinations, the message is for
// all participants.
func (r *Roster) Reach(destinations []mesh.Identity) (nodes []mesh.NodeID, unknown []mesh.Identity) {
	if len(destinations) == 0 {
		for node, records := range r.Records {
			if node != r.self && len(records) > 0 {
				nodes = append(nodes, node)
			}
		}
		return nodes, nil
	}
	for _, identity := range destinations {
		known := slices.ContainsFunc(r.local[identity], func(at place) bool { _, here := r.Own[at.id]; return here })
		for _, at := range r.recorded[identity] {
			if known = known || at.node != r.self; at.node != r.self && !slices.Contains(nodes, at.node) {
				nodes = append(nodes, at.node)
			}
		}
		if !known {
			unknown = append(unknown, identity)
		}
	}
	return nodes, unknown
}

// Latest returns the last participant with an identity whose token had this profile hash, also if it is about to leave.
func (r *Roster) Latest(who mesh.Identity, profile uint64) (latest mesh.Participant, ok bool) {
	take := func(p mesh.Participant) {
		if p.Identity == who && p.Profile == profile && profile != 0 && (!ok || ByJoin(latest, p) < 0) {
			latest, ok = p, true
		}
	}
	for _, at := range r.recorded[who] {
		take(r.Records[at.node][at.id])
	}
	for _, at := range r.local[who] {
		take(r.Own[at.id])
		take(r.left[at.id])
	}
	return latest, ok
}

// ByJoin orders by time of joining, then by ID. Of two participants with one identity the later one stays.
func ByJoin(a, b mesh.Participant) int {
	if c := a.JoinedAt.Compare(b.JoinedAt); c != 0 {
		return c
	}
	return cmp.Compare(a.ID, b.ID)
}
