package calls

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file finds out about users: from this node if it is their shard node or follows them, else from their shard
// nodes, and last from the database.

const (
	usersAtOnce = 50 // Users with the longest lists still fit into a message.
	// urgentTimeout is how long a ring or a device waits for one shard node. It allows for a new connection to another
	// continent.
	urgentTimeout = 750 * time.Millisecond
)

// resolver finds users in this node's cache, at their shard nodes, or in the database.
type resolver struct {
	*scope
	resolverDeps
}

type resolverDeps struct {
	db        projectDatabase
	board     *board
	policy    *policy
	messenger *messenger
	users     *userTable
}

func newResolver(sc *scope, deps resolverDeps) *resolver {
	return &resolver{scope: sc, resolverDeps: deps}
}

// query asks a shard node for the states of users.
type query struct {
	Users  []string `json:"users"`
	Live   bool     `json:"live,omitempty"`   // include the calls that have not ended
	Ended  int      `json:"ended,omitempty"`  // number of the latest ended calls to include
	Before string   `json:"before,omitempty"` // exclusive upper bound of their IDs
	Device string   `json:"device,omitempty"` // whose receipts to include
	Caller string   `json:"caller,omitempty"` // user to check against the rate limit, for Rings rings
	Rings  int      `json:"rings,omitempty"`
	After  *version `json:"after,omitempty"` // version that the shard node takes first

	urgent bool // skip a slow shard node
	fresh  bool // bypass this node's cache
}

// canAnswerLocked reports whether this node knows enough about a user to answer a query without the user's primary.
func (rs *resolver) canAnswerLocked(q *query, id string) bool {
	p := rs.users.people[id]
	switch {
	case p == nil || p.told == nil || q.fresh:
		return false
	case len(p.inboxes) > 0 || !q.Live:
		return true
	}
	// A ring needs the calls of its invitee only to be sure that the invitee is busy.
	return q.Caller != "" && id != q.Caller && !p.told.Busy
}

// lookUp returns the state of each user of a query. It asks each shard node once, all at the same time, and the second
// where the first does not answer.
func (rs *resolver) lookUp(ctx context.Context, q query) map[string]*userState {
	answers := make(map[string]*userState, len(q.Users))
	shards := map[string][]mesh.NodeID{}
	rs.mu.Lock()
	for _, id := range q.Users {
		if rs.canAnswerLocked(&q, id) {
			answers[id] = rs.users.queryLocked(&q, id)
		} else if shards[id] = rs.shardOf(id); shards[id][0] == rs.self {
			answers[id] = rs.users.queryLocked(&q, id)
			delete(shards, id)
		}
	}
	rs.mu.Unlock()
	for rank := 0; rank < shardNodes && len(shards) > 0; rank++ {
		byNode := map[mesh.NodeID][]string{}
		for id, nodes := range shards {
			if rank < len(nodes) {
				byNode[nodes[rank]] = append(byNode[nodes[rank]], id)
			}
		}
		var asking []func()
		for node, ids := range byNode {
			for some := range slices.Chunk(ids, usersAtOnce) {
				asking = append(asking, func() {
					list := rs.askShard(ctx, node, q, some)
					rs.mu.Lock()
					defer rs.mu.Unlock()
					for _, st := range list {
						if st != nil && slices.Contains(some, st.ID) && (st.User == nil || st.User.ID == st.ID) {
							answers[st.ID] = rs.completeLocked(&q, st)
							delete(shards, st.ID)
						}
					}
				})
			}
		}
		together(asking...)
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for id := range shards {
		answers[id] = rs.users.queryLocked(&q, id)
		answers[id].unanswered = true
	}
	for _, st := range answers {
		st.User = rs.policy.trusted(st.User)
	}
	return answers
}

// together runs functions at the same time, and returns after the last.
func together(fs ...func()) {
	var wg sync.WaitGroup
	for n, f := range fs {
		if n < len(fs)-1 {
			wg.Go(f)
		} else {
			f()
		}
	}
	wg.Wait()
}

// askShard returns nothing if the shard node does not answer.
func (rs *resolver) askShard(ctx context.Context, node mesh.NodeID, q query, ids []string) []*userState {
	timeout := findTimeout
	if q.Users = ids; q.urgent {
		timeout = urgentTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := rs.messenger.ask(ctx, node, &request{Query: &q})
	if err != nil {
		return nil
	}
	return a.States
}

// completeLocked adds to the answer of a shard node what this node knows, and the shard node may not have heard yet.
func (rs *resolver) completeLocked(q *query, st *userState) *userState {
	own := rs.users.queryLocked(q, st.ID)
	st.Calls = slices.DeleteFunc(st.Calls, func(v *version) bool { return !v.valid() || v.Of(st.ID) == nil })
	for n, v := range st.Calls {
		if e := rs.board.calls[v.ID]; e != nil && e.version.replaces(v) {
			st.Calls[n] = e.version
		}
	}
	for _, v := range own.Calls {
		if !slices.ContainsFunc(st.Calls, func(o *version) bool { return o.ID == v.ID }) {
			st.Calls = append(st.Calls, v)
		}
	}
	if st.Calls = slices.DeleteFunc(st.Calls, func(v *version) bool { return v.Of(st.ID) == nil }); q.Live {
		st.activity = activityIn(st.Calls, st.ID)
	}
	if p := rs.users.people[st.ID]; p != nil && len(p.shard) > 0 {
		if st.Sessions = p.withOwn(rs.self, st.Sessions); p.user != nil && (st.User == nil || p.user.Version > st.User.Version) {
			st.User = p.user
		}
	}
	st.Limited = st.Limited || own.Limited
	return st
}

// lookUpOne is lookUp for one user.
func (rs *resolver) lookUpOne(ctx context.Context, id string, q query) *userState {
	q.Users = []string{id}
	return rs.lookUp(ctx, q)[id]
}

// load reads the users that their shard nodes lack from the database, and gives them to the shard nodes. It reports
// whether the database answered at once.
func (rs *resolver) load(ctx context.Context, states ...*userState) (complete bool) {
	states = slices.DeleteFunc(slices.Clone(states), func(st *userState) bool { return st.User != nil })
	complete = true
	var reading []func()
	for some := range slices.Chunk(states, usersAtOnce) {
		reading = append(reading, func() {
			r := new(store.Request)
			for _, st := range some {
				r.Users = append(r.Users, st.ID)
			}
			found, err := rs.db.try(ctx, r)
			if err != nil {
				rs.mu.Lock()
				defer rs.mu.Unlock()
				complete = false
				return
			}
			rs.users.announce(found.Users, "")
			for _, st := range some {
				if n := slices.IndexFunc(found.Users, func(u user.User) bool { return u.ID == st.ID }); n >= 0 {
					st.User = &found.Users[n]
				}
				st.absent = st.User == nil
			}
		})
	}
	together(reading...)
	return complete
}

func listOf(known map[string]*userState, except string) (list []*userState) {
	for id, st := range known {
		if id != except {
			list = append(list, st)
		}
	}
	return list
}

// isNew reports whether the database may lack the user who asks, or the name in the user's token.
func (who Who) isNew(self *user.User) bool {
	return self == nil || who.Name != "" && self.Name != who.Name
}

// record writes to the database that a user exists, and has the name in the token. It returns nil if the database does not answer at once.
func (rs *resolver) record(ctx context.Context, who Who) *user.User {
	found, err := rs.db.try(ctx, &store.Request{Update: who.visit()})
	if err != nil {
		return nil
	}
	return rs.users.announce(found.Users, who.User)
}

// meet returns the states of the user who asks and of others. It lacks the settings for which the database did not answer at once.
func (rs *resolver) meet(ctx context.Context, who Who, ids []string) map[string]*userState {
	known := rs.lookUp(ctx, query{Users: append([]string{who.User}, ids...)})
	self := known[who.User]
	together(func() { rs.load(ctx, listOf(known, who.User)...) }, func() { // They are separate, because a database that is full or locked still reads.
		if who.isNew(self.User) {
			self.User = cmp.Or(rs.record(ctx, who), self.User)
		}
	})
	return known
}

// lookUpForRing is meet with at most one round trip to the database. It only reads. That the caller exists, and has the name in the
// token, is written in the background.
func (rs *resolver) lookUpForRing(ctx context.Context, who Who, ids []string) map[string]*userState {
	known := rs.lookUp(ctx, query{Users: append([]string{who.User}, ids...), Live: true, Caller: who.User, Rings: len(ids), urgent: true})
	self := known[who.User]
	if self.Limited {
		return known
	}
	if who.isNew(self.User) {
		rs.mu.Lock()
		rs.spawnLocked(func() { rs.record(rs.ctx, who) })
		rs.mu.Unlock()
	}
	if rs.load(ctx, listOf(known, "")...); self.User != nil {
		named := *self.User
		named.Name = cmp.Or(who.Name, named.Name)
		self.User = &named
	} else if self.absent {
		self.User = new(user.New(who.User, who.Name))
	}
	return known
}

// lookUpSettled is lookUpForRing, which it repeats while a user is not found and has a new shard node, which may lack
// the user's devices.
func (rs *resolver) lookUpSettled(ctx context.Context, who Who, ids []string) map[string]*userState {
	for until := time.Now().Add(findTimeout); ; {
		known, moving := rs.lookUpForRing(ctx, who, ids), false
		rs.mu.Lock()
		for _, id := range ids {
			if st := known[id]; !st.reachable() && rs.messenger.movesLocked("user/"+id) {
				st.unanswered, moving = true, true
			}
		}
		rs.mu.Unlock()
		if !moving || known[who.User].Limited || time.Now().After(until) || !wait.For(ctx, tickInterval) {
			return known
		}
	}
}

// reachable reports whether a user's devices or push addresses are known. A user who is connected exists, also if the database lacks the user yet.
func (st *userState) reachable() bool { return st.User != nil || len(st.Sessions) > 0 }
