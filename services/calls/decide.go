package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

const (
	decideTimeout = 6 * time.Second // enough to notice that a node is gone, and to ask its successor
	decideRetry   = 50 * time.Millisecond
	copyTimeout   = time.Second // for another node to confirm a record
)

// decider changes calls on their nodes, carries each change into the room, and acknowledges it once it is durable.
type decider struct {
	*scope
	deciderDeps
}

type deciderDeps struct {
	db        projectDatabase
	wal       *wal.Log[version]
	board     *board
	limits    *rateLimits
	messenger *messenger
	replicas  *replicator
	webhooks  *webhookOutbox

	sfu        Rooms
	roomKnown  func(room string) bool                                            // Deps.RoomKnown
	muteInRoom func(ctx context.Context, room string, identities []string) error // Deps.Mute
}

func newDecider(sc *scope, deps deciderDeps) *decider {
	return &decider{scope: sc, deciderDeps: deps}
}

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
	Expel    bool           `json:"expel,omitempty"` // with Leave: a backend removes the user
	Round    uint32         `json:"round,omitempty"`
	To       []call.Invitee `json:"to,omitempty"`
	Sessions []session      `json:"sessions,omitempty"` // of the users in To

	PublicKey string       `json:"public_key,omitempty"` // of the device
	Key       *call.NewKey `json:"key,omitempty"`
	Asker     string       `json:"asker,omitempty"` // the public key of a device that rings

	Visitor *call.Visitor `json:"visitor,omitempty"`
	Users   []string      `json:"users,omitempty"` // whom a host means
	Keep    bool          `json:"keep,omitempty"`
	Link    string        `json:"link,omitempty"` // its ID
	Title   string        `json:"title,omitempty"`
	Ended   []string      `json:"ended,omitempty"` // links that make room for Link

	Request    call.RequestID `json:"request,omitempty"`
	Metadata   string         `json:"metadata,omitempty"` // for a call that has none
	MetadataBy string         `json:"metadata_by,omitempty"`
}

// decision is the answer to a command. Without a record, the node that was asked does not decide the call.
type decision struct {
	Record  *version `json:"record,omitempty"`
	Refusal *Refusal `json:"refusal,omitempty"`
}

// decide has a command executed by the node of a call that this node has found, and returns the call afterwards.
func (dc *decider) decide(ctx context.Context, c command) (*call.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	for {
		d, node := dc.execute(c)
		switch {
		case d == decision{Refusal: errNoCall}: // A former shard node drops its copy at any moment.
			if !dc.replicas.find(ctx, c.Call, true) {
				return nil, errUndecided
			} else if dc.replicas.knows(c.Call) {
				continue
			}
		case d.Record == nil && d.Refusal == nil:
			a, err := dc.messenger.ask(ctx, node, &request{Command: &c})
			if err == nil && a.Decision.Record.valid() && a.Decision.Record.ID == c.Call {
				dc.mu.Lock()
				dc.replicas.takeLocked(node, a.Decision.Record)
				dc.mu.Unlock()
				d = a.Decision
			}
		case d.Refusal == nil && c.Verb != read && !dc.awaitCopy(ctx, c.Call):
			return nil, errUndecided
		}
		switch {
		case d.Refusal != nil:
			return nil, d.Refusal
		case d.Record != nil:
			if c.Verb != read {
				dc.awaitDisk(ctx)
			}
			return &d.Record.Record, nil
		case !wait.For(ctx, decideRetry):
			return nil, errUndecided
		}
	}
}

// execute executes a command if this node decides its call. Otherwise it returns the node to ask. Any node answers for a call that has ended.
func (dc *decider) execute(c command) (d decision, node mesh.NodeID) {
	dc.mu.Lock()
	defer dc.mu.Unlock()
	e := dc.board.calls[c.Call]
	if e == nil {
		return decision{Refusal: errNoCall}, ""
	}
	if node = dc.replicas.records.Decider(e.version); node != dc.self && e.record.State != call.Ended {
		return decision{}, node
	}
	if c.Verb == read {
		return decision{Record: e.version}, node
	}
	if dc.ctx.Err() != nil { // neither another node nor the next process would learn of the change
		return decision{Refusal: errUndecided}, node
	}
	if c.Verb == Accept && slices.Contains(e.version.Blocked, c.User) {
		return decision{Record: e.version, Refusal: refusalOf(call.ErrNotRinging)}, node
	}
	if refusal := dc.refuseFloodLocked(e, &c); refusal != nil {
		return decision{Record: e.version, Refusal: refusal}, node
	}
	dc.changeLocked(e, func(next *changing) {
		if err := c.applyOnce(&next.Call, e.guests(), dc.cfg.RingFor, dc.clock.Now()); err != nil {
			d.Refusal, next.refused = refusalOf(err), true
			return
		}
		for _, to := range c.To {
			e.learn(&userState{ID: to.User, Sessions: slices.DeleteFunc(slices.Clone(c.Sessions), func(x session) bool { return x.User != to.User })})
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
		if c.Expel {
			return to.Expel(c.User, guests, now)
		}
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
func (dc *decider) changeLocked(e *entry, change func(*changing)) {
	old := e.record
	next := changing{Call: old.Clone()}
	change(&next)
	takesOver := e.node() != dc.self && old.State != call.Ended
	if next.refused || next.Version == old.Version && !takesOver {
		return
	}
	if next.State == call.Ended && old.State != call.Ended {
		next.Fail(dc.failureLocked(e, next.EndedAt))
	}
	r := &call.Record{Call: next.Call, Node: string(dc.self), Epoch: old.Epoch}
	if takesOver {
		r.Epoch++
		dc.metrics.takeovers.Inc()
	}
	dc.publishLocked(e, r)
}

// publishLocked announces a record that this node has decided.
func (dc *decider) publishLocked(e *entry, r *call.Record) {
	old := e.record
	dc.replicas.records.Put(&version{*r, e.notesFor(r)})
	dc.metrics.count(r, old)
	dc.webhooks.queueMilestonesLocked(e)
	if old != nil && old.State != call.Ended {
		dc.arrangeRoomLocked(e, old)
	}
}

// actOnStored answers a command for a call that has ended some time ago, or that the user has no part in. sure is false if it may go on at other nodes.
func (dc *decider) actOnStored(ctx context.Context, c command, sure bool) (*call.Call, error) {
	found, err := dc.db.do(ctx, &store.Request{Calls: &store.Query{ID: c.Call}})
	if err != nil {
		return nil, errNoDatabase
	}
	if !sure && (len(found.Calls) == 0 || found.Calls[0].State != call.Ended) {
		return nil, errUndecided
	}
	if len(found.Calls) == 0 {
		return nil, errNoCall
	}
	stored := ended(&found.Calls[0])
	if err := c.applyOnce(stored, 0, 0, dc.clock.Now()); err != nil {
		return nil, refusalOf(err)
	}
	return stored, nil
}
