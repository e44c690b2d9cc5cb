package call

import (
	"errors"
	"slices"
	"time"
)

// This file has what hosts decide, and raised hands. The errors of a host's action are ErrNotInvited, ErrEnded, ErrNotIn and ErrNotHost, and
// ErrUnknownUser if it names somebody who has no invitation. It passes over those to whom it does not apply, so it may be repeated.

// Reasons for refusing a host's action.
var (
	ErrNotHost     = errors.New("only a host may do this")
	ErrUnknownUser = errors.New("somebody in users has no part in the call")
	ErrProtected   = errors.New("hosts can remove neither themselves nor the user whose call it is")
	ErrGuestHost   = errors.New("a guest cannot be a host")
)

// IsHost reports whether a user is a host. The caller always is, also in a call that was stored without hosts.
func (c *Call) IsHost(user string) bool {
	i := c.Of(user)
	return i != nil && (i.Host || user == c.From)
}

// belongsTo reports whether an invitation is that of the caller, or of the owner of the meeting's link, whoever has started the meeting.
func (c *Call) belongsTo(i *Invitation) bool {
	if slices.ContainsFunc(c.Invitations, func(o Invitation) bool { return o.Owner }) {
		return i.Owner
	}
	return c.From != "" && i.User == c.From && (c.Link == "" || i.Link != c.Link)
}

func (c *Call) hostedBy(user string) error {
	switch i, err := c.live(user); {
	case err != nil:
		return err
	case !c.IsHost(user):
		return ErrNotHost
	case !i.In():
		return ErrNotIn
	}
	return nil
}

// chosenBy returns the invitations of the users whom a host names. Without any it returns all.
func (c *Call) chosenBy(host string, users []string) (chosen []*Invitation, _ error) {
	if err := c.hostedBy(host); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(users, func(user string) bool { return c.Of(user) == nil }) {
		return nil, ErrUnknownUser
	}
	for n := range c.Invitations {
		if i := &c.Invitations[n]; len(users) == 0 || slices.Contains(users, i.User) {
			chosen = append(chosen, i)
		}
	}
	return chosen, nil
}

// changeEach applies a host's change to the chosen invitations.
func (c *Call) changeEach(chosen []*Invitation, now time.Time, change func(*Invitation)) {
	changed := false
	for _, i := range chosen {
		before := *i
		change(i)
		changed = changed || *i != before
	}
	if changed {
		c.note(now)
	}
}

// Admit lets in people who wait; without users, all. Further errors: ErrFull.
func (c *Call) Admit(by string, users []string, now time.Time) error {
	chosen, err := c.chosenBy(by, users)
	chosen = slices.DeleteFunc(chosen, func(i *Invitation) bool { return i.State != Waiting })
	if len(chosen) > 0 && c.seats()+len(chosen) > MaxUsers {
		return ErrFull
	}
	c.changeEach(chosen, now, func(i *Invitation) { i.State, i.DecidedAt, i.Identity = Accepted, now, i.User })
	return err
}

// Remove puts users out of the call or its waiting room, or ends their rings. Only a host's invitation lets them in again. guests is as for
// Decline. Further errors: ErrProtected.
func (c *Call) Remove(by string, users []string, guests int, now time.Time) error {
	chosen, err := c.chosenBy(by, users)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(chosen, func(i *Invitation) bool { return i.User == by || c.belongsTo(i) }) {
		return ErrProtected
	}
	c.bar(chosen, guests, now)
	return nil
}

// Expel is Leave on behalf of a backend. In a meeting it is Remove, because the link would let the user in again.
func (c *Call) Expel(user string, guests int, now time.Time) error {
	i := c.Of(user)
	if i == nil || !c.Meeting || c.State == Ended || c.belongsTo(i) {
		return c.Leave(user, "", guests, now)
	}
	c.bar([]*Invitation{i}, guests, now)
	return nil
}

func (c *Call) bar(chosen []*Invitation, guests int, now time.Time) {
	chosen = slices.DeleteFunc(chosen, func(i *Invitation) bool { return i.Barred })
	for _, i := range chosen {
		switch {
		case i.In():
			i.leave(now)
		case i.State == Ringing:
			i.State, i.DecidedAt = Cancelled, now
		case i.State == Waiting:
			i.State, i.DecidedAt, i.PublicKey = Declined, now, ""
		}
		i.Removed, i.Barred, i.Host, i.Dropped = true, true, false, false
	}
	if len(chosen) > 0 {
		c.settle("", guests, now)
	}
}

// Mute notes that a host mutes those of Muted. With keep they cannot unmute.
func (c *Call) Mute(by string, users []string, keep bool, now time.Time) error {
	if _, err := c.chosenBy(by, users); err != nil {
		return err
	}
	for _, i := range c.Muted(users) {
		i.KeptMuted = i.KeptMuted || keep
	}
	c.Direct = false // Nodes can mute nothing on a direct path.
	c.note(now)
	return nil
}

// Muted returns whom a host mutes by naming users: those of them who are in the call, or without users all in it who are not hosts.
func (c *Call) Muted(users []string) (muted []*Invitation) {
	for n := range c.Invitations {
		if i := &c.Invitations[n]; i.In() && (slices.Contains(users, i.User) || len(users) == 0 && !c.IsHost(i.User)) {
			muted = append(muted, i)
		}
	}
	return muted
}

// Allow lets users unmute again; without users, all.
func (c *Call) Allow(by string, users []string, now time.Time) error {
	chosen, err := c.chosenBy(by, users)
	c.changeEach(chosen, now, func(i *Invitation) { i.KeptMuted = false })
	return err
}

// Promote makes users who are in the call hosts. Further errors: ErrGuestHost.
func (c *Call) Promote(by string, users []string, now time.Time) error {
	chosen, err := c.chosenBy(by, users)
	switch {
	case slices.ContainsFunc(chosen, func(i *Invitation) bool { return i.Guest }):
		return ErrGuestHost
	case slices.ContainsFunc(chosen, func(i *Invitation) bool { return !i.In() }):
		return ErrNotIn
	}
	c.changeEach(chosen, now, func(i *Invitation) { i.Host = true })
	return err
}

// Lock closes the call to newcomers and turns away those who wait, or opens it again.
func (c *Call) Lock(by string, locked bool, now time.Time) error {
	if err := c.hostedBy(by); err != nil || c.Locked == locked {
		return err
	}
	c.Locked = locked
	c.turnAway(now, func(*Invitation) bool { return true })
	c.note(now)
	return nil
}

// EndForAll ends the call. A host may repeat it.
func (c *Call) EndForAll(by string, now time.Time) error {
	switch err := c.hostedBy(by); {
	case c.State == Ended && c.IsHost(by):
	case err != nil:
		return err
	case c.State == Active:
		c.End(Completed, "", now)
	default:
		c.End(Outcome(Cancelled), "", now)
	}
	return nil
}

// Raise raises a user's hand, unless it is up. Errors: ErrNotInvited, ErrEnded, ErrNotIn.
func (c *Call) Raise(user string, now time.Time) error {
	switch i, err := c.live(user); {
	case err != nil:
		return err
	case !i.In():
		return ErrNotIn
	case i.HandRaisedAt.IsZero():
		i.HandRaisedAt = now
		c.note(now)
	}
	return nil
}

// Lower lowers the own hand, or as a host's action those of users.
func (c *Call) Lower(by string, users []string, now time.Time) error {
	own, err := c.live(by)
	chosen := []*Invitation{own}
	if slices.ContainsFunc(users, func(user string) bool { return user != by }) {
		chosen, err = c.chosenBy(by, users)
	}
	if err == nil {
		c.changeEach(chosen, now, func(i *Invitation) { i.HandRaisedAt = time.Time{} })
	}
	return err
}

// keepHost makes the signed-in user who has been in the call longest a host, if no host is in it.
func (c *Call) keepHost() {
	var next *Invitation
	for n := range c.Invitations {
		switch i := &c.Invitations[n]; {
		case !i.In() || i.Guest:
		case i.Host || i.User == c.From:
			return
		case next == nil || i.DecidedAt.Before(next.DecidedAt):
			next = i
		}
	}
	if next != nil {
		next.Host = true
	}
}

func (i *Invitation) leave(now time.Time) { i.LeftAt, i.HandRaisedAt = now, time.Time{} }
