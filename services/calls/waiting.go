package calls

import (
	"context"
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file is the work of a meeting's node for the people who come and go: it sends away those who wait but have gone, and gives a host the time
// to return.

const (
	waitingInterval = 10 * time.Second // between two questions to the shard nodes of those who wait
	absentFor       = time.Minute      // Somebody who waits for so long without an open inbox has gone.
	// hostReturnWithin is how long the last signed-in user of a meeting may be missing in its room.
	hostReturnWithin = 2 * time.Minute
)

// waitingRoom is what the node of a meeting knows of those who wait.
type waitingRoom struct {
	next   time.Time
	seenAt map[string]time.Time // by user; when an inbox was last known to be open
}

// watchWaitingLocked asks the shard nodes of those who wait whether they still have an inbox, if that is due.
func (lb *lobby) watchWaitingLocked(e *entry, now time.Time) {
	if !e.record.Meeting || now.Before(e.waiting.next) {
		return
	}
	e.waiting.next = now.Add(waitingInterval)
	maps.DeleteFunc(e.known, func(user string, _ invitee) bool { return e.record.Of(user) == nil }) // Others have taken their places.
	if e.room != nil {
		maps.DeleteFunc(e.room.users, func(identity string, _ attendance) bool { return e.record.UserOf(identity) == nil })
	}
	var users []string
	for n := range e.record.Invitations {
		if i := &e.record.Invitations[n]; i.State == call.Waiting {
			users = append(users, i.User)
		}
	}
	if len(users) == 0 {
		e.waiting.seenAt = nil
		return
	}
	lb.checkLocked(e.record.ID, func(ctx context.Context) { lb.sendAwayAbsent(e, lb.resolver.lookUp(ctx, query{Users: users})) })
}

// sendAwayAbsent takes the answers of the shard nodes. Without a quorum this node may be the one that is cut off.
func (lb *lobby) sendAwayAbsent(e *entry, states map[string]*userState) {
	lb.mu.Lock()
	defer lb.mu.Unlock()
	now, seenAt := lb.clock.Now(), map[string]time.Time{}
	for user, st := range states {
		at, known := e.waiting.seenAt[user]
		if !known || len(st.Sessions) > 0 || !lb.cluster.Quorum() {
			at = now
		}
		seenAt[user] = at
		if i := e.record.Of(user); lb.board.live[e.record.ID] == e && e.node() == lb.self && i != nil && i.State == call.Waiting && now.Sub(latest(at, i.AskedAt)) >= absentFor {
			lb.decider.changeLocked(e, func(c *changing) { c.refused = c.Leave(user, "", e.guests(), now) != nil })
		}
	}
	e.waiting.seenAt = seenAt
}

// refuseFloodLocked limits the newcomers to a call that this node decides.
func (dc *decider) refuseFloodLocked(e *entry, c *command) *Refusal {
	if c.Verb != join || c.Visitor == nil {
		return nil
	}
	switch i := e.record.Of(c.User); {
	case e.record.ComesAsHost(*c.Visitor), i != nil && (i.In() || i.State == call.Ringing): // They do not wait.
	case e.record.Locked, !c.Visitor.Admitted && (i == nil || i.State != call.Waiting) && e.record.Count(call.Waiting) >= call.MaxWaiting: // The call refuses them.
	case !dc.limits.links.joins.Allow(c.Call, 1, time.Now()):
		return errLinkBusy
	}
	return nil
}

// patienceFor returns how long a user may be missing in the room, where an ordinary call would wait for usual. A meeting waits for a page to load
// again, and longer for the last user who can host the others.
func patienceFor(c *call.Call, user string, usual time.Duration) time.Duration {
	if !c.Meeting {
		return usual
	}
	others := false
	for n := range c.Invitations {
		switch i := &c.Invitations[n]; {
		case i.User == user && !i.Guest:
		case i.User == user, i.In() && !i.Guest:
			return max(usual, returnWithin)
		case i.In() || i.State == call.Waiting:
			others = true
		}
	}
	if others {
		return hostReturnWithin
	}
	return max(usual, returnWithin)
}
