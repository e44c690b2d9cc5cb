package calls

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file is the work of a node that follows a user, because it has a device of the user or of somebody who has the user as a contact. It tells
// the user's homes so, and again whenever they change.

// settleAfter is how long a new home may still lack what its sources send again.
const settleAfter = 2 * time.Second

// follower subscribes to users at their homes, and again when those change.
type follower struct {
	*tenant
	eraser   *eraser
	peers    *messenger
	presence *presenceHub
	users    *userTable

	changed  map[mesh.NodeID]time.Time // guarded by mu; nodes that have come or gone within settleAfter
	settling map[*person]time.Time     // guarded by mu; until when the presence of a user with a new home is held back
}

// interest tells a home which devices of a user the sender has. Without devices, and unless it watches, the sender no longer follows the user.
type interest struct {
	session
	following
	Settings *user.User `json:"settings,omitempty"`
}

// following says what a follower wants to know.
type following struct {
	First   bool `json:"first,omitempty"`   // wants the reports of the first home from the receiver
	Watches bool `json:"watches,omitempty"` // shows the user's presence
}

// declareLocked tells the homes of a user about this node's interest, and with withSettings what the user has chosen.
func (fl *follower) declareLocked(p *person, withSettings bool) {
	var homes []mesh.NodeID
	if len(p.inboxes)+len(fl.presence.watchers[p.id]) > 0 {
		homes = fl.homes(p.id)
	}
	for _, node := range p.homes {
		if !slices.Contains(homes, node) && !fl.cluster.Gone(node) {
			fl.peers.sendLocked(node, &notice{Interest: &interest{session: session{User: p.id}}})
		}
	}
	if len(homes) == 0 || len(p.homes) == 0 {
		p.told, p.forgetAt = nil, fl.clock.Now().Add(keepPerson)
	} else if homes[0] != p.homes[0] {
		p.told, fl.settling[p] = nil, time.Now().Add(settleAfter)
	}
	p.homes = homes
	for _, node := range homes {
		fl.sendInterestLocked(p, node, withSettings)
	}
	fl.forgetSettingsLocked(p)
}

func (fl *follower) sendInterestLocked(p *person, home mesh.NodeID, withSettings bool) {
	x := &interest{session: p.ownSession(fl.self), following: following{First: home == p.homes[0], Watches: len(fl.presence.watchers[p.id]) > 0}}
	if withSettings {
		x.Settings = p.user
	}
	fl.peers.sendLocked(home, &notice{Interest: x})
}

// forgetSettingsLocked drops the settings of a user whose changes this node is no longer told.
func (fl *follower) forgetSettingsLocked(p *person) {
	if p.user != nil && len(p.homes)+len(p.followers)+len(p.sessions) == 0 && !slices.Contains(fl.homes(p.id), fl.self) {
		p.user = nil
	}
}

// takeStateLocked takes the report of a home.
func (fl *follower) takeStateLocked(peer mesh.NodeID, st *userState) {
	if st.User != nil && st.User.ID != st.ID {
		return
	}
	st.Calls, st.Receipts = nil, nil
	if p := fl.users.people[st.ID]; p != nil {
		if len(p.homes) > 0 && p.homes[0] == peer {
			if p.told, p.forgetAt = st, fl.clock.Now().Add(keepPerson); st.Erased {
				fl.eraser.eraseSettingsLocked(p)
			}
		}
		fl.users.takeUserLocked(peer, st.User)
		fl.presence.showPresenceLocked(p)
	}
	fl.users.informCallsLocked(st)
}

// movesLocked reports whether the home of a key has changed a moment ago.
func (fl *follower) movesLocked(key string) bool {
	nodes := fl.cluster.Homes(key, 1)
	for node := range fl.changed {
		nodes = append(nodes, node)
	}
	_, moves := fl.changed[cluster.HomesAmong(nodes, key, 1)[0]]
	return moves
}

// move tells the new homes of the users whom this node follows, or whose home it was. The cluster moves the calls.
func (fl *follower) move() {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	for _, p := range fl.users.people {
		homes := fl.homes(p.id)
		fl.users.placeLocked(p, homes)
		if len(p.homes) > 0 && !slices.Equal(p.homes, homes) {
			fl.declareLocked(p, true)
		} else {
			fl.forgetSettingsLocked(p)
		}
	}
}

// settleLocked forgets changes of the mesh that are over, and shows the presences that were held back for them.
func (fl *follower) settleLocked(now time.Time) {
	if !fl.deps.Joined() { // This node is a new home until the others have had time to notice it.
		fl.changed[fl.self] = now
	}
	for node, at := range fl.changed {
		if now.Sub(at) >= settleAfter {
			delete(fl.changed, node)
		}
	}
	for p, until := range fl.settling {
		if !now.Before(until) {
			delete(fl.settling, p)
			fl.presence.showPresenceLocked(p)
		}
	}
}

// resync says again what a node needs to know, as a home and as a follower.
func (fl *follower) resync(peer mesh.NodeID) {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	if _, contacted := fl.peers.contacted[peer]; !contacted {
		return
	}
	fl.peers.sendLocked(peer, new(notice)) // With it the peer drops what no longer holds, also if nothing follows.
	for _, p := range fl.users.people {
		if slices.Contains(p.homes, peer) {
			fl.sendInterestLocked(p, peer, true)
		}
		if p.followers[peer].First {
			fl.users.tellStateLocked(fl.users.stateLocked(p.id), peer)
		}
	}
}

// lost drops what a node has said. Its devices count as disconnected.
func (fl *follower) lost(peer mesh.NodeID) {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	for _, p := range fl.users.people {
		if len(p.homes) > 0 && p.homes[0] == peer {
			p.told, fl.settling[p] = nil, time.Now().Add(settleAfter)
		}
		if _, follows := p.followers[peer]; follows {
			delete(p.followers, peer)
			fl.users.setSessionLocked(p, session{Node: peer})
		}
	}
}
