package calls

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file is the work of a node that follows a user, because it has a device of the user or of somebody who has the user as a contact. It tells
// the user's homes so, and again whenever they change.

// settleAfter is how long a new home may still lack what its sources send again.
const settleAfter = 2 * time.Second

// interest tells a home which devices of a user the sender has. Without devices, and unless it watches, the sender no longer follows the user.
type interest struct {
	session
	following
	Settings *user.User `json:"settings,omitempty"`
}

// following says what a follower wants to know.
type following struct {
	First   bool `json:"first,omitempty"`   // The follower takes the receiver for the first home, and wants its reports.
	Watches bool `json:"watches,omitempty"` // The follower shows the user's presence.
}

// declareLocked tells the homes of a user about this node's interest, and with withSettings what the user has chosen.
func (s *Service) declareLocked(p *person, withSettings bool) {
	var homes []mesh.NodeID
	if len(p.inboxes)+len(s.watchers[p.id]) > 0 {
		homes = s.homes(p.id)
	}
	for _, node := range p.homes {
		if !slices.Contains(homes, node) && !s.cluster.Gone(node) {
			s.sendLocked(node, &notice{Interest: &interest{session: session{User: p.id}}})
		}
	}
	if len(homes) == 0 || len(p.homes) == 0 {
		p.told, p.forgetAt = nil, s.clock.Now().Add(keepPerson)
	} else if homes[0] != p.homes[0] {
		p.told, s.settling[p] = nil, time.Now().Add(settleAfter)
	}
	p.homes = homes
	for _, node := range homes {
		s.sendInterestLocked(p, node, withSettings)
	}
	s.forgetSettingsLocked(p)
}

func (s *Service) sendInterestLocked(p *person, home mesh.NodeID, withSettings bool) {
	x := &interest{session: p.ownSession(s.self), following: following{First: home == p.homes[0], Watches: len(s.watchers[p.id]) > 0}}
	if withSettings {
		x.Settings = p.user
	}
	s.sendLocked(home, &notice{Interest: x})
}

// forgetSettingsLocked drops the settings of a user whose changes this node is no longer told.
func (s *Service) forgetSettingsLocked(p *person) {
	if p.user != nil && len(p.homes)+len(p.followers)+len(p.sessions) == 0 && !slices.Contains(s.homes(p.id), s.self) {
		p.user = nil
	}
}

// takeStandingLocked takes the report of a home.
func (s *Service) takeStandingLocked(peer mesh.NodeID, st *standing) {
	if st.User != nil && st.User.ID != st.ID {
		return
	}
	st.Calls, st.Receipts = nil, nil
	if p := s.people[st.ID]; p != nil {
		if len(p.homes) > 0 && p.homes[0] == peer {
			if p.told, p.forgetAt = st, s.clock.Now().Add(keepPerson); st.Erased {
				s.eraseSettingsLocked(p)
			}
		}
		s.takeUserLocked(peer, st.User)
		s.showPresenceLocked(p)
	}
	s.informCallsLocked(st)
}

// noteChange makes Run deal with a node that has come or gone.
func (s *Service) noteChange(c cluster.Change) {
	s.each(func(of *Service) {
		of.mu.Lock()
		defer of.mu.Unlock()
		if of.changed[c.Node] = time.Now(); !c.Live {
			delete(of.gathered, c.Node)
		}
	})
	select {
	case s.moved <- struct{}{}:
	default:
	}
}

// movesLocked reports whether the home of a key has changed a moment ago.
func (s *Service) movesLocked(key string) bool {
	nodes := s.cluster.Homes(key, 1)
	for node := range s.changed {
		nodes = append(nodes, node)
	}
	_, moves := s.changed[cluster.HomesAmong(nodes, key, 1)[0]]
	return moves
}

// move tells the new homes of the users whom this node follows, or whose home it was. The cluster moves the calls.
func (s *Service) move() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.people {
		homes := s.homes(p.id)
		s.placeLocked(p, homes)
		if len(p.homes) > 0 && !slices.Equal(p.homes, homes) {
			s.declareLocked(p, true)
		} else {
			s.forgetSettingsLocked(p)
		}
	}
}

// settleLocked forgets changes of the mesh that are over, and shows the presences that were held back for them.
func (s *Service) settleLocked(now time.Time) {
	if !s.deps.Joined() { // This node is a new home until the others have had time to notice it.
		s.changed[s.self] = now
	}
	for node, at := range s.changed {
		if now.Sub(at) >= settleAfter {
			delete(s.changed, node)
		}
	}
	for p, until := range s.settling {
		if !now.Before(until) {
			delete(s.settling, p)
			s.showPresenceLocked(p)
		}
	}
}

// resync says again what a node needs to know, as a home and as a follower.
func (s *Service) resync(peer mesh.NodeID) {
	if s.isDefault() && !s.db.Placement().Placed() {
		s.tellLastRelease(true, peer)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, contacted := s.contacted[peer]; !contacted {
		return
	}
	s.sendLocked(peer, new(notice)) // With it the peer drops what no longer holds, also if nothing follows.
	for _, p := range s.people {
		if slices.Contains(p.homes, peer) {
			s.sendInterestLocked(p, peer, true)
		}
		if p.followers[peer].First {
			s.tellStandingLocked(s.standingLocked(p.id), peer)
		}
	}
}

// lost drops what a node has said. Its devices count as disconnected.
func (s *Service) lost(peer mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.people {
		if len(p.homes) > 0 && p.homes[0] == peer {
			p.told, s.settling[p] = nil, time.Now().Add(settleAfter)
		}
		if _, follows := p.followers[peer]; follows {
			delete(p.followers, peer)
			s.setSessionLocked(p, session{Node: peer})
		}
	}
}
