package calls

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file is the work of a user's shard nodes. Both know the user's settings, devices and receipts, and which nodes
// follow the user. The primary also gets the user's calls, answers queries, and reports changes. All of it comes from
// other nodes, which send it again when the shard nodes change (interest.go).

const (
	shardNodes = 2
	// reachFor is how long the end of a call still goes to a node where a device has just connected.
	reachFor = 2 * lateEvents
)

// userState is what a shard node knows of a user.
type userState struct {
	ID       string     `json:"id"`
	User     *user.User `json:"user,omitempty"` // nil unless a node has read the user from the database lately
	Sessions []session  `json:"sessions,omitempty"`
	LastSeen time.Time  `json:"last_seen,omitzero"`
	Erased   bool       `json:"erased,omitempty"` // makes followers forget the settings
	activity

	// The others are only in the answer to a query.
	Calls    []*version `json:"calls,omitempty"`
	Receipts []receipt  `json:"receipts,omitempty"`
	Limited  bool       `json:"limited,omitempty"` // over the rate limit of rings

	unanswered bool // no shard node has answered, so sessions may be missing
	absent     bool // known not to be in the database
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

func (st *userState) presence() user.Presence {
	attentive := slices.ContainsFunc(st.Sessions, func(x session) bool { return x.Attentive })
	return st.User.Presence(user.Activity{Connected: len(st.Sessions) > 0, Attentive: attentive, InCall: st.InCall, LastSeen: st.LastSeen})
}

// stateLocked returns what this node knows of a user: as a shard node, as a follower, or from its own devices.
func (ut *userTable) stateLocked(id string) *userState {
	st := &userState{ID: id, activity: activityIn(versions(slices.Collect(maps.Keys(ut.board.liveOf[id]))), id)}
	p := ut.people[id]
	if p == nil {
		return st
	}
	st.User, st.Sessions, st.LastSeen = p.user, p.sessions, p.lastSeen
	if p.told != nil {
		st.Sessions, st.LastSeen = p.withOwn(ut.self, p.told.Sessions), latest(p.told.LastSeen, p.lastSeen)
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
func (ut *userTable) takeInterestLocked(from mesh.NodeID, x *interest) {
	follows := len(x.Devices) > 0 || x.Watches
	p := ut.people[x.User]
	if p == nil && follows {
		p = ut.admitLocked(from, x.User)
	}
	if p == nil {
		return
	}
	delete(p.followers, from)
	if x.Node = from; x.Settings != nil && x.Settings.ID == x.User {
		ut.takeUserLocked(from, x.Settings)
	}
	ut.setSessionLocked(p, x.session)
	if follows {
		if p.followers == nil {
			p.followers = map[mesh.NodeID]following{}
		}
		if p.followers[from] = x.following; x.First {
			st := ut.stateLocked(p.id)
			ut.reportActivityLocked(p, st.activity)
			ut.messenger.sendLocked(from, &notice{State: st})
		}
	}
}

// reportLocked tells the followers of a user, and the nodes of the user's calls, that the user's settings or devices have changed.
func (ut *userTable) reportLocked(p *person) {
	var nodes []mesh.NodeID
	for node, f := range p.followers {
		if f.First {
			nodes = append(nodes, node)
		}
	}
	if writers := ut.writersLocked(p.id); len(writers) > 0 && ut.primaryOf(p.id) == ut.self {
		nodes = withAll(nodes, writers)
	}
	if len(nodes) > 0 {
		ut.tellStateLocked(ut.stateLocked(p.id), nodes...)
	}
}

// reportActivityLocked tells the nodes that watch a user if the user has entered or left a call. Nodes that only have devices see that in the calls.
func (ut *userTable) reportActivityLocked(p *person, now activity) {
	if now == p.reported {
		return
	}
	p.reported = now
	for node, f := range p.followers {
		if f.First && f.Watches {
			ut.tellStateLocked(ut.stateLocked(p.id), node)
		}
	}
}

func (ut *userTable) tellStateLocked(st *userState, nodes ...mesh.NodeID) {
	for _, node := range nodes {
		if node == ut.self {
			ut.informCallsLocked(st)
		} else {
			ut.messenger.sendLocked(node, &notice{State: st})
		}
	}
}

// reviewCallLocked follows a change of a user's call. The primary corrects a call's node that lacks a device or a
// restriction of the user, because these came after its query.
func (ut *userTable) reviewCallLocked(p *person, e *entry) {
	ut.showPresenceLocked(p)
	if len(p.followers) > 0 {
		ut.reportActivityLocked(p, ut.stateLocked(p.id).activity)
	}
	if e.record.Of(p.id) == nil || !ut.mayReach(e) {
		return
	}
	lacksDevice := slices.ContainsFunc(p.sessions, func(x session) bool { return !slices.Contains(e.version.Nodes, x.Node) })
	lacksBlock := p.user != nil && slices.ContainsFunc(e.record.Invitations, func(i call.Invitation) bool {
		blocks := i.User == p.id && p.user.Blocks(i.By) || i.By == p.id && p.user.Blocks(i.User)
		return blocks && i.State == call.Ringing && !slices.Contains(e.version.Blocked, i.User)
	})
	if (lacksDevice || lacksBlock || forbidsDirect(p.user, &e.record.Call)) && ut.primaryOf(p.id) == ut.self {
		ut.tellStateLocked(ut.stateLocked(p.id), e.node())
	}
}

// placeLocked notes the shard nodes of a user. If this node was one, it gives the user's settings to those that are new
// or have been away: without a follower, nobody else would. If it has become the primary, it reviews the calls that
// came before it knew that.
func (ut *userTable) placeLocked(p *person, shard []mesh.NodeID) {
	before := p.placed
	p.placed = shard
	for _, node := range shard {
		_, away := ut.messenger.changed[node]
		if p.user != nil && slices.Contains(before, ut.self) && (away || !slices.Contains(before, node)) {
			ut.messenger.sendLocked(node, &notice{Moved: p.user})
		}
	}
	if shard[0] == ut.self && before[0] != ut.self {
		for e := range ut.reachingLocked(p.id) {
			ut.reviewCallLocked(p, e)
		}
	}
}

// mayReach reports whether a call still goes to further nodes.
func (ut *userTable) mayReach(e *entry) bool {
	return e.record.State != call.Ended || ut.clock.Now().Sub(e.record.EndedAt) < reachFor
}

// reachingLocked returns the calls of a user that still go to further nodes.
func (ut *userTable) reachingLocked(id string) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, calls := range []map[*entry]struct{}{ut.board.liveOf[id], ut.board.endedOf[id]} {
			for e := range calls {
				if ut.mayReach(e) && !yield(e) {
					return
				}
			}
		}
	}
}

func (ut *userTable) writersLocked(id string) (nodes []mesh.NodeID) {
	for e := range ut.reachingLocked(id) {
		nodes = withAll(nodes, []mesh.NodeID{e.node()})
	}
	return nodes
}

// informCallsLocked gives the calls that this node decides what the primary of one of their users has said.
func (ut *userTable) informCallsLocked(st *userState) {
	for e := range ut.reachingLocked(st.ID) {
		if e.node() == ut.self {
			e.learn(st)
			ut.reconsiderLocked(e, st.ID)
		}
	}
}

// reconsiderLocked applies what this node has learnt of a user to a call that it decides.
func (ut *userTable) reconsiderLocked(e *entry, id string) {
	if forbidsDirect(e.known[id].user, &e.record.Call) {
		ut.decider.changeLocked(e, func(next *changing) { next.ForbidDirect(ut.clock.Now()) })
	}
	ut.replicas.reviseLocked(e)
}

// passChange keeps a user's new settings, and waits until the nodes that decide by them have them too.
func (ut *userTable) passChange(ctx context.Context, from mesh.NodeID, u *user.User) {
	ut.mu.Lock()
	ut.takeUserLocked(from, u)
	nodes := ut.writersLocked(u.ID)
	if p := ut.people[u.ID]; p != nil {
		nodes = withAll(nodes, slices.Collect(maps.Keys(p.followers)))
	}
	for _, node := range withAll(nodes, ut.shardOf(u.ID)) { // The sender may not know of a new shard node yet.
		ut.messenger.sendLocked(node, &notice{Users: []*user.User{u}})
	}
	ut.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	ut.messenger.notices.Sync(ctx, nodes, len(nodes))
}

// answerQuery returns the states of users whose shard node this node is.
func (ut *userTable) answerQuery(from mesh.NodeID, q *query) []*userState {
	ut.mu.Lock()
	defer ut.mu.Unlock()
	ut.replicas.takeLocked(from, q.After)
	list := make([]*userState, min(len(q.Users), usersAtOnce))
	for n := range list {
		list[n] = ut.queryLocked(q, q.Users[n])
	}
	return list
}

// queryLocked answers a query for one user with what this node knows.
func (ut *userTable) queryLocked(q *query, id string) *userState {
	st := ut.stateLocked(id)
	if q.Live {
		st.Calls = versions(newest(ut.board.liveOf[id], q.Before, MaxPage))
	}
	st.Calls = append(st.Calls, versions(newest(ut.board.endedOf[id], q.Before, min(max(q.Ended, 0), 2*MaxPage)))...)
	if p := ut.people[id]; p != nil && q.Device != "" {
		st.Receipts = slices.DeleteFunc(slices.Clone(p.receipts), func(r receipt) bool { return r.Device != q.Device })
	}
	st.Limited = id == q.Caller && ut.limits.rings.Delay(id, q.Rings, time.Now()) > 0
	return st
}
