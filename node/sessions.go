package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file connects the timelines of sessions to the database and to a collector.

func (c *Config) validateSessions() error {
	err := c.Sessions.Validate()
	if c.Sessions.DatabaseRegion != "" && c.Calls.Database == "" {
		err = errors.Join(err, errors.New("sessions.database_region: is for PostgreSQL: leave it out unless calls.database is set"))
	}
	return err
}

func (n *Node) buildSessions(reg prometheus.Registerer) error {
	n.timelines = timelineStore{cfg: &n.cfg, cluster: n.cluster, rooms: n.rooms, db: n.db, pins: &n.pins}
	deps := journal.Deps{
		Database: n.db.Timelines,
		Projects: n.projects, Pin: n.pins.pinOf, Inside: n.timelines.storesInside, Expires: n.timelines.runsExpiry,
		ClockBehind: n.members.clockBehind,
	}
	if to := n.cfg.Sessions.URL; to != "" {
		logs, err := trace.NewLogs(to, n.cfg.collectorClient(), n.cfg.ID, n.cfg.Region, n.cfg.Version)
		if err != nil {
			return err
		}
		deps.Collector = logs.Send
	}
	n.sessions = journal.New(n.cfg.Sessions, deps, n.log, reg)
	n.timelines.sessions = n.sessions
	n.purges.add("timelines", n.sessions.Delete)
	return nil
}

// timelineStore opens and queries the timelines of sessions, and decides where they may be stored.
type timelineStore struct {
	cfg      *Config
	cluster  *cluster.Cluster
	rooms    *localroom.Registry
	db       *db.DB
	sessions *journal.Journal
	pins     *regionPins
}

// open is localroom.Deps.Timeline.
func (ts *timelineStore) open(leg session.Leg) *session.Log {
	if id, ok := call.OfRoom(leg.Room.Local()); ok {
		leg.Call = id
	}
	return ts.sessions.Open(leg)
}

// query is api.Deps.Sessions. It returns session.ErrOff if timelines are not stored.
func (ts *timelineStore) query(ctx context.Context, r *session.Request) (*session.Response, error) {
	if !ts.cfg.Sessions.Store {
		return nil, session.ErrOff
	}
	if r.Sum != nil {
		r = new(*r)
		r.StaleBefore = time.Now().Add(-storedWithin)
	}
	found, err := ts.db.Timelines(ctx, r)
	if err == nil {
		ts.markAbandoned(found.Parts)
	}
	return found, err
}

const (
	// storedWithin is the time in which a node that works stores what is new in a leg.
	storedWithin = 15 * time.Second
	// sampledWithin is longer than any outage that a session outlasts.
	sampledWithin = 3 * time.Minute
)

// markAbandoned marks the legs whose node has failed before it could end them. That node is gone, or its next process does not go on with the
// leg, or the client has long been in a later one.
func (ts *timelineStore) markAbandoned(legs []session.Part) {
	type client struct {
		room     mesh.RoomName
		identity mesh.Identity
	}
	rejoined := map[client]time.Time{}
	for i := range legs {
		l := &legs[i]
		if c := (client{l.Room, l.Identity}); l.Reason != session.Refused && time.Since(l.Began) > storedWithin && l.Began.After(rejoined[c]) {
			rejoined[c] = l.Began
		}
	}
	for i := range legs {
		l := &legs[i]
		silence := time.Since(l.Until)
		l.NodeFailed = l.Reason == "" && (silence > storedWithin && ts.cluster.Gone(l.Node) || silence > sampledWithin && l.Totals.MeasuredMs > 0 ||
			rejoined[client{l.Room, l.Identity}].After(l.Until))
	}
}

// noteRefusal keeps a join as a session if err refuses it, and returns err. A join whose pin is invalid is not kept, because no region may store it.
func (ts *timelineStore) noteRefusal(req *signal.JoinRequest, err error) error {
	if refused, ok := errors.AsType[*signal.RefusedError](err); ok && !req.Reconnect {
		if pin, invalid := ts.pins.pinFor(req.Room, req.RoomConfig.Regions); invalid == nil {
			ts.rooms.NoteRefusal(req, pin, refused.Text)
		}
	}
	return err
}

// storesInside is journal.Deps.Inside.
func (ts *timelineStore) storesInside(pin mesh.Pin) (bool, error) {
	switch host := ts.db.TimelinesNode(); {
	case host == "":
		return pin.Allows(ts.cfg.Sessions.DatabaseRegion), nil
	case ts.cluster.Inside(pin, host):
		return true, nil
	case ts.cluster.Outside(pin, host):
		return false, nil
	default:
		return false, fmt.Errorf("node %s keeps the database, and is not in the mesh", host)
	}
}

// whyNotStored is api.Deps.SessionsNotStored.
func (ts *timelineStore) whyNotStored(s *project.Settings) string {
	pin, err := pinOfRegions(s.Regions)
	if len(s.Regions) == 0 || err != nil || !ts.cfg.Sessions.Store {
		return ""
	}
	if inside, err := ts.storesInside(pin); err != nil || inside {
		return ""
	}
	hint := "if it is inside, name its region in sessions.database_region"
	if host := ts.db.TimelinesNode(); host != "" {
		hint = fmt.Sprintf("add the region of node %s, which keeps it", host)
	}
	return "the project's timelines are not stored, because the database is outside the regions to which it is pinned: " + hint
}

// runsExpiry is journal.Deps.Expires. It chooses the node with the SQLite file, or any one with PostgreSQL.
func (ts *timelineStore) runsExpiry() bool {
	if host := ts.db.TimelinesNode(); host != "" {
		return host == ts.cfg.ID
	}
	return ts.cluster.Homes("sessions", 1)[0] == ts.cfg.ID
}
