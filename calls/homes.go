package calls

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file is the work of a user's homes. Both know the user's settings, devices and receipts, and which nodes follow the user. The first also gets
// the user's calls, answers queries, and reports changes. All of it comes from other nodes, which send it again when the homes change (interest.go).

const (
	userHomes = 2
	// reachFor is how long the end of a call still goes to a node where a device has just connected.
	reachFor = 2 * lateEvents
)

// standing is what a home knows of a user.
type standing struct {
	ID       string     `json:"id"`
	User     *user.User `json:"user,omitempty"` // It is nil if no node has read the user from the database lately.
	Sessions []session  `json:"sessions,omitempty"`
	LastSeen time.Time  `json:"last_seen,omitzero"`
	Erased   bool       `json:"erased,omitempty"` // Followers forget the user's settings.
	activity

	// The others are only in the answer to a query.
	Calls    []*version `json:"calls,omitempty"`
	Receipts []receipt  `json:"receipts,omitempty"`
	Limited  bool       `json:"limited,omitempty"` // The user may not ring so many.

	unanswered bool // No home has answered, so sessions may be missing.
	absent     bool // The database has answered, and has no such user.
}

// activity is what follows from a user's calls.
type activity struct {
	InCall bool `json:"in_call,omitempty"`
	Busy   bool `json:"busy,omitempty"`
}

func activityIn(calls []*version, id string) (a activity) {
	ringing := 0
	for _, v := range calls {
		if i := v.Of(id); i != nil && v.State != call.Ended {
			if a.InCall = a.InCall || i.In(); i.State == call.Ringing {
				ringing++
			}
		}
	}
	a.Busy = a.InCall || ringing >= maxRinging
	return a
}

func (st *standing) presence() user.Presence {
	attentive := slices.ContainsFunc(st.Sessions, func(x session) bool { return x.Attentive })
	return st.User.Presence(user.Activity{Connected: len(st.Sessions) > 0, Attentive: attentive, InCall: st.InCall, LastSeen: st.LastSeen})
}

func (s *Service) homes(id string) []mesh.NodeID { return s.cluster.Homes("user/"+id, userHomes) }

func (s *Service) home(id string) mesh.NodeID { return s.cluster.Homes("user/"+id, 1)[0] }

// standingLocked returns what this node knows of a user: as a home, as a follower, or from its own devices.
func (s *Service) standingLocked(id string) *standing {
	st := &standing{ID: id, activity: activityIn(versions(slices.Collect(maps.Keys(s.liveOf[id]))), id)}
	p := s.people[id]
	if p == nil {
		return st
	}
	st.User, st.Sessions, st.LastSeen = p.user, p.sessions, p.lastSeen
	if p.told != nil {
		st.Sessions, st.LastSeen = p.withOwn(s.self, p.told.Sessions), latest(p.told.LastSeen, p.lastSeen)
		if len(p.inboxes) == 0 { // The user's calls do not come here.
			st.activity = p.told.activity
		}
	}
	return st
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// takeInterestLocked notes what another node has of a user, and wants to know.
func (s *Service) takeInterestLocked(peer mesh.NodeID, x *interest) {
	follows := len(x.Devices) > 0 || x.Watches
	p := s.people[x.User]
	if p == nil && follows {
		p = s.admitLocked(peer, x.User)
	}
	if p == nil {
		return
	}
	delete(p.followers, peer)
	if x.Node = peer; x.Settings != nil && x.Settings.ID == x.User {
		s.takeUserLocked(peer, x.Settings)
	}
	s.setSessionLocked(p, x.session)
	if follows {
		if p.followers == nil {
			p.followers = map[mesh.NodeID]following{}
		}
		if p.followers[peer] = x.following; x.First {
			st := s.standingLocked(p.id)
			s.reportActivityLocked(p, st.activity)
			s.sendLocked(peer, &notice{Standing: st})
		}
	}
}

// reportLocked tells the followers of a user, and the nodes of the user's calls, that the user's settings or devices have changed.
func (s *Service) reportLocked(p *person) {
	var nodes []mesh.NodeID
	for node, f := range p.followers {
		if f.First {
			nodes = append(nodes, node)
		}
	}
	if writers := s.writersLocked(p.id); len(writers) > 0 && s.home(p.id) == s.self {
		nodes = withAll(nodes, writers)
	}
	if len(nodes) > 0 {
		s.tellStandingLocked(s.standingLocked(p.id), nodes...)
	}
}

// reportActivityLocked tells the nodes that watch a user if the user has entered or left a call. Nodes that only have devices see that in the calls.
func (s *Service) reportActivityLocked(p *person, now activity) {
	if now == p.reported {
		return
	}
	p.reported = now
	for node, f := range p.followers {
		if f.First && f.Watches {
			s.tellStandingLocked(s.standingLocked(p.id), node)
		}
	}
}

func (s *Service) tellStandingLocked(st *standing, nodes ...mesh.NodeID) {
	for _, node := range nodes {
		if node == s.self {
			s.informCallsLocked(st)
		} else {
			s.sendLocked(node, &notice{Standing: st})
		}
	}
}

// reviewCallLocked follows a change of a user's call. The first home corrects a call's node that lacks a device or a block of the user, because
// these came after its query.
func (s *Service) reviewCallLocked(p *person, e *entry) {
	s.showPresenceLocked(p)
	if len(p.followers) > 0 {
		s.reportActivityLocked(p, s.standingLocked(p.id).activity)
	}
	if e.record.Of(p.id) == nil || !s.mayReach(e) {
		return
	}
	lacksDevice := slices.ContainsFunc(p.sessions, func(x session) bool { return !slices.Contains(e.version.Nodes, x.Node) })
	lacksBlock := p.user != nil && slices.ContainsFunc(e.record.Invitations, func(i call.Invitation) bool {
		blocks := i.User == p.id && p.user.Blocks(i.By) || i.By == p.id && p.user.Blocks(i.User)
		return blocks && i.State == call.Ringing && !slices.Contains(e.version.Blocked, i.User)
	})
	if (lacksDevice || lacksBlock) && s.home(p.id) == s.self {
		s.tellStandingLocked(s.standingLocked(p.id), e.node())
	}
}

// placeLocked notes the homes of a user. If this node was one, it gives the user's settings to those that are new or have been away: without a
// follower, nobody else would. If it has become the first, it reviews the calls that came before it knew that.
func (s *Service) placeLocked(p *person, homes []mesh.NodeID) {
	before := p.placed
	p.placed = homes
	for _, node := range homes {
		if _, away := s.changed[node]; p.user != nil && slices.Contains(before, s.self) && (away || !slices.Contains(before, node)) {
			s.sendLocked(node, &notice{Moved: p.user})
		}
	}
	if homes[0] == s.self && before[0] != s.self {
		for e := range s.reachingLocked(p.id) {
			s.reviewCallLocked(p, e)
		}
	}
}

// mayReach reports whether a call still goes to further nodes.
func (s *Service) mayReach(e *entry) bool {
	return e.record.State != call.Ended || s.clock.Now().Sub(e.record.EndedAt) < reachFor
}

// reachingLocked returns the calls of a user that still go to further nodes.
func (s *Service) reachingLocked(id string) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, calls := range []map[*entry]struct{}{s.liveOf[id], s.endedOf[id]} {
			for e := range calls {
				if s.mayReach(e) && !yield(e) {
					return
				}
			}
		}
	}
}

func (s *Service) writersLocked(id string) (nodes []mesh.NodeID) {
	for e := range s.reachingLocked(id) {
		nodes = withAll(nodes, []mesh.NodeID{e.node()})
	}
	return nodes
}

// informCallsLocked gives the calls that this node decides what the home of one of their users has said.
func (s *Service) informCallsLocked(st *standing) {
	for e := range s.reachingLocked(st.ID) {
		if e.node() == s.self {
			e.learn(st)
			s.reviseLocked(e)
		}
	}
}

// passChange keeps a user's new settings, and waits until the nodes that decide by them have them too.
func (s *Service) passChange(ctx context.Context, peer mesh.NodeID, u *user.User) {
	s.mu.Lock()
	s.takeUserLocked(peer, u)
	nodes := s.writersLocked(u.ID)
	if p := s.people[u.ID]; p != nil {
		nodes = withAll(nodes, slices.Collect(maps.Keys(p.followers)))
	}
	for _, node := range withAll(nodes, s.homes(u.ID)) { // The peer may not know of a new home yet.
		s.sendLocked(node, &notice{Users: []*user.User{u}})
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	s.notices.Sync(ctx, nodes, len(nodes))
}

// answerQuery returns the standings of users whose home this node is.
func (s *Service) answerQuery(peer mesh.NodeID, q *query) []*standing {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takeLocked(peer, q.After)
	list := make([]*standing, min(len(q.Users), usersAtOnce))
	for n := range list {
		list[n] = s.queryLocked(q, q.Users[n])
	}
	return list
}

// queryLocked answers a query for one user with what this node knows.
func (s *Service) queryLocked(q *query, id string) *standing {
	st := s.standingLocked(id)
	if q.Live {
		st.Calls = versions(newest(s.liveOf[id], q.Before, MaxPage))
	}
	st.Calls = append(st.Calls, versions(newest(s.endedOf[id], q.Before, min(max(q.Ended, 0), 2*MaxPage)))...)
	if p := s.people[id]; p != nil && q.Device != "" {
		st.Receipts = slices.DeleteFunc(slices.Clone(p.receipts), func(r receipt) bool { return r.Device != q.Device })
	}
	st.Limited = id == q.Caller && s.rings.Delay(id, q.Rings, time.Now()) > 0
	return st
}
