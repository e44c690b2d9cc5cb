package previous

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// VoterLinks are the links that a node keeps to the voters of the previous release. Such a voter gets no reports of failed nodes, and without a
// link it would let the rooms of this node go to another only when gossip has noticed its failure.
type VoterLinks map[mesh.NodeID]func()

// Update opens and releases links.
func (l VoterLinks) Update(voters []mesh.NodeID, lookup func(mesh.NodeID) (mesh.NodeInfo, bool), keep func(mesh.NodeID) (release func())) {
	wanted := func(id mesh.NodeID) bool {
		info, member := lookup(id)
		return member && info.Incarnation == 0 && slices.Contains(voters, id)
	}
	for id, release := range l {
		if !wanted(id) {
			release()
			delete(l, id)
		}
	}
	for _, id := range voters {
		if l[id] == nil && wanted(id) {
			l[id] = keep(id)
		}
	}
}
