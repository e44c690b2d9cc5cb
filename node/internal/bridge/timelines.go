package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// TimelinesDeps has what NewTimelines builds on.
type TimelinesDeps struct {
	Cluster  *cluster.Cluster
	Rooms    *localroom.Registry
	DB       *db.DB
	Sessions *journal.Journal
	Pins     *edge.Pins
	Stored   bool // sessions.store
}

// Timelines opens and queries the timelines of sessions.
type Timelines struct {
	deps TimelinesDeps
}

// NewTimelines creates the bridge.
func NewTimelines(deps TimelinesDeps) *Timelines {
	return &Timelines{deps: deps}
}

// Open is localroom.Deps.Timeline.
func (t *Timelines) Open(leg session.Leg) *session.Log {
	if id, ok := call.OfRoom(leg.Room.Local()); ok {
		leg.Call = id
	}
	return t.deps.Sessions.Open(leg)
}

// Query is api.Deps.Sessions. It returns session.ErrOff if timelines are not stored.
func (t *Timelines) Query(ctx context.Context, r *session.Request) (*session.Response, error) {
	if !t.deps.Stored {
		return nil, session.ErrOff
	}
	if r.Sum != nil {
		r = new(*r)
		r.StaleBefore = time.Now().Add(-storedWithin)
	}
	found, err := t.deps.DB.Timelines(ctx, r)
	if err == nil {
		t.markAbandoned(found.Parts)
	}
	return found, err
}

const (
	// storedWithin is the time in which a node that works stores what is new in a leg.
	storedWithin = 15 * time.Second
	// sampledWithin is longer than any outage that a session outlasts.
	sampledWithin = 3 * time.Minute
)

// markAbandoned marks the legs whose node has failed before it could end them. That node is gone, or its next process
// does not go on with the leg, or the client has long been in a later one.
func (t *Timelines) markAbandoned(legs []session.Part) {
	type client struct {
		room     mesh.RoomName
		identity mesh.Identity
	}
	rejoined := map[client]time.Time{}
	for i := range legs {
		l := &legs[i]
		if c := (client{l.Room, l.Identity}); l.Reason != session.Refused && time.Since(l.Began) > storedWithin &&
			l.Began.After(rejoined[c]) {
			rejoined[c] = l.Began
		}
	}
	for i := range legs {
		l := &legs[i]
		silence := time.Since(l.Until)
		l.NodeFailed = l.Reason == "" &&
			(silence > storedWithin && t.deps.Cluster.Gone(l.Node) || silence > sampledWithin && l.Totals.MeasuredMs > 0 ||
				rejoined[client{l.Room, l.Identity}].After(l.Until))
	}
}

// NoteRefusal keeps a join as a session if err refuses it, and returns err. A join whose pin is invalid is not kept,
// because no region may store it.
func (t *Timelines) NoteRefusal(req *signal.JoinRequest, err error) error {
	if refused, ok := errors.AsType[*signal.RefusedError](err); ok && !req.Reconnect {
		if pin, invalid := t.deps.Pins.For(req.Room, req.RoomConfig.Regions); invalid == nil {
			t.deps.Rooms.NoteRefusal(req, pin, refused.Text)
		}
	}
	return err
}
