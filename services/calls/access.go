package calls

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"uuid"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file applies call.Call.Allows to the tokens for the room of a call. The first token makes this node follow the call, so later ones read only
// memory. A token can be faster than the version that it follows from, so a node catches up with the call's node before it refuses one.
//
// The methods that take claims ask the service of the token's project, whichever service they are called on.

// ErrUnknown is returned for a call that this node does not know, while it cannot rule out that other nodes do.
var ErrUnknown = errors.New("this node has not heard of the call: try again, or at another node")

var (
	errBlocked   = errors.New("the call does not ring for the user") // it does not say who has blocked whom
	errNoProject = errors.New("the token's project is deleted, or not known to this node")
	errForgotten = errors.New("the call is not in memory")
)

// callOf returns the ID of the call that a room belongs to. Applications may have rooms with a similar name, so only a UUID of version 7 counts,
// spelled as nodes do.
func callOf(room string) (id string, ok bool) {
	if id, ok = call.OfRoom(room); !ok {
		return "", false
	}
	parsed, err := uuid.Parse(id)
	return id, err == nil && versionOf(parsed) == 7 && parsed.String() == id
}

// bearerOf describes the bearer of a token who has an identity in the room. A token may name its user only in an
// attribute. A guest may have chosen the attributes as well as the identity.
func bearerOf(c *token.Claims, identity mesh.Identity) call.Bearer {
	b := call.Bearer{Identity: string(identity), Waiting: c.Grant.Hidden && !c.Grant.MaySubscribe(), Chosen: c.Guest != ""}
	b.Newcomer = c.Participant == "" && !c.Grant.Agent && !c.Grant.Recorder && c.Kind != "agent" && c.Kind != "egress"
	if !b.Chosen {
		b.User = cmp.Or(c.User, c.Attributes[mesh.UserAttribute])
	}
	return b
}

// IsUser reports whether a token is that of a user for the room of a call. Allows says whether it still holds.
func (*Service) IsUser(c *token.Claims) bool {
	_, ok := callOf(c.Grant.Room)
	return ok && bearerOf(c, c.Identity).User != ""
}

// Allows returns why the present state of a call forbids a use of a token for its room. It returns nil at once for other rooms, and for a bearer who
// belongs there. Errors are for the bearer to read; ErrUnknown is the only temporary one.
func (s *Service) Allows(ctx context.Context, c *token.Claims, identity mesh.Identity, use token.Use) error {
	if s = s.Of(c.Project); s == nil {
		return errNoProject
	}
	id, ok := callOf(c.Grant.Room)
	if !ok {
		return nil
	}
	b := bearerOf(c, identity)
	// A guest's token may be for a room of the application. A token that is not a ring's proves that its user took part.
	needsCall := b.User != "" && (b.Waiting || use != token.Review && use != token.Discard)
	var err error
	sure := s.decider.catchUp(ctx, id, needsCall, func() bool {
		err = s.judge(id, b, use)
		return err == nil || errors.Is(err, call.ErrEnded)
	})
	switch {
	case !errors.Is(err, errForgotten):
		return err
	case !needsCall && b.User != "":
		return s.keepsRecordings(ctx, id, b.User)
	case !needsCall && sure: // The call of a shard node that does not answer may keep a guest out.
		return s.admitsStranger(ctx, id, use)
	case sure && s.cluster.Quorum():
		return call.ErrEnded
	}
	return ErrUnknown
}

// admitsStranger returns why somebody who is no user may not enter the room of a call that no node knows. Only the
// database tells a call that has ended from a room of the application.
func (s *Service) admitsStranger(ctx context.Context, id string, use token.Use) error {
	if use != token.Join && use != token.Route && use != token.Obtain {
		return nil
	}
	switch found, err := s.db.try(ctx, &store.Request{Calls: &store.Query{ID: id}}); {
	case err != nil:
		return ErrUnknown
	case len(found.Calls) > 0:
		return call.ErrEnded
	}
	return nil
}

// keepsRecordings returns why somebody who took part in a call that nodes have forgotten may not use its recordings. Only the database still knows
// whom a host has removed.
func (s *Service) keepsRecordings(ctx context.Context, id, user string) error {
	if call.IsGuest(user) {
		return call.ErrGuestRecordings
	}
	found, err := s.db.try(ctx, &store.Request{Calls: &store.Query{ID: id}})
	if err != nil {
		return ErrUnknown
	}
	if len(found.Calls) > 0 {
		if i := found.Calls[0].Of(user); i != nil && i.Removed {
			return call.ErrRemoved
		}
	}
	return nil
}

// Expels reports whether a participant who has joined the room of a call has to leave, and whether that is because the call has ended. It does not
// block. A participant stays while the record that lets it in may still be on its way.
func (s *Service) Expels(c *token.Claims, identity mesh.Identity) (out, ended bool) {
	id, ok := callOf(c.Grant.Room)
	if !ok {
		return false, false
	}
	if s = s.Of(c.Project); s == nil {
		return true, true
	}
	b := bearerOf(c, identity)
	b.Newcomer = false
	err := s.judge(id, b, token.Join)
	if errors.Is(err, errForgotten) { // This node had the call as a shard node that it no longer is, or was cut off.
		s.mu.Lock()
		s.checkLocked(id, func(ctx context.Context) {
			if s.replicas.find(ctx, id, false); !s.replicas.knows(id) {
				wait.For(ctx, lookInterval) // The room may be one of the application.
			}
		})
		s.mu.Unlock()
	}
	return err != nil && !errors.Is(err, call.ErrUnanswered) && !errors.Is(err, errForgotten), errors.Is(err, call.ErrEnded)
}

// Moved reports whether the user of a participant is in the call on another device. It does not block.
func (s *Service) Moved(c *token.Claims, identity mesh.Identity) bool {
	id, ok := callOf(c.Grant.Room)
	if s = s.Of(c.Project); !ok || s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.board.calls[id]
	if e == nil {
		return false
	}
	i := e.record.Of(bearerOf(c, identity).User)
	return i != nil && i.In() && i.Identity != string(identity)
}

// judge decides by what this node knows now.
func (s *Service) judge(id string, b call.Bearer, use token.Use) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.board.calls[id]
	if e == nil {
		return errForgotten
	}
	err := e.record.Allows(b, use)
	if err == nil && s.users.blockedLocked(e, e.record.Of(b.User)) {
		return errBlocked
	}
	return err
}

// blockedLocked reports whether an invitation rings although one of its two users has blocked the other since. i may be nil.
func (ut *userTable) blockedLocked(e *entry, i *call.Invitation) bool {
	blocks := func(who, whom string) bool {
		if p := ut.people[who]; p != nil && p.needed() {
			return ut.policy.blocks(who, p.user, whom) == denylist.Denied
		}
		return false
	}
	return i != nil && i.State == call.Ringing && (slices.Contains(e.version.Blocked, i.User) || blocks(i.User, i.By) || blocks(i.By, i.User))
}

// Remove takes the user to whom an identity belongs out of the call in a room, until somebody invites the user again. It returns the user's
// identities there, also with an error. It does nothing for a guest, or for another room.
func (s *Service) Remove(ctx context.Context, room string, identity mesh.Identity) ([]mesh.Identity, error) {
	id, ok := callOf(room)
	if !ok {
		return nil, nil
	}
	var i *call.Invitation
	sure := s.decider.catchUp(ctx, id, false, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if e := s.board.calls[id]; e != nil {
			i = e.record.UserOf(string(identity))
		}
		return i != nil
	})
	if i == nil && !sure {
		return nil, ErrUnknown
	} else if i == nil {
		return nil, nil
	}
	r, err := s.decider.decide(ctx, command{Call: id, Verb: Leave, User: i.User, Expel: true})
	if err == nil {
		i = cmp.Or(r.Of(i.User), i)
	}
	return []mesh.Identity{mesh.Identity(i.User), mesh.Identity(cmp.Or(i.Identity, i.User))}, err
}
