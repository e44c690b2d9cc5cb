package calls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file executes what hosts decide, and carries it into the room.

// The verbs of meetings. All but Raise and Lower are for hosts.
const (
	Admit   Verb = "admit"
	Remove  Verb = "remove"
	Mute    Verb = "mute"
	Allow   Verb = "allow"
	Promote Verb = "promote"
	Lock    Verb = "lock"
	Unlock  Verb = "unlock"
	End     Verb = "end"
	Raise   Verb = "raise"
	Lower   Verb = "lower"

	join         Verb = "join"
	addLink      Verb = "add_link"
	withdrawLink Verb = "withdraw_link"
)

// MeetingVerbs lists the verbs that Moderate takes.
var MeetingVerbs = []Verb{Admit, Remove, Mute, Allow, Promote, Lock, Unlock, End, Raise, Lower}

var errNotMuted = &Refusal{http.StatusServiceUnavailable, "unavailable", "the room of the call does not answer, so not all are muted", "send the request again"}

// Moderation is what a user says with a verb of meetings.
type Moderation struct {
	Users []string `json:"users"`
	Keep  bool     `json:"keep"` // forbids unmuting
	Key   string   `json:"-"`    // makes the request safe to repeat; may be empty
}

func (m *Moderation) check(verb Verb) error {
	if len(m.Users) == 0 && (m.Users != nil || verb == Remove || verb == Promote) { // An empty selection must not mean everybody.
		return Invalid(errors.New(`users names nobody: write it as {"users":["bob"]}`))
	}
	if err := errors.Join(user.CheckList("users", m.Users, call.MaxUsers-1), user.CheckText("Idempotency-Key", m.Key, maxKeyLength)); err != nil {
		return Invalid(err)
	}
	return nil
}

// Moderate executes one of MeetingVerbs, and returns the call.
func (s *Service) Moderate(ctx context.Context, who Who, id string, verb Verb, m Moderation) (*call.Call, error) {
	id, err := parseID(id)
	if err != nil {
		return nil, err
	}
	if err := m.check(verb); err != nil {
		return nil, err
	}
	c := command{
		Call: id, Verb: verb, User: who.User, Users: m.Users, Keep: m.Keep,
		Request: call.NewRequestID(who.User, m.Key, fmt.Appendf(nil, "%s %s %q %t", verb, id, m.Users, m.Keep)),
	}
	if invited, sure := s.decider.awaitInvitation(ctx, id, who.User); !invited {
		return s.decider.actOnStored(ctx, c, sure)
	}
	if before, _, err := s.repeats.executed(ctx, repeat{User: who.User, Request: c.Request}); err != nil {
		return nil, err
	} else if before != nil {
		return &before.Call, nil
	}
	if verb == Mute {
		if err := s.decider.mute(ctx, &c); err != nil {
			return nil, err
		}
	}
	r, err := s.decider.decide(ctx, c)
	if err != nil {
		return nil, err
	}
	s.metrics.actions.WithLabelValues(string(verb)).Inc()
	return &r.Call, nil
}

// mute mutes microphones in the room. It comes before the call notes the request, so that one that has failed can be repeated with its key.
func (dc *decider) mute(ctx context.Context, c *command) error {
	r, err := dc.decide(ctx, command{Call: c.Call, Verb: read})
	if err != nil {
		return err
	}
	trial := r.Clone()
	if err := trial.Mute(c.User, c.Users, c.Keep, dc.clock.Now()); err != nil {
		return refusalOf(err)
	}
	var identities []string
	for _, i := range r.Muted(c.Users) {
		identities = append(identities, i.Identity)
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	// With keep, their own nodes end their audio.
	if dc.muteInRoom != nil && dc.muteInRoom(ctx, r.Room, identities) != nil && !c.Keep {
		return errNotMuted
	}
	return nil
}

// applyToMeeting is apply for the verbs of this file.
func (c *command) applyToMeeting(to *call.Call, guests int, now time.Time) error {
	switch c.Verb {
	case Admit:
		return to.Admit(c.User, c.Users, now)
	case Remove:
		return to.Remove(c.User, c.Users, guests, now)
	case Mute:
		return to.Mute(c.User, c.Users, c.Keep, now)
	case Allow:
		return to.Allow(c.User, c.Users, now)
	case Promote:
		return to.Promote(c.User, c.Users, now)
	case Lock, Unlock:
		return to.Lock(c.User, c.Verb == Lock, now)
	case End:
		return to.EndForAll(c.User, now)
	case Raise:
		return to.Raise(c.User, now)
	case Lower:
		return to.Lower(c.User, c.Users, now)
	case addLink:
		return to.AddLink(c.User, c.Link, c.Title, c.Ended, now)
	case withdrawLink:
		to.WithdrawLink(c.Link, now)
		return nil
	default:
		if c.Verb == join && c.Visitor != nil {
			return to.Join(*c.Visitor, now)
		}
		return call.ErrNotInvited
	}
}

// Silences reports whether a host keeps a participant muted. known is false for the room of no call that this node has. It does not block.
func (s *Service) Silences(c *token.Claims, identity mesh.Identity) (silenced, known bool) {
	id, ok := callOf(c.Grant.Room)
	if s = s.Of(c.Project); !ok || s == nil {
		return false, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.board.calls[id]
	if e == nil {
		return false, false
	}
	i := e.record.Of(bearerOf(c, identity).User)
	return i != nil && i.KeptMuted, i != nil
}

// IsHost reports whether a token is that of a host of the call in its room. Allows says whether it still holds.
func (s *Service) IsHost(ctx context.Context, c *token.Claims) (is bool) {
	id, ok := callOf(c.Grant.Room)
	host := bearerOf(c, c.Identity).User
	if s = s.Of(c.Project); !ok || s == nil || host == "" {
		return false
	}
	s.decider.catchUp(ctx, id, true, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		is = s.board.calls[id] != nil && s.board.calls[id].record.IsHost(host)
		return is
	})
	return is
}
