package localroom

import (
	"context"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file remembers sessions that were ended for good. A client whose signalling was cut at that moment has not heard of it, and would join again
// by itself. The session's node remembers it beyond the room's end, and other nodes ask the node that the client's token names.

const (
	dismissalMemory  = 5 * time.Minute // The SDKs give up reconnecting within about a minute.
	maxDismissals    = 1 << 15
	dismissalTimeout = time.Second
)

// DismissedError refuses to resume a session that was ended for good.
type DismissedError struct{ Reason signal.LeaveReason }

func (*DismissedError) Error() string { return "the session was ended by the server" }

var errDismissed = &signal.RefusedError{
	Status: http.StatusForbidden,
	Text:   "this token belongs to a session that the server has ended: to join again, use the token that your backend made",
}

// sessionName names a session. The room and the identity keep a client from asking about others.
type sessionName struct {
	Room        mesh.RoomName      `json:"room"`
	Identity    mesh.Identity      `json:"identity"`
	Participant mesh.ParticipantID `json:"participant"`
}

// dismissal says why a session was ended. The zero value stands for one that was not, or is forgotten.
type dismissal struct {
	Reason signal.LeaveReason `json:"reason,omitempty"`
	at     time.Time
}

func (g *Registry) serveDismissals(s *cluster.Service) {
	g.askDismissal = cluster.NewMethod(s, "dismissal", dismissalTimeout, func(_ context.Context, _ mesh.NodeID, name *sessionName) (*dismissal, error) {
		return &dismissal{Reason: g.dismissedHere(*name)}, nil
	})
}

// noteDismissal remembers the end of a client's session, if the client must not come back by itself.
func (s *Session) noteDismissal(reason signal.LeaveReason) {
	switch reason {
	case signal.LeaveParticipantRemoved, signal.LeaveRoomDeleted, signal.LeaveDuplicateIdentity:
		s.room.rooms.dismissals.Add(sessionName{s.room.name, s.record.Identity, s.record.ID}, dismissal{reason, time.Now()})
	}
}

func (g *Registry) dismissedHere(name sessionName) signal.LeaveReason {
	if d, ok := g.dismissals.Peek(name); ok && time.Since(d.at) < dismissalMemory {
		return d.Reason
	}
	return signal.LeaveUnknown
}

// refuseDismissed returns an error if a request continues a session that was ended for good. It asks no other node.
func (g *Registry) refuseDismissed(req signal.JoinRequest) error {
	return dismissalError(req, g.dismissedHere(continuedBy(req)))
}

// refuseDismissedElsewhere is refuseDismissed for a session of another node. If that node does not answer, the client may join again.
func (g *Registry) refuseDismissedElsewhere(ctx context.Context, req signal.JoinRequest) error {
	node, name := req.Claims.Node, continuedBy(req)
	if g.askDismissal == nil || node == "" || node == g.cfg.Node || !g.deps.Cluster.Alive(node) {
		return nil
	}
	d, err := g.askDismissal.Call(ctx, node, &name)
	if err != nil {
		g.log.Debug("a session's former node was not asked how it ended", "node", string(node), "err", err)
		return nil
	}
	return dismissalError(req, d.Reason)
}

// continuedBy returns the session that a client resumes, or from which it has its token.
func continuedBy(req signal.JoinRequest) sessionName {
	if req.Reconnect {
		return sessionName{req.Room, req.Identity, req.ParticipantID}
	}
	return sessionName{req.Room, req.Identity, req.Claims.Participant}
}

func dismissalError(req signal.JoinRequest, reason signal.LeaveReason) error {
	switch {
	case reason == signal.LeaveUnknown:
		return nil
	case req.Reconnect:
		return &DismissedError{reason}
	case reason != signal.LeaveParticipantRemoved: // Its own attempt to join again may have replaced it, and a deleted room may open anew.
		return nil
	}
	return errDismissed
}
