package room

import (
	"cmp"
	"iter"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// index holds what would otherwise need a look at every member, so that the work for one participant does not grow with the audience.
type index struct {
	locals         memberSet // connected to this node
	shown          memberSet // announced to the others
	withSources    memberSet
	withDataTracks memberSet
	recorders      memberSet

	participants, publishing int // the counts that clients get

	remoteNodes   tally[mesh.NodeID]
	backupsWanted tally[mesh.SourceID]
	dataWanted    map[mesh.DataTrackID]tally[mesh.NodeID] // by participants of other nodes
}

func newIndex() index {
	return index{remoteNodes: tally[mesh.NodeID]{}, backupsWanted: tally[mesh.SourceID]{}, dataWanted: map[mesh.DataTrackID]tally[mesh.NodeID]{}}
}

// enter adds a member. Its record and its field local must not change until leave.
func (x *index) enter(m *member) {
	x.count(m, 1)
	x.place(m, true)
}

// leave removes a member.
func (x *index) leave(m *member) {
	x.count(m, -1)
	x.place(m, false)
	x.shown.set(m, false)
}

// change gives a member another record, or moves it to or from this node.
func (x *index) change(m *member, p mesh.Participant, local bool) {
	x.count(m, -1)
	m.record, m.local = p, local
	x.enter(m)
}

func (x *index) place(m *member, present bool) {
	x.locals.set(m, present && m.local)
	x.withSources.set(m, present && len(m.record.Sources) > 0)
	x.withDataTracks.set(m, present && len(m.record.DataTracks) > 0)
	x.recorders.set(m, present && m.record.Permission.Recorder)
}

func (x *index) count(m *member, by int) {
	p := &m.record
	if !p.Permission.Hidden && !p.Helper() {
		x.participants += by
	}
	if !p.Permission.Hidden && p.Publisher {
		x.publishing += by
	}
	for _, id := range p.BackupsWanted {
		x.backupsWanted.add(id, by)
	}
	if m.local {
		return
	}
	x.remoteNodes.add(p.Node, by)
	for _, id := range p.DataWanted {
		if x.dataWanted[id] == nil {
			x.dataWanted[id] = tally[mesh.NodeID]{}
		}
		if x.dataWanted[id].add(p.Node, by); len(x.dataWanted[id]) == 0 {
			delete(x.dataWanted, id)
		}
	}
}

// tally counts by key. It has no entry for a count of 0.
type tally[K comparable] map[K]int

func (t tally[K]) add(key K, by int) {
	if t[key] += by; t[key] == 0 {
		delete(t, key)
	}
}

// memberSet is a set of members in order of joining.
type memberSet []*member

// set adds or removes a member.
func (s *memberSet) set(m *member, in bool) {
	i, found := slices.BinarySearchFunc(*s, m.number, func(o *member, number uint64) int { return cmp.Compare(o.number, number) })
	switch {
	case in && !found:
		*s = slices.Insert(*s, i, m)
	case found && !in:
		*s = slices.Delete(*s, i, i+1)
	}
}

func (s *memberSet) records() iter.Seq[mesh.Participant] {
	return func(yield func(mesh.Participant) bool) {
		for _, m := range *s {
			if !yield(m.record) {
				return
			}
		}
	}
}
