package call

import (
	"cmp"
	"strconv"
	"time"
)

// This file says which of a user's devices is in a call, and how the call passes to another.

// MaxLeg is the length of a leg's ID in bytes.
const MaxLeg = 64

// Leg is one device's part in a call, from the request that takes the call until the device leaves or is replaced. The device chooses a random ID,
// which tells two tabs of one browser apart, and a late request from the present one. Without an ID only the device counts.
type Leg struct {
	Device string
	ID     string
}

func (c *Call) holds(i *Invitation, leg Leg) bool {
	return leg.Device != "" && i.Device == c.Tag(leg.Device) && (leg.ID == "" || i.Leg == "" || i.Leg == leg.ID)
}

// Move gives a user's part in the call to a leg: from another device, after the user has dropped out, or as an answer to a ring. publicKey is that
// of the device, and may be empty. It may be repeated. Errors: those of Accept but ErrAnswered, and ErrFull.
func (c *Call) Move(user string, to Leg, publicKey string, now time.Time) error {
	switch i, err := c.live(user); {
	case err != nil:
		return err
	case i.In() && !c.holds(i, to):
		c.handOver(i, to, publicKey, now)
	case !i.Dropped:
		return c.AcceptOn(user, to, false, now)
	case !i.seated() && c.seats() >= MaxUsers:
		return ErrFull
	default:
		i.EarlierS = c.secondsIn(i, now)
		i.Round, i.DecidedAt, i.LeftAt, i.Dropped = i.Round+1, now, time.Time{}, false
		c.handOver(i, to, publicKey, now)
	}
	return nil
}

// handOver gives the new leg an identity of its own. So the tokens of the former one stop working, and its SDK cannot take the place back by
// reconnecting.
func (c *Call) handOver(i *Invitation, to Leg, publicKey string, now time.Time) {
	i.Device, i.Leg, i.PublicKey = c.Tag(to.Device), to.ID, publicKey
	i.Identity = c.PreparedIdentity(i.User, to.Device+"\n"+strconv.FormatInt(int64(c.Version), 10))
	c.ChangedAt = latest(c.ChangedAt, i.DecidedAt)
	c.noteLater(now)
}

// secondsIn returns for how long a user has been in the answered call, over all rounds.
func (c *Call) secondsIn(i *Invitation, now time.Time) uint32 {
	if i.State != Accepted || c.AnsweredAt.IsZero() {
		return i.EarlierS
	}
	last := cmp.Or(i.LeftAt, now).Sub(latest(c.AnsweredAt, i.DecidedAt))
	return i.EarlierS + uint32(max(0, last).Round(time.Second).Seconds())
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// HangUp is Leave for one leg. It may come late, and then ends nothing else: neither another leg, nor a ring. With lost the user drops out.
// Errors: ErrNotInvited.
func (c *Call) HangUp(user string, leg Leg, lost bool, guests int, now time.Time) error {
	switch i := c.Of(user); {
	case i == nil:
		return ErrNotInvited
	case !c.holds(i, leg), lost && i.Dropped:
		return nil
	case lost:
		return c.Drop(user, ConnectionLost, guests, now)
	}
	return c.Leave(user, "", guests, now)
}

// DeclineOn is Decline for a request that may come late. It spares a ring after the one of round, unless that is 0. If the leg has answered in the
// meantime, it hangs up.
func (c *Call) DeclineOn(user string, leg Leg, round uint32, guests int, now time.Time) error {
	switch i := c.Of(user); {
	case i == nil:
	case leg.ID != "" && i.Leg == leg.ID:
		return c.HangUp(user, leg, false, guests, now)
	case round != 0 && i.Round != round:
		return ErrNotRinging
	}
	return c.Decline(user, guests, now)
}

// Drop is Leave for a user who has not hung up, and so may come back by Move while the call goes on.
func (c *Call) Drop(user string, cause Cause, guests int, now time.Time) error {
	i := c.Of(user)
	if i == nil || !i.In() {
		return c.Leave(user, cause, guests, now)
	}
	i.leave(now)
	i.Dropped = true
	c.settle(cause, guests, now)
	return nil
}
