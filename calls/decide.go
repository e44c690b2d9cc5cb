package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	decideTimeout = 6 * time.Second // enough to notice that a node is gone, and to ask its successor
	decideRetry   = 50 * time.Millisecond
	copyTimeout   = time.Second // for another node to confirm a record
)

// Verb is what a user does to a call.
type Verb string

// The verbs.
const (
	Accept  Verb = "accept"
	Decline Verb = "decline"
	Cancel  Verb = "cancel"
	Leave   Verb = "leave"
	Invite  Verb = "invite"

	read  Verb = "read"  // changes nothing
	erase Verb = "erase" // removes a user who has no part in the call any more
)

// command asks the node of a call to change it.
type command struct {
	Call     string         `json:"call"`
	Verb     Verb           `json:"verb"`
	User     string         `json:"user"`
	Device   string         `json:"device,omitempty"`
	Leg      string         `json:"leg,omitempty"`
	Prepared bool           `json:"prepared,omitempty"`
	Move     bool           `json:"move,omitempty"`
	Dropped  bool           `json:"dropped,omitempty"`
	Round    uint32         `json:"round,omitempty"`
	To       []call.Invitee `json:"to,omitempty"`
	Sessions []session      `json:"sessions,omitempty"` // They are those of the users in To.

	PublicKey string       `json:"public_key,omitempty"` // of the device
	Key       *call.NewKey `json:"key,omitempty"`
	Asker     string       `json:"asker,omitempty"` // the public key of a device that rings

	Visitor *call.Visitor `json:"visitor,omitempty"`
	Users   []string      `json:"users,omitempty"` // whom a host means
	Keep    bool          `json:"keep,omitempty"`
	Link    string        `json:"link,omitempty"` // its ID
	Title   string        `json:"title,omitempty"`

	Request    call.RequestID `json:"request,omitempty"`
	Metadata   string         `json:"metadata,omitempty"` // for a call that has none
	MetadataBy string         `json:"metadata_by,omitempty"`
}

// decision is the answer to a command. Without a record, the node that was asked does not decide the call.
type decision struct {
	Record  *version `json:"record,omitempty"`
	Refusal *Refusal `json:"refusal,omitempty"`
}

// decide has a command executed by the node of a call that this node knows, and returns the call afterwards.
func (s *Service) decide(ctx context.Context, c command) (*call.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	for {
		d, node := s.execute(c)
		switch {
		case d.Record == nil && d.Refusal == nil:
			if a, err := s.ask(ctx, node, &request{Command: &c}); err == nil && a.Decision.Record.valid() && a.Decision.Record.ID == c.Call {
				s.mu.Lock()
				s.takeLocked(node, a.Decision.Record)
				s.mu.Unlock()
				d = a.Decision
			}
		case d.Refusal == nil && c.Verb != read && !s.awaitCopy(ctx, c.Call):
			return nil, errUndecided
		}
		switch {
		case d.Refusal != nil:
			return nil, d.Refusal
		case d.Record != nil:
			if c.Verb != read {
				s.awaitDisk(ctx)
			}
			return &d.Record.Record, nil
		case !wait.For(ctx, decideRetry):
			return nil, errUndecided
		}
	}
}

// execute executes a command if this node decides its call. Otherwise it returns the node to ask. Any node answers for a call that has ended.
func (s *Service) execute(c command) (d decision, node mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.calls[c.Call]
	if e == nil {
		return decision{Refusal: errNoCall}, ""
	}
	if node = s.records.Decider(e.version); node != s.self && e.record.State != call.Ended {
		return decision{}, node
	}
	if c.Verb == read {
		return decision{Record: e.version}, node
	}
	if s.ctx.Err() != nil { // neither another node nor the next process would learn of the change
		return decision{Refusal: errUndecided}, node
	}
	if c.Verb == Accept && slices.Contains(e.version.Blocked, c.User) {
		return decision{Record: e.version, Refusal: refusalOf(call.ErrNotRinging)}, node
	}
	if refusal := s.refuseFloodLocked(e, &c); refusal != nil {
		return decision{Record: e.version, Refusal: refusal}, node
	}
	s.changeLocked(e, func(next *changing) {
		if err := c.applyOnce(&next.Call, e.guests(), s.cfg.RingFor, s.clock.Now()); err != nil {
			d.Refusal, next.refused = refusalOf(err), true
			return
		}
		for _, to := range c.To {
			e.learn(&standing{ID: to.User, Sessions: slices.DeleteFunc(slices.Clone(c.Sessions), func(x session) bool { return x.User != to.User })})
		}
	})
	d.Record = e.version
	return d, node
}

func (c *command) apply(to *call.Call, guests int, ringFor time.Duration, now time.Time) error {
	leg := call.Leg{Device: c.Device, ID: c.Leg}
	switch c.Verb {
	case Accept:
		if c.Move {
			return to.Move(c.User, leg, c.PublicKey, now)
		}
		return to.AcceptOn(c.User, leg, c.Prepared, now)
	case putKey:
		return to.SetKey(c.User, c.newKey(), now)
	case askKey:
		return to.Ask(c.User, c.Asker, now)
	case Decline:
		return to.DeclineOn(c.User, leg, c.Round, guests, now)
	case Cancel:
		return to.Cancel(c.User, guests, now)
	case Leave:
		if c.Leg != "" {
			return to.HangUp(c.User, leg, c.Dropped, guests, now)
		}
		return to.Leave(c.User, "", guests, now)
	case Invite:
		return to.Invite(c.User, c.To, ringFor, now)
	default:
		return c.applyToMeeting(to, guests, now)
	}
}

// changing is the copy of a call that a change works on.
type changing struct {
	call.Call
	refused bool
}

// changeLocked changes a call as its node, which this node becomes if it is not, and tells the others.
func (s *Service) changeLocked(e *entry, change func(*changing)) {
	old := e.record
	next := changing{Call: old.Clone()}
	change(&next)
	takesOver := e.node() != s.self && old.State != call.Ended
	if next.refused || next.Version == old.Version && !takesOver {
		return
	}
	if next.State == call.Ended && old.State != call.Ended {
		next.Fail(s.failureLocked(e, next.EndedAt))
	}
	r := &call.Record{Call: next.Call, Node: string(s.self), Epoch: old.Epoch}
	if takesOver {
		r.Epoch++
		s.metrics.takeovers.Inc()
	}
	s.publishLocked(e, r)
}
