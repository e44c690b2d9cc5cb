package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file decides whether a call that ends has failed, from what its node has seen of the room (rooms.go) and of the users' stays (quality.go).
// It takes evidence to fail: a hang-up completes a call whose room nobody has tried to join.

const (
	// connectWithin is how long a user may be without media before a hang-up counts as a failure. Sooner, it may be a change of mind.
	connectWithin = 5 * time.Second
	// refusalTimeout is how long the response to a refused join waits for the call's node.
	refusalTimeout = 500 * time.Millisecond
)

// Refused tells the node of a call that a user's join was refused. It waits for that node, so that the client's hang-up cannot arrive first.
// It ignores the tokens of guests and of other rooms.
func (s *Service) Refused(ctx context.Context, c *token.Claims, why call.Cause) {
	if s = s.Of(c.Project); s == nil || !s.IsUser(c) {
		return
	}
	id, _ := callOf(c.Grant.Room)
	if !s.limits.refusals.Allow(id+string(c.Identity), 1, time.Now()) {
		return
	}
	node := s.cluster.Homes(id, 1)[0]
	s.mu.Lock()
	if e := s.board.calls[id]; e != nil {
		node = s.replicas.records.Decider(e.version)
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	// Without it, the user is just missing.
	_, _ = s.messenger.ask(ctx, node, &request{Refusal: &roomNews{Call: id, Identity: string(c.Identity), Refused: why}})
}

// failureLocked returns why a call that ends now has failed, or "". e still has the record from before the end.
func (dc *decider) failureLocked(e *entry, now time.Time) call.Cause {
	r, connected := e.record, 0
	for n := range r.Invitations {
		if e.hadMedia(r.Invitations[n].User) {
			connected++
		}
	}
	if e.room != nil && e.room.hadGuest {
		connected++
	}
	if r.Meeting && connected > 0 {
		return ""
	}
	var causes []call.Cause
	for n := range r.Invitations {
		// A user who never connected does not fail a call in which others have talked.
		i := &r.Invitations[n]
		if had := e.hadMedia(i.User); had && i.In() || !had && connected < 2 && i.State == call.Accepted {
			causes = append(causes, dc.troubleLocked(e, i, now))
		}
	}
	for _, cause := range []call.Cause{call.LimitReached, call.JoinRefused, call.NodeFailed, call.NotConnected, call.ConnectionLost} { // most specific first
		if slices.Contains(causes, cause) {
			return cause
		}
	}
	return ""
}

// troubleLocked returns what keeps a user from having media, or did when the user left.
func (dc *decider) troubleLocked(e *entry, i *call.Invitation, now time.Time) call.Cause {
	var a attendance
	if e.room != nil {
		a = e.room.users[i.Identity]
	}
	if !i.In() {
		now = i.LeftAt
	}
	switch {
	case a.refused != "":
		return a.refused
	case e.record.State == call.Ringing, a.hungUp, !dc.cluster.Quorum():
		// Without a quorum this node may be the one that is cut off.
		return ""
	case dc.onFailedNode(e.staysOf(i.User)):
		return call.NodeFailed
	case a.downSince.IsZero() || now.Sub(later(a.downSince, e.record.AnsweredAt)) < connectWithin:
		return ""
	case e.hadMedia(i.User):
		return call.ConnectionLost
	case e.room.used:
		return call.NotConnected
	}
	return ""
}

// onFailedNode reports whether the latest of a user's stays was cut short by the failure of its node.
func (dc *decider) onFailedNode(stays []stay) bool {
	if len(stays) == 0 {
		return false
	}
	last := slices.MaxFunc(stays, func(a, b stay) int { return a.Until.Compare(b.Until) })
	return !last.Ended && dc.cluster.Gone(last.Node)
}

// hadMedia reports whether a user's media has ever been up in the call. Only the stays survive a takeover.
func (e *entry) hadMedia(user string) bool {
	return e.room != nil && slices.Contains(e.room.hadMedia, user) || slices.ContainsFunc(e.staysOf(user), func(v stay) bool { return v.Samples > 0 })
}

func (e *entry) staysOf(user string) []stay {
	if m := e.measured[user]; m != nil {
		return m.Stays
	}
	return nil
}
