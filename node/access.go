package node

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/broadcast"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/revocation"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file decides whether a token with a valid signature still holds. Every package that verifies a token asks tokenRevoked. Then every join,
// resume and takeover, WHIP, WHEP and every request of a participant come to allows. That refuses a token if its project is not active, if
// the state of its call forbids the use, if it is a viewer's without a place, or if its bearer has chosen the identity of somebody else.

// holderTimeout limits the wait for the participants of a room. After it a guest who has chosen an identity is refused.
const holderTimeout = 2 * time.Second

// catchUpTimeout limits the wait for the revocations on a node that has just started.
const catchUpTimeout = 2 * time.Second

var (
	errIdentityTaken = errors.New("somebody else in the room has this identity: choose another one")
	errHolderUnknown = errors.New("this node cannot tell now whether somebody in the room has this identity: try again")
	errOnlyWatches   = errors.New("the token is a viewer's, who may only watch")
	errCatchingUp    = errors.New("this node has not reached a quorum since it started, so it cannot tell whether the token is revoked: try again, or use another node")
)

func (n *Node) buildRevocation() (err error) {
	rc := revocation.DefaultConfig()
	rc.File = filepath.Join(n.cfg.DataDir, "revocations")
	n.revocations, err = revocation.New(rc, revocation.Deps{
		Cluster: n.cluster, Table: records{n.ownership},
		Changed: func() {
			n.rooms.RevocationsChanged() // this node may have been away when the participant was removed
			n.calls.RevocationsChanged()
		},
	}, n.log)
	return err
}

// accessPolicy decides what the bearer of a verified token may do now.
type accessPolicy struct {
	cfg         *Config
	projects    *project.Table
	revocations *revocation.Store
	directory   *directory.Directory
	calls       *calls.Service
	pins        *regionPins
	broadcasts  *broadcast.Service
}

// tokenRevoked reports whether a token is revoked. Tokens without a room or an identity, such as those of applications, cannot be.
func (ap *accessPolicy) tokenRevoked(c *token.Claims) bool {
	if c.SignIn != "" && (signInRevocations{ap.revocations}).Revoked(c.Project, c.SignIn) {
		return true
	}
	return c.Identity != "" && c.Grant.Room != "" && ap.revocations.Refuses(c.Room(), c.Identity, c.Date())
}

// denied returns the permissions that the server API has taken from a token's bearer since it was issued.
func (ap *accessPolicy) denied(c *token.Claims) mesh.Denial {
	if c.Identity == "" || c.Grant.Room == "" {
		return 0
	}
	return ap.revocations.Denied(c.Room(), c.Identity, c.Date())
}

// remaining is api.Deps.Remaining. Somebody who was removed from a room cannot move anybody there, such as themselves.
func (ap *accessPolicy) remaining(c *token.Claims) *token.Claims {
	c = c.Without(ap.denied(c))
	if to := c.Grant.DestinationRoom; to != "" && c.Identity != "" && ap.revocations.Refuses(c.Project.Room(to), c.Identity, c.Date()) {
		c = c.Clone()
		c.Grant.DestinationRoom = ""
	}
	return c
}

// checkRevocation refuses a token that is revoked, or may be. It asks again, because the caller may have asked before the node had caught up.
func (ap *accessPolicy) checkRevocation(ctx context.Context, c *token.Claims) error {
	if c.Identity == "" || c.Grant.Room == "" {
		return nil
	}
	if !awaitRevocations(ctx, ap.revocations) {
		return errCatchingUp
	}
	if ap.tokenRevoked(c) {
		return token.ErrRevoked
	}
	return nil
}

// awaitRevocations reports whether this node knows all revocations, or does within catchUpTimeout.
func awaitRevocations(ctx context.Context, s *revocation.Store) bool {
	select {
	case <-s.CaughtUp():
		return true
	case <-time.After(catchUpTimeout):
	case <-ctx.Done():
	}
	return false
}

// undecided reports whether an error of allows may pass, so that the request should be repeated.
func undecided(err error) bool {
	if e, ok := errors.AsType[*httpapi.Error](err); ok && e.Code == "unavailable" {
		return true
	}
	return errors.Is(err, calls.ErrUnknown) || errors.Is(err, errCatchingUp) || errors.Is(err, errHolderUnknown)
}

// allows returns why the bearer of a token may not do something in its room as an identity. resumes is true if the bearer continues the session for
// which a node made the token.
func (ap *accessPolicy) allows(ctx context.Context, c *token.Claims, identity mesh.Identity, use token.Use, resumes bool) error {
	if err := ap.checkRevocation(ctx, c); err != nil {
		return err
	}
	if err := ap.projects.Current().Admit(c.Project); err != nil {
		return err
	}
	if broadcast.LinkOf(c) != "" {
		if use != token.Join && use != token.Route {
			return errOnlyWatches
		}
		if use == token.Join && (!resumes || ap.broadcasts.Ended(c)) {
			if err := ap.broadcasts.Admit(ctx, c); err != nil {
				return err
			}
		}
	}
	if err := ap.calls.Allows(ctx, c, identity, use); err != nil || c.Guest == "" || resumes {
		return err
	}
	// A join also searches for a room that has no owner yet. Asking for an edge does not wait for that.
	if room := c.Room(); use == token.Join || use == token.Route && ap.directory.Knows(room) && ap.pins.pinOf(room).Allows(ap.cfg.Region) {
		ctx, cancel := context.WithTimeout(ctx, holderTimeout)
		defer cancel()
		switch holder, err := ap.directory.Holder(ctx, room, identity); {
		case errors.Is(err, directory.ErrNoParticipant):
		case err != nil:
			return errHolderUnknown
		case holder.Attributes[mesh.GuestAttribute] != c.Guest:
			return errIdentityTaken
		}
	}
	return nil
}

// allowJoin returns the refusal of a client whose token does not hold, and takes from the request what the token has lost.
func (ap *accessPolicy) allowJoin(ctx context.Context, req *signal.JoinRequest) error {
	switch err := ap.allows(ctx, req.Claims, req.Identity, token.Join, req.Reconnect && req.Claims.Participant == req.ParticipantID); {
	case err == nil:
		req.Deny(ap.denied(req.Claims))
		return nil
	case undecided(err):
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "not admitted yet: " + err.Error()}
	default:
		return &signal.RefusedError{Status: http.StatusForbidden, Text: "not admitted: " + err.Error()}
	}
}

// allowRequest is api.Deps.Allows.
func (ap *accessPolicy) allowRequest(ctx context.Context, c *token.Claims, use token.Use) error {
	err := ap.allows(ctx, c, c.Identity, use, false)
	if undecided(err) {
		return api.Fail(api.ErrUnavailable, err.Error())
	}
	return err
}

func (ap *accessPolicy) suspended(id mesh.Project) bool {
	return ap.projects.Current().Of(id).State != project.Active
}

func (ap *accessPolicy) replaced(req *signal.JoinRequest) bool {
	return ap.calls.Moved(req.Claims, req.Identity)
}

// expels is localroom.Deps.Expels.
func (ap *accessPolicy) expels(req *signal.JoinRequest) (signal.LeaveReason, bool) {
	if ap.suspended(req.Room.Project()) {
		return signal.LeaveRoomDeleted, true
	}
	if broadcast.LinkOf(req.Claims) != "" && ap.broadcasts.Ended(req.Claims) {
		return signal.LeaveParticipantRemoved, true
	}
	out, ended := ap.calls.Expels(req.Claims, req.Identity)
	if ended {
		return signal.LeaveRoomDeleted, true
	}
	return signal.LeaveParticipantRemoved, out
}

// silences is localroom.Deps.Silences.
func (ap *accessPolicy) silences(req *signal.JoinRequest) (silenced, known bool) {
	return ap.calls.Silences(req.Claims, req.Identity)
}
