package call

import (
	"errors"
	"slices"
	"time"
)

// Reasons for refusing a change.
var (
	ErrNotInvited = errors.New("the user is not part of the call")
	ErrEnded      = errors.New("the call has ended")
	ErrAnswered   = errors.New("answered elsewhere: another device was first")
	ErrNotRinging = errors.New("the call does not ring for the user any more")
	ErrNotIn      = errors.New("the user is not in the call")
	ErrNotCaller  = errors.New("only who invited can cancel")
	ErrTooLate    = errors.New("the call was answered already")
	ErrFull       = errors.New("the call has too many users")
)

// Invitee is a user about to be invited.
type Invitee struct {
	User   string `json:"user"`
	Name   string `json:"name,omitempty"`
	Busy   bool   `json:"busy,omitempty"`   // in another call, or not to be disturbed
	Direct bool   `json:"direct,omitempty"` // allows media without the mesh
}

// Terms describes a new call.
type Terms struct {
	ID, Region string
	Caller     Invitee
	Device     string // of the caller
	Leg        string // of that device
	PublicKey  string // of that device
	To         []Invitee
	Video      bool
	RingFor    time.Duration
}

// Start returns a new call. It has ended already if all invitees are busy. Errors: ErrFull.
func Start(t Terms, now time.Time) (Call, error) {
	c := Call{ID: t.ID, State: Ringing, Room: roomPrefix + t.ID, From: t.Caller.User, Video: t.Video, Direct: t.Caller.Direct, Region: t.Region, StartedAt: now}
	c.Invitations = []Invitation{{
		User: c.From, Name: t.Caller.Name, State: Accepted, DecidedAt: now, Device: c.Tag(t.Device), Leg: t.Leg, Identity: c.From, PublicKey: t.PublicKey,
	}}
	return c, c.Invite(c.From, t.To, t.RingFor, now)
}

// Invite rings more users. Those who are in the call or ring already stay as they are. Only a host rings into a locked call, or rings
// somebody who is barred. Errors: ErrNotInvited, ErrEnded, ErrNotIn, ErrLocked, ErrRemoved, ErrFull.
func (c *Call) Invite(by string, to []Invitee, ringFor time.Duration, now time.Time) error {
	inviter, err := c.live(by)
	if err != nil {
		return err
	}
	if !inviter.In() {
		return ErrNotIn
	}
	if err := c.mayInvite(c.IsHost(by), to); err != nil {
		return err
	}
	changed := false
	for _, u := range to {
		i := c.Of(u.User)
		if i == nil {
			i = c.newPlace()
		} else if i.In() || i.State == Ringing {
			continue
		}
		*i = Invitation{
			User: u.User, Name: u.Name, State: Ringing, By: by, Round: i.Round + 1, RangAt: now, RingsUntil: now.Add(ringFor),
			Host: u.User == c.From || i.Owner, Owner: i.Owner, KeptMuted: i.KeptMuted, EarlierS: c.secondsIn(i, now),
		}
		if u.Busy {
			i.State, i.DecidedAt, i.RingsUntil = Busy, now, time.Time{}
		}
		c.Direct, changed = c.Direct && u.Direct, true
	}
	if changed {
		c.settle("", 0, now)
	}
	return nil
}

func (c *Call) mayInvite(host bool, to []Invitee) error {
	if c.Locked && !host {
		return ErrLocked
	}
	seats, places := c.seats(), len(c.Invitations)
	for _, u := range to {
		switch i := c.Of(u.User); {
		case i == nil:
			seats, places = seats+1, places+1
		case i.Barred && !host:
			return ErrRemoved
		case !i.seated():
			seats++
		}
	}
	if seats > MaxUsers || places > KeptInvitations+MaxUsers {
		return ErrFull
	}
	return nil
}

// Accept gives the call to the first device of a user that asks. That device may ask again. prepared says that it connected while it rang.
// Errors: ErrNotInvited, ErrEnded, ErrAnswered, ErrRemoved, ErrNotAdmitted, ErrNotRinging.
func (c *Call) Accept(user, device string, prepared bool, now time.Time) error {
	return c.AcceptOn(user, Leg{Device: device}, prepared, now)
}

// AcceptOn is Accept for a leg.
func (c *Call) AcceptOn(user string, leg Leg, prepared bool, now time.Time) error {
	i, err := c.live(user)
	switch {
	case err != nil:
		return err
	case i.In() && c.holds(i, leg):
		return nil
	case i.In():
		return ErrAnswered
	case i.Removed:
		return ErrRemoved
	case i.State == Waiting:
		return ErrNotAdmitted
	case i.State != Ringing:
		return ErrNotRinging
	}
	i.State, i.DecidedAt, i.Device, i.Leg, i.Identity = Accepted, now, c.Tag(leg.Device), leg.ID, user
	if prepared && leg.Device != "" {
		i.Identity = c.PreparedIdentity(user, leg.Device)
	}
	if c.State == Ringing {
		c.State, c.AnsweredAt = Active, now
	}
	c.settle("", 0, now)
	c.ChangedAt = now // The answer has its own event.
	return nil
}

// Decline ends the ring on all devices of a user. It may be repeated. guests is the number of people in the room without an invitation.
// Errors: ErrNotInvited, ErrEnded, ErrAnswered, ErrNotRinging.
func (c *Call) Decline(user string, guests int, now time.Time) error {
	if i := c.Of(user); i != nil && i.State == Declined {
		return nil
	}
	i, err := c.live(user)
	switch {
	case err != nil:
		return err
	case i.State == Accepted:
		return ErrAnswered
	case i.State != Ringing:
		return ErrNotRinging
	}
	i.State, i.DecidedAt = Declined, now
	c.settle("", guests, now)
	return nil
}

// Cancel ends the rings that a user started. It may be repeated after the end. Errors: ErrNotInvited, ErrNotCaller, ErrTooLate.
func (c *Call) Cancel(user string, guests int, now time.Time) error {
	switch {
	case c.Of(user) == nil:
		return ErrNotInvited
	case user != c.From && !slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.By == user }):
		return ErrNotCaller
	case c.State == Ended:
		return nil
	case !c.stopRings(Cancelled, now, func(i *Invitation) bool { return i.By == user }):
		return ErrTooLate
	}
	c.settle("", guests, now)
	return nil
}

// Leave takes a user out of the call, whatever the user's state: a ring is declined, and the caller of an unanswered call cancels it. cause is
// empty if the user hung up. It may be repeated. Errors: ErrNotInvited.
func (c *Call) Leave(user string, cause Cause, guests int, now time.Time) error {
	switch i := c.Of(user); {
	case i == nil:
		return ErrNotInvited
	case i.State == Ringing:
		return c.Decline(user, guests, now)
	case i.State == Waiting:
		i.State, i.DecidedAt, i.PublicKey = Cancelled, now, ""
		c.noteWaiting(false, now)
	case i.In():
		i.leave(now)
		c.settle(cause, guests, now)
	case i.Dropped:
		i.Dropped = false
		c.note(now)
	}
	return nil
}

// ForbidDirect keeps the call on the mesh from now on.
func (c *Call) ForbidDirect(now time.Time) {
	if c.Direct && c.State != Ended {
		c.Direct = false
		c.note(now)
	}
}

// Expire ends the rings whose time is over.
func (c *Call) Expire(guests int, now time.Time) {
	if c.stopRings(Missed, now, func(i *Invitation) bool { return !now.Before(i.RingsUntil) }) {
		c.settle("", guests, now)
	}
}

// Due reports whether Expire would change the call.
func (c *Call) Due(now time.Time) bool {
	return slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.State == Ringing && !now.Before(i.RingsUntil) })
}

// End ends the call for everybody, unless it has ended.
func (c *Call) End(outcome Outcome, cause Cause, now time.Time) {
	if c.State != Ended {
		c.end(outcome, cause, now)
		c.note(now)
	}
}

// Fail corrects the outcome of a call that has just ended, unless cause is empty. An end that has nothing to do with a connection stays as it is.
func (c *Call) Fail(cause Cause) {
	switch {
	case cause == "":
	case c.Outcome == Completed, c.Outcome == Outcome(Cancelled):
		c.Outcome, c.Cause, c.HungUp = Failed, cause, true
	case c.Cause == NotConnected, c.Cause == ConnectionLost:
		c.Cause = cause
	}
}

// Erase removes the ID and name of a user who is neither in the call nor rung by it, and the metadata, which may name the user. The others keep the
// call in their history. It may be repeated.
func (c *Call) Erase(user string) {
	if c.Of(user) == nil {
		return
	}
	c.Metadata, c.MetadataBy = "", ""
	for n := range c.Invitations {
		i := &c.Invitations[n]
		if i.User == user {
			i.User, i.Name, i.Device, i.Leg, i.Identity, i.PublicKey, i.Dropped = "", "", "", "", "", "", false
		}
		if i.By == user {
			i.By = ""
		}
	}
	if c.From == user {
		c.From, c.Title = "", ""
	}
	c.Version++
}

// live returns the invitation of a user in a call that has not ended.
func (c *Call) live(user string) (*Invitation, error) {
	i := c.Of(user)
	switch {
	case i == nil:
		return nil, ErrNotInvited
	case c.State == Ended:
		return nil, ErrEnded
	}
	return i, nil
}

func (c *Call) stopRings(state State, now time.Time, which func(*Invitation) bool) (stopped bool) {
	for n := range c.Invitations {
		if i := &c.Invitations[n]; i.State == Ringing && which(i) {
			i.State, i.DecidedAt, stopped = state, now, true
		}
	}
	return stopped
}

// settle follows every change. It ends the call if nobody is in it, or, unless it is a meeting, one user who has nobody to talk to or to wait for.
func (c *Call) settle(cause Cause, guests int, now time.Time) {
	in, ringing := 0, 0
	for n := range c.Invitations {
		if i := &c.Invitations[n]; i.In() {
			in++
		} else if i.State == Ringing {
			ringing++
		}
	}
	switch {
	case in > 0 && (c.Meeting || in+ringing+guests > 1):
		c.keepHost()
	case cause != "" && !c.Meeting:
		c.end(Failed, cause, now)
	case c.State == Active:
		c.end(Completed, "", now)
	case in == 0:
		c.end(Outcome(Cancelled), "", now)
	default:
		c.end(c.unanswered(), "", now)
	}
	c.note(now)
}

// unanswered returns the outcome of a call that nobody accepted.
func (c *Call) unanswered() Outcome {
	for _, state := range []State{Cancelled, Missed, Declined} {
		if slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.State == state }) {
			return Outcome(state)
		}
	}
	return Outcome(Busy)
}

func (c *Call) end(outcome Outcome, cause Cause, now time.Time) {
	c.stopRings(Cancelled, now, func(*Invitation) bool { return true })
	for n := range c.Invitations {
		i := &c.Invitations[n]
		if i.Leg, i.Dropped = "", false; i.In() {
			i.leave(now)
		}
	}
	c.closeWaitingRoom(now)
	c.State, c.Outcome, c.Cause, c.EndedAt = Ended, outcome, cause, now
}

// note counts a change. One that has the time of an answer would get no event, unless the call is a meeting.
func (c *Call) note(now time.Time) {
	if c.State == Active && !c.Meeting {
		c.noteLater(now)
	} else {
		c.noteAt(now)
	}
}

// noteLater notes a change at a time after the previous one. Events tells devices only of a change that is later than the last answer.
func (c *Call) noteLater(now time.Time) {
	if !now.After(c.ChangedAt) {
		now = c.ChangedAt.Add(time.Millisecond)
	}
	c.noteAt(now)
}

func (c *Call) noteAt(now time.Time) {
	c.reviewKeys()
	c.Version++
	c.ChangedAt, c.Quiet = now, 0
}
