package localroom

import (
	"context"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file refuses clients whose session was ended for good. One whose signalling was cut at that moment has not heard of it, and would join
// again by itself. The session's node finds it in its departures, and other nodes ask the node that the client's token names.

const dismissalTimeout = time.Second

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
}

func (g *Registry) serveDismissals(s *cluster.Service) {
	g.askDismissal = cluster.NewMethod(s, "dismissal", dismissalTimeout, func(_ context.Context, _ mesh.NodeID, name *sessionName) (*dismissal, error) {
		return &dismissal{Reason: g.departures.dismissal(*name)}, nil
	})
}

// refuseDismissed returns an error if a request continues a session that was ended for good. It asks no other node.
func (g *Registry) refuseDismissed(req signal.JoinRequest) error {
	return dismissalError(req, g.departures.dismissal(continuedBy(req)))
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
