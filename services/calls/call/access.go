package call

import (
	"errors"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Reasons for refusing a token, besides those for refusing a change.
var (
	ErrUnanswered      = errors.New("the user has not answered the call")
	ErrGuestRecordings = errors.New("the recordings are for signed-in users")
	ErrNeedsLink       = errors.New("a meeting or a locked call takes no token that anybody can get: come by a link")
	ErrReserved        = errors.New("the identity belongs to a user of the call")
)

// Bearer is somebody with a token for the room of a call.
type Bearer struct {
	Identity string
	User     string // empty for somebody without an invitation, whose token is of the application
	Waiting  bool   // the token is that of a ring: nobody sees its bearer, who gets no media
	Chosen   bool   // a guest has chosen the identity
	Newcomer bool   // has never been in the room with this token, and is neither an agent nor a recorder
}

// Allows decides who may be in the call, and who may use its recordings. Those who took part keep the recordings after they have left, but delete
// none while the others go on. Errors: ErrEnded, ErrNeedsLink, ErrReserved, ErrLocked, ErrNotInvited, ErrRemoved, ErrNotAdmitted,
// ErrGuestRecordings, ErrUnanswered, ErrAnswered, ErrNotIn.
func (c *Call) Allows(b Bearer, use token.Use) error {
	ended := c.State == Ended
	past := use == token.Review || use == token.Discard && ended
	switch i := c.Of(b.User); {
	case ended && !past:
		return ErrEnded
	case use == token.Obtain && (c.Meeting || c.Locked):
		return ErrNeedsLink
	case b.User == "" && b.Chosen && c.UserOf(b.Identity) != nil:
		return ErrReserved
	case b.User == "" && b.Newcomer && c.Locked && (use == token.Join || use == token.Route):
		return ErrLocked
	case b.User == "":
		return nil
	case i == nil:
		return ErrNotInvited
	case i.Removed:
		return ErrRemoved
	case i.State == Waiting:
		return ErrNotAdmitted
	case i.Guest && (use == token.Review || use == token.Discard || use == token.Record):
		return ErrGuestRecordings
	case i.State == Ringing && b.Waiting && (use == token.Join || use == token.Route):
		return nil
	case i.State == Ringing:
		return ErrUnanswered
	case i.In() && i.Identity != b.Identity:
		return ErrAnswered
	case i.In(), past && i.State == Accepted && i.Identity == b.Identity:
		return nil
	}
	return ErrNotIn
}

// UserOf returns the invitation of the user to whom an identity belongs, or nil. A user has their ID, and that with any suffix after a "#".
func (c *Call) UserOf(identity string) *Invitation {
	if i := c.Of(identity); i != nil {
		return i
	}
	n := slices.IndexFunc(c.Invitations, func(i Invitation) bool { return i.User != "" && strings.HasPrefix(identity, mesh.DevicePrefix(i.User)) })
	if n < 0 {
		return nil
	}
	return &c.Invitations[n]
}
