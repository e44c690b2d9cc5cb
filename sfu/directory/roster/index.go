package roster

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// place says where a record is.
type place struct {
	node mesh.NodeID
	id   mesh.ParticipantID
}

// byIdentity has the places of each identity's records. There is more than one only until the owner has evicted the earlier joins.
type byIdentity map[mesh.Identity][]place

func (x byIdentity) add(who mesh.Identity, at place) { x[who] = append(x[who], at) }

func (x byIdentity) remove(who mesh.Identity, at place) {
	if x[who] = slices.DeleteFunc(x[who], func(p place) bool { return p == at }); len(x[who]) == 0 {
		delete(x, who)
	}
}

// Count has the numbers of one node's records.
type Count struct {
	People     int // participants other than helpers
	Visible    int // neither helpers nor hidden
	Publishers int // publishing and not hidden
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}

// index notes a record that has been added.
func (r *Roster) index(node mesh.NodeID, p *mesh.Participant) {
	r.people += one(!p.Helper() && !r.IsPerson(p.Identity))
	r.recorded.add(p.Identity, place{node, p.ID})
	r.count(node, p, 1)
}

// unindex undoes index.
func (r *Roster) unindex(node mesh.NodeID, p *mesh.Participant) {
	r.recorded.remove(p.Identity, place{node, p.ID})
	r.people -= one(!p.Helper() && !r.IsPerson(p.Identity))
	r.count(node, p, -1)
}

func (r *Roster) count(node mesh.NodeID, p *mesh.Participant, sign int) {
	n, person, shown := r.counts[node], !p.Helper(), !p.Permission.Hidden
	r.counts[node] = Count{n.People + sign*one(person), n.Visible + sign*one(person && shown), n.Publishers + sign*one(p.Publisher && shown)}
}

// Count returns the numbers of a node's records.
func (r *Roster) Count(node mesh.NodeID) Count { return r.counts[node] }

// People returns the number of identities for which IsPerson is true.
func (r *Roster) People() int { return r.people }

// IsPerson reports whether an identity has a record that is not a helper's.
func (r *Roster) IsPerson(who mesh.Identity) bool {
	return slices.ContainsFunc(r.recorded[who], func(at place) bool {
		p := r.Records[at.node][at.id]
		return !p.Helper()
	})
}

// PeopleHere reports whether Own has a participant that is no helper.
func (r *Roster) PeopleHere() bool { return r.ownPeople > 0 }

// First returns the record of an identity's earliest join.
func (r *Roster) First(who mesh.Identity) (first mesh.Participant, ok bool) {
	for _, at := range r.recorded[who] {
		if p := r.Records[at.node][at.id]; !ok || ByJoin(p, first) < 0 {
			first, ok = p, true
		}
	}
	return first, ok
}

// AddressedAt reports whether a message with these destinations is for a participant of a node. Without destinations, it is for all of them.
func (r *Roster) AddressedAt(node mesh.NodeID, destinations []mesh.Identity) bool {
	if len(destinations) == 0 {
		return len(r.Records[node]) > 0
	}
	return slices.ContainsFunc(destinations, func(who mesh.Identity) bool {
		return slices.ContainsFunc(r.recorded[who], func(at place) bool { return at.node == node })
	})
}
