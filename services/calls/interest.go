package calls

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file is the work of a node that follows a user, because it has a device of the user or of somebody who has the user as a contact. It tells
// the user's shard nodes so, and again whenever they change.

// interest tells a shard node which devices of a user the sender has. Without devices, and unless it watches, the
// sender no longer follows the user.
type interest struct {
	session
	following
	Settings *user.User `json:"settings,omitempty"`
}

// following says what a follower wants to know.
type following struct {
	First   bool `json:"first,omitempty"`   // wants the reports of the primary from the receiver
	Watches bool `json:"watches,omitempty"` // shows the user's presence
}

// declareLocked tells the shard nodes of a user about this node's interest, and with withSettings what the user has
// chosen.
func (ut *userTable) declareLocked(p *person, withSettings bool) {
	var shard []mesh.NodeID
	if len(p.inboxes)+len(ut.watchers[p.id]) > 0 {
		shard = ut.shardOf(p.id)
	}
	for _, node := range p.shard {
		if !slices.Contains(shard, node) && !ut.cluster.Gone(node) {
			ut.messenger.sendLocked(node, &notice{Interest: &interest{session: session{User: p.id}}})
		}
	}
	if len(shard) == 0 || len(p.shard) == 0 {
		p.told, p.forgetAt = nil, ut.clock.Now().Add(keepPerson)
	} else if shard[0] != p.shard[0] {
		p.told, ut.settling[p] = nil, time.Now().Add(settleAfter)
	}
	p.shard = shard
	for _, node := range shard {
		ut.sendInterestLocked(p, node, withSettings)
	}
	ut.forgetSettingsLocked(p)
}

func (ut *userTable) sendInterestLocked(p *person, node mesh.NodeID, withSettings bool) {
	x := &interest{
		session:   p.ownSession(ut.self),
		following: following{First: node == p.shard[0], Watches: len(ut.watchers[p.id]) > 0},
	}
	if withSettings {
		x.Settings = p.user
	}
	ut.messenger.sendLocked(node, &notice{Interest: x})
}

// forgetSettingsLocked drops the settings of a user whose changes this node is no longer told.
func (ut *userTable) forgetSettingsLocked(p *person) {
	if p.user != nil && len(p.shard)+len(p.followers)+len(p.sessions) == 0 && !slices.Contains(ut.shardOf(p.id), ut.self) {
		p.user = nil
	}
}

// takeStateLocked takes the report of a shard node.
func (ut *userTable) takeStateLocked(from mesh.NodeID, st *userState) {
	if st.User != nil && st.User.ID != st.ID {
		return
	}
	st.Calls, st.Receipts = nil, nil
	if p := ut.people[st.ID]; p != nil {
		if len(p.shard) > 0 && p.shard[0] == from {
			if p.told, p.forgetAt = st, ut.clock.Now().Add(keepPerson); st.Erased {
				ut.eraseSettingsLocked(p)
			}
		}
		ut.takeUserLocked(from, st.User)
		ut.showPresenceLocked(p)
	}
	ut.informCallsLocked(st)
}

// move tells the new shard nodes of the users whom this node follows, or whose shard node it was. The cluster moves the
// calls.
func (ut *userTable) move() {
	ut.mu.Lock()
	defer ut.mu.Unlock()
	for _, p := range ut.people {
		shard := ut.shardOf(p.id)
		ut.placeLocked(p, shard)
		if len(p.shard) > 0 && !slices.Equal(p.shard, shard) {
			ut.declareLocked(p, true)
		} else {
			ut.forgetSettingsLocked(p)
		}
	}
}

// settleLocked shows the presences that were held back for a change of the mesh that is over.
func (ut *userTable) settleLocked(now time.Time) {
	for p, until := range ut.settling {
		if !now.Before(until) {
			delete(ut.settling, p)
			ut.showPresenceLocked(p)
		}
	}
}

// resyncLocked says again what a node needs to know, as a shard node and as a follower.
func (ut *userTable) resyncLocked(node mesh.NodeID) {
	if _, contacted := ut.messenger.contacted[node]; !contacted {
		return
	}
	ut.messenger.sendLocked(node, new(notice)) // With it the node drops what no longer holds, also if nothing follows.
	for _, p := range ut.people {
		if slices.Contains(p.shard, node) {
			ut.sendInterestLocked(p, node, true)
		}
		if p.followers[node].First {
			ut.tellStateLocked(ut.stateLocked(p.id), node)
		}
	}
}

// lostLocked drops what a node has said. Its devices count as disconnected.
func (ut *userTable) lostLocked(node mesh.NodeID) {
	for _, p := range ut.people {
		if len(p.shard) > 0 && p.shard[0] == node {
			p.told, ut.settling[p] = nil, time.Now().Add(settleAfter)
		}
		if _, follows := p.followers[node]; follows {
			delete(p.followers, node)
			ut.setSessionLocked(p, session{Node: node})
		}
	}
}
