package sim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

const (
	noticeWithin = 20 * time.Second // a node notices that its leader has stopped
	endWithin    = 4 * time.Minute  // all that began has ended
	closeWithin  = 45 * time.Second // a call's room closes after the call
)

func (r *run) status(ctx context.Context, n *node) (s api.Status, ok bool) {
	ok = r.poll(ctx, n, asOperator(http.MethodGet, "/v1/status", nil)).decode(&s)
	return s, ok
}

// lifeOf returns the latest life of a node, or nil if it was replaced.
func (r *run) lifeOf(id mesh.NodeID) *life {
	for _, n := range r.nodes {
		if l := n.life.Load(); l.ID == id {
			return l
		}
	}
	return nil
}

// watch checks a node's status for what must hold at any time.
func (r *run) watch(ctx context.Context, n *node) {
	var last string
	for wait.For(ctx, 2*time.Second) {
		s, ok := r.status(ctx, n)
		if !ok {
			continue
		}
		o := s.Ownership
		if now := fmt.Sprintf("%s is %s in term %d, leader %q, voters %v %s %q", s.Node, o.State, o.Term, o.Leader, o.Voters, o.WaitsFor, s.Warnings); now != last {
			last = now
			r.logf("%s", now)
		}
		if o.State == "leader" && len(o.Voters) > 1 { // A founder that has lost its disk counts the terms of another group.
			r.requireOneHolder(ruleVoters, fmt.Sprint("term ", o.Term), s.Node)
		}
		if l := r.lifeOf(o.Leader); l != nil && r.cutOff.Load() == nil {
			if at := l.stopped.Load(); at != nil && s.Time.Sub(*at) > noticeWithin {
				r.violate(ruleVoters, "%s still names the leader %s, which stopped at %s", s.Node, l.ID, clock(*at))
			}
		}
		for _, room := range s.Rooms {
			if room.Owner != "" {
				r.requireOneHolder(ruleRoom, fmt.Sprintf("%s in epoch %d", room.Name, room.Epoch), room.Owner)
			}
		}
	}
}

func (r *run) requireOneHolder(rule Rule, what string, holder mesh.NodeID) {
	var former mesh.NodeID
	r.locked(func() { former, r.holders[what] = r.holders[what], holder })
	if former != "" && former != holder {
		r.violate(rule, "both %s and %s have led %s", min(former, holder), max(former, holder), what)
	}
}

// awaitWhole reports whether all nodes work again, in one mesh.
func (r *run) awaitWhole(ctx context.Context) bool {
	for _, n := range r.nodes {
		if l := n.life.Load(); !l.running() {
			r.requireAlive(l)
			return false
		}
	}
	if !r.report(r.until(ctx, wholeWithin, func() findings { return r.checkQuorum(ctx) })) {
		return false
	}
	r.report(r.until(ctx, wholeWithin, func() findings { return slices.Concat(r.checkQuorum(ctx), r.checkVoters(ctx)) }))
	r.logf("the mesh is whole")
	return ctx.Err() == nil
}

func (r *run) checkReady(ctx context.Context, n *node) (found findings) {
	if a := r.poll(ctx, n, asOperator(http.MethodGet, "/readyz", nil)); !a.ok() {
		found.add(ruleVoters, "%s is not ready: %v", a.node, a)
	}
	return found
}

// checkQuorum requires that the nodes which no fault has stopped are ready, see each other, and follow one leader among them.
func (r *run) checkQuorum(ctx context.Context) (found findings) {
	nodes := slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.life.Load().stopped.Load() != nil })
	var leader mesh.NodeID
	for _, n := range nodes {
		r.requireAlive(n.life.Load())
		found = append(found, r.checkReady(ctx, n)...)
		s, ok := r.status(ctx, n)
		o := s.Ownership
		if l := r.lifeOf(o.Leader); !ok || l == nil || !l.running() || leader != "" && o.Leader != leader {
			found.add(ruleVoters, "no common leader: %s is %s with leader %q and voters %v %s", n.life.Load().ID, o.State, o.Leader, o.Voters, o.WaitsFor)
			continue
		}
		leader = o.Leader
		for _, other := range nodes {
			id := other.life.Load().ID
			if !slices.ContainsFunc(s.Nodes, func(m api.NodeStatus) bool { return m.ID == id && m.State == "alive" && !m.Draining }) {
				found.add(ruleNode, "%s does not see %s in service", s.Node, id)
			}
		}
	}
	return found
}

// checkVoters requires that members and voters are live nodes, that the fixed ones vote first, and that enough vote to survive a failure.
func (r *run) checkVoters(ctx context.Context) (found findings) {
	upgraded := !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.life.Load().Previous })
	for _, n := range r.nodes {
		s, _ := r.status(ctx, n) // checkQuorum finds a node that does not answer
		for _, m := range s.Nodes {
			if r.lifeOf(m.ID) == nil {
				found.add(ruleLeftover, "%s is gone, but %s still lists it", m.ID, s.Node)
			}
		}
		o, fixed := s.Ownership, 0
		for _, id := range o.Voters {
			if l := r.lifeOf(id); l == nil {
				found.add(ruleVoters, "%s is gone, but still votes", id)
			} else if !l.Autoscaled {
				fixed++
			}
		}
		switch {
		case len(o.Voters) < 3 && len(r.nodes) >= 3:
			found.add(ruleVoters, "only %v vote", o.Voters)
		case upgraded && fixed < min(r.Fixed, len(o.Voters)):
			found.add(ruleVoters, "%v vote, although n1 to n%d keep their disks", o.Voters, r.Fixed)
		case slices.Contains(o.Voters, s.Node) == (o.State == "watcher"):
			found.add(ruleVoters, "%s is a %s, and the voters are %v", s.Node, o.State, o.Voters)
		}
	}
	return found
}

// checkEnd deletes the rooms that the backend has created, and requires that all else ends by itself.
func (r *run) checkEnd(ctx context.Context) {
	checkEach(r.allRegisters(), func(g *register) findings {
		if g.rule == ruleRoom { // also a deleted one: a CreateRoom that timed out may have come later
			r.write(ctx, r.nodes[0], g, absent, r.deleteRoom(g.name))
		}
		return nil
	})
	deadline := time.Now().Add(endWithin)
	await := func(check func() findings) { r.report(r.until(ctx, max(time.Until(deadline), agreeWithin), check)) }
	await(func() findings { return r.checkCalls(ctx) })
	r.report(r.until(ctx, closeWithin, func() findings { return r.checkLeftovers(ctx, "call") }))
	await(func() findings {
		return slices.Concat(r.checkLeftovers(ctx, ""), r.webhooks.check(), r.checkRecordings(ctx))
	})
	r.report(r.until(ctx, agreeWithin, func() findings { return slices.Concat(r.checkQuorum(ctx), r.checkRegisters(ctx), r.checkUsage(ctx)) }))
}

// checkLeftovers requires that no node has or lists a room whose name has a prefix, or a flow of one.
func (r *run) checkLeftovers(ctx context.Context, prefix string) (found findings) {
	left := func(room, format string, args ...any) {
		if strings.HasPrefix(room, prefix) {
			found.add(ruleLeftover, "%s %s", room, fmt.Sprintf(format, args...))
		}
	}
	for _, n := range r.nodes {
		var list roomList
		s, ok := r.status(ctx, n)
		if a := r.poll(ctx, n, r.twirp("RoomService/ListRooms", "", object{})); !ok || !a.decode(&list) {
			found.add(ruleLeftover, "%s does not list its rooms: %v", a.node, a)
		}
		for _, room := range list.Rooms {
			left(room.Name, "is still listed")
		}
		for _, room := range s.Rooms {
			left(room.Name.Local(), "is still open at %s, with the owner %q and %d participants", s.Node, room.Owner, len(room.Participants))
		}
		for _, link := range s.Links {
			for _, flow := range link.Flows {
				left(flow.Room.Local(), "still has a flow between %s and %s", s.Node, link.Peer)
			}
		}
	}
	return found
}
