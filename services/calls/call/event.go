package call

import (
	"slices"
	"strconv"
	"time"
)

// EventType is the type of a message in the inbox.
type EventType string

// The types of events.
const (
	Ring     EventType = "ring"
	Answered EventType = "answered"
	Updated  EventType = "updated" // another change of a call that the user is in, or an early key for a ring
	Over     EventType = "ended"   // the ring or the call is over for the user
	Miss     EventType = "missed"
)

// Event is something that all devices of a user are told.
type Event struct {
	ID   string // the same on every node; begins with the call's ID and a colon
	Type EventType
	User string // who answered
	At   time.Time
}

// Events returns what a user's devices have to be told of the call as it is now, oldest first. A ring that is over is not among them.
func (c *Call) Events(user string) []Event {
	own := c.Of(user)
	if own == nil {
		return nil
	}
	if !own.Visible() && own.State != Waiting {
		return []Event{c.event(Over, own, own.DecidedAt)}
	}
	switch own.State {
	case Waiting:
		return []Event{c.event(Updated, own, own.AskedAt)}
	case Ringing:
		events := []Event{c.event(Ring, own, own.RangAt)}
		if slices.ContainsFunc(c.Askers, func(a Asker) bool { return a.User == user && a.Sealed != "" }) {
			events = append(events, Event{ID: c.ID + ":updated:key" + strconv.FormatInt(int64(c.Key.Epoch), 10), Type: Updated, At: c.ChangedAt})
		}
		return events
	case Declined:
		return []Event{c.event(Over, own, own.DecidedAt)}
	case Busy:
		return []Event{c.event(Miss, own, own.DecidedAt)}
	case Accepted:
		return c.eventsWithin(own)
	}
	if c.Outcome == Merged {
		return []Event{c.event(Over, own, own.DecidedAt)}
	}
	return []Event{c.event(Over, own, own.DecidedAt), c.event(Miss, own, own.DecidedAt)}
}

// eventsWithin returns the events of a user who accepted, or who called.
func (c *Call) eventsWithin(own *Invitation) (events []Event) {
	if c.Outcome == Merged {
		return nil
	}
	latest := own.DecidedAt
	for n := range c.Invitations {
		i := &c.Invitations[n]
		if i.State != Accepted || i.RangAt.IsZero() || i.DecidedAt.Before(own.DecidedAt) || !own.In() && i.DecidedAt.After(own.LeftAt) {
			continue
		}
		e := c.event(Answered, i, i.DecidedAt)
		e.User = i.User
		events = append(events, e)
		if e.At.After(latest) {
			latest = e.At
		}
	}
	switch {
	case own.Dropped: // Another event follows when the user can no longer come back.
		e := c.event(Over, own, own.LeftAt)
		e.ID += ".dropped"
		events = append(events, e)
	case !own.In():
		events = append(events, c.event(Over, own, own.LeftAt))
	case c.Meeting || c.ChangedAt.After(latest):
		version := c.Version
		if !own.Host && own.User != c.From {
			version -= c.Quiet
		}
		events = append(events, Event{ID: c.ID + ":updated:" + strconv.FormatInt(int64(version), 10), Type: Updated, At: c.ChangedAt})
	}
	return events
}

// Latest returns the last event of a user's own invitation, which is the one that a push service carries. Who was not rung has none.
func (c *Call) Latest(user string) (Event, bool) {
	own := c.Of(user)
	switch {
	case own == nil || own.RangAt.IsZero():
		return Event{}, false
	case own.State == Ringing:
		return c.event(Ring, own, own.RangAt), true
	case own.State == Accepted:
		return c.event(Answered, own, own.DecidedAt), true
	}
	events := c.Events(user)
	return events[len(events)-1], true
}

// RingID returns the ID of the event with which an invitation rings or rang.
func (c *Call) RingID(i *Invitation) string { return c.event(Ring, i, i.RangAt).ID }

// event names an invitation by its place, which never changes except for the caller's, and not by its user, who may be erased.
func (c *Call) event(t EventType, of *Invitation, at time.Time) Event {
	place := 0
	for n := range len(c.Invitations) - 1 {
		if &c.Invitations[n] == of {
			place = n + 1
		}
	}
	return Event{ID: c.ID + ":" + string(t) + ":" + strconv.Itoa(place) + "." + strconv.FormatInt(int64(of.Round), 10), Type: t, At: at}
}
