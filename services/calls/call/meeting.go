package call

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"
)

// This file has the ways into a meeting: its links and its waiting room. host.go has what hosts decide.

// Limits of a meeting.
const (
	MaxWaiting = 50  // people in the waiting room
	MaxLinks   = 100 // that lead into one call

	// KeptInvitations is the size from which a newcomer takes the place of somebody who came by a link and has gone.
	KeptInvitations = 200
)

// Reasons for refusing somebody who comes by a link.
var (
	ErrNoLink      = errors.New("the link does not exist, has expired or was withdrawn")
	ErrNotStarted  = errors.New("the meeting has not started")
	ErrLocked      = errors.New("a host has locked the call")
	ErrRemoved     = errors.New("a host has removed the user from the call")
	ErrNotAdmitted = errors.New("no host has admitted the user yet")
	ErrCrowded     = errors.New("the waiting room is full")
	ErrManyLinks   = errors.New("the call has too many links")
)

const (
	guestPrefix = "guest_"
	guestBytes  = 16
)

// GuestID returns the ID of a guest in a call. The same secret gives the same ID, which does not reveal it.
func GuestID(call, secret string) string {
	sum := sha256.Sum256([]byte(call + "\n" + secret))
	return guestPrefix + hex.EncodeToString(sum[:guestBytes])
}

// IsGuest reports whether an ID has the form of a guest's, which no user may have.
func IsGuest(id string) bool {
	digits, ok := strings.CutPrefix(id, guestPrefix)
	return ok && len(digits) == 2*guestBytes && strings.Trim(digits, "0123456789abcdef") == ""
}

// Visitor is somebody who comes by a link.
type Visitor struct {
	User      string `json:"user"`
	Name      string `json:"name,omitempty"`
	Device    string `json:"device"`
	Leg       string `json:"leg,omitempty"`        // of the device
	PublicKey string `json:"public_key,omitempty"` // of the device
	Link      string `json:"link"`                 // its ID
	Owner     bool   `json:"owner,omitempty"`      // has made the link
	Host      bool   `json:"host,omitempty"`       // is one of the link's co-hosts
	Admitted  bool   `json:"admitted,omitempty"`   // need not wait, by the link's rule
}

// StartMeeting returns a new call with only its first user in it, who is a host.
func StartMeeting(id, region, title string, first Visitor, now time.Time) Call {
	c := Call{
		ID: id, State: Active, Room: roomPrefix + id, From: first.User, Video: true, Region: region, StartedAt: now, AnsweredAt: now,
		Meeting: true, Title: title, Link: first.Link, Links: []string{first.Link},
	}
	c.Invitations = []Invitation{c.admitted(first, now)}
	c.note(now)
	return c
}

// AddLink lets people ask to come in by a further link, and forgets links that have ended. Whoever waits by one of
// those goes on waiting. Errors: those of a host's action, ErrNotStarted, ErrManyLinks.
func (c *Call) AddLink(by, link, title string, ended []string, now time.Time) error {
	links := slices.DeleteFunc(slices.Clone(c.Links), func(id string) bool { return slices.Contains(ended, id) })
	switch err := c.hostedBy(by); {
	case err != nil || slices.Contains(c.Links, link):
		return err
	case c.State != Active:
		return ErrNotStarted
	case len(links) >= MaxLinks:
		return ErrManyLinks
	}
	links = append(links, link)
	c.Links, c.Meeting, c.Direct = links, true, false // Nodes can enforce nothing on a direct path.
	if c.Title == "" {
		c.Title = title
	}
	c.note(now)
	return nil
}

// WithdrawLink closes a link, and turns away those who wait by it. It may be repeated.
func (c *Call) WithdrawLink(link string, now time.Time) {
	if c.State != Ended && slices.Contains(c.Links, link) {
		c.Links = slices.DeleteFunc(slices.Clone(c.Links), func(id string) bool { return id == link })
		c.turnAway(now, func(i *Invitation) bool { return i.Link == link })
		c.note(now)
	}
}

// Join takes somebody who comes by a link. Its hosts come in, and so do a user for whom the call rings and, unless the call is locked, those whom
// the link admits. All others wait. With a leg it is Move for somebody who is in the call or has dropped out; without one, only hosts change their
// device. It may be repeated. Errors: ErrEnded, ErrNoLink, ErrRemoved, ErrAnswered, ErrLocked, ErrCrowded, ErrFull.
func (c *Call) Join(v Visitor, now time.Time) error {
	i, leg, host := c.Of(v.User), Leg{v.Device, v.Leg}, c.ComesAsHost(v)
	if IsGuest(v.User) && c.HoldsGuests() {
		v.Admitted = false
	}
	switch {
	case c.State == Ended:
		return ErrEnded
	case !slices.Contains(c.Links, v.Link):
		return ErrNoLink
	case i == nil:
	case i.Barred && !c.ownedBy(v):
		return ErrRemoved
	case i.In() && host && v.Leg == "" && !c.holds(i, leg):
		i.Device, i.Leg, i.PublicKey, i.Identity = c.Tag(v.Device), "", v.PublicKey, v.User
		c.note(now)
		return nil
	case i.State == Ringing || i.In() || i.Dropped && v.Leg != "":
		return c.joinAgain(i, v, now)
	case i.State == Waiting && !host && !v.Admitted && c.holds(i, leg) && i.PublicKey == v.PublicKey:
		return nil
	}
	return c.joinAnew(i, v, host, now)
}

// HoldsGuests reports whether guests wait for a host whatever their link says: any may be a removed one under a new ID.
func (c *Call) HoldsGuests() bool { return c.barredGuest() != nil }

// barredGuest returns the first guest who was removed, or nil.
func (c *Call) barredGuest() *Invitation {
	if n := slices.IndexFunc(c.Invitations, func(i Invitation) bool { return i.Guest && i.Barred }); n >= 0 {
		return &c.Invitations[n]
	}
	return nil
}

// ComesAsHost reports whether a link makes a visitor a host. Who has made a link into a running call counts only while they are one.
func (c *Call) ComesAsHost(v Visitor) bool {
	return v.Host || c.ownedBy(v) || v.Owner && c.IsHost(v.User)
}

func (c *Call) ownedBy(v Visitor) bool { return v.Owner && v.Link == c.Link }

// joinAgain takes a visitor who needs no admission, because of their invitation.
func (c *Call) joinAgain(i *Invitation, v Visitor, now time.Time) (err error) {
	if v.Leg == "" {
		err = c.Accept(v.User, v.Device, false, now)
	} else {
		err = c.Move(v.User, Leg{v.Device, v.Leg}, v.PublicKey, now)
	}
	if err != nil {
		return err
	}
	c.SetPublicKey(v.User, v.PublicKey, now)
	if host, owner := i.Host || c.ComesAsHost(v), i.Owner || c.ownedBy(v); host != i.Host || owner != i.Owner {
		i.Host, i.Owner = host, owner
		c.note(now)
	}
	return nil
}

// joinAnew lets a visitor in, or into the waiting room. i is their former invitation, or nil.
func (c *Call) joinAnew(i *Invitation, v Visitor, host bool, now time.Time) error {
	enters := host || v.Admitted
	switch {
	case c.Locked && !host:
		return ErrLocked
	case enters && (i == nil || !i.seated()) && c.seats() >= MaxUsers:
		return ErrFull
	case !enters && (i == nil || i.State != Waiting) && c.Count(Waiting) >= MaxWaiting:
		return ErrCrowded
	case i == nil:
		if i = c.freePlace(); i == nil {
			return ErrCrowded
		}
		*i = Invitation{Round: i.Round}
	}
	next, shown := c.admitted(v, now), i.User != "" && i.Visible()
	next.Round, next.Owner, next.KeptMuted = i.Round+1, next.Owner || i.Owner, i.KeptMuted && !host
	next.EarlierS = c.secondsIn(i, now)
	if *i = next; enters {
		c.keepHost()
		c.note(now)
		return nil
	}
	i.State, i.DecidedAt, i.Identity, i.Link, i.AskedAt = Waiting, time.Time{}, "", v.Link, now
	c.noteWaiting(shown, now)
	return nil
}

// admitted returns the invitation of a visitor who is in the call.
func (c *Call) admitted(v Visitor, now time.Time) Invitation {
	i := Invitation{
		User: v.User, Name: v.Name, State: Accepted, DecidedAt: now, Device: c.Tag(v.Device), Leg: v.Leg, PublicKey: v.PublicKey, Identity: v.User,
		Host: v.User == c.From || c.ComesAsHost(v), Owner: c.ownedBy(v), Guest: IsGuest(v.User),
	}
	if !v.Owner {
		i.Link, i.AskedAt = v.Link, now
	}
	return i
}

// Count returns the number of invitations in a state.
func (c *Call) Count(state State) (n int) {
	for k := range c.Invitations {
		if c.Invitations[k].State == state {
			n++
		}
	}
	return n
}

// Visible reports whether users who are not hosts see the invitation. They see somebody who came by a link only once a host has admitted them.
func (i *Invitation) Visible() bool { return i.Link == "" || i.State == Accepted }

// seated reports whether the invitation counts towards MaxUsers.
func (i *Invitation) seated() bool { return i.Link == "" || i.In() }

func (c *Call) seats() (n int) {
	for k := range c.Invitations {
		if c.Invitations[k].seated() {
			n++
		}
	}
	return n
}

// newPlace adds an empty invitation. The caller's stays the last.
func (c *Call) newPlace() *Invitation {
	last := len(c.Invitations) - 1
	c.Invitations = slices.Insert(c.Invitations, last, Invitation{})
	return &c.Invitations[last]
}

// freePlace returns the invitation that a newcomer gets, or nil. In a large record it is that of the visitor who has been gone longest. Signed-in
// users keep theirs if they took part or are barred, and so does one barred guest, who stands for all. The round of a place
// goes on counting, so the IDs of its events stay unique.
func (c *Call) freePlace() (oldest *Invitation) {
	if len(c.Invitations) < KeptInvitations {
		return c.newPlace()
	}
	barred := c.barredGuest()
	for n := range len(c.Invitations) - 1 {
		i := &c.Invitations[n]
		stays := i == barred || i.Link == "" || i.In() || i.State == Waiting || !i.Guest && (i.State == Accepted || i.Barred)
		if !stays && (oldest == nil || i.goneAt().Before(oldest.goneAt())) {
			oldest = i
		}
	}
	return oldest
}

func (i *Invitation) goneAt() time.Time {
	if i.LeftAt.IsZero() {
		return i.DecidedAt
	}
	return i.LeftAt
}

// turnAway declines some of those who wait.
func (c *Call) turnAway(now time.Time, which func(*Invitation) bool) {
	for n := range c.Invitations {
		if i := &c.Invitations[n]; i.State == Waiting && which(i) {
			i.State, i.DecidedAt, i.Removed, i.PublicKey = Declined, now, true, ""
		}
	}
}

// noteWaiting follows a change of the waiting room, which only hosts are told of unless it shows to all.
func (c *Call) noteWaiting(shows bool, now time.Time) {
	quiet := c.Quiet + 1
	if c.note(now); !shows {
		c.Quiet = quiet
	}
}

// closeWaitingRoom sends away those who wait when the call ends. The call keeps no name of a guest who was never in it.
func (c *Call) closeWaitingRoom(now time.Time) {
	for n := range c.Invitations {
		i := &c.Invitations[n]
		if i.State == Waiting {
			i.State, i.DecidedAt = Cancelled, now
		}
		if i.Guest && i.State != Accepted {
			i.Name = ""
		}
	}
}
