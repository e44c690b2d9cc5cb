package calls

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file collects the stays of a call's users (stays.go), and rates the users when the call has ended:
//
//	the user's node ─▶ the call's node ─▶ its successor
//
// So a stay outlives the node that measured it. The call's node writes the quality. The user's nodes write what they know as well, because the
// call's node may fail first. The database keeps the quality that covers the most time.

const (
	sampleSpan = 5 * time.Second // A node takes a sample of a participant this often.
	// rateWithin is how long after the end of a call its stays may take to end, and to reach its node. Those of a failed node never do.
	rateWithin = 2*time.Second + 3*gatherFor
)

// qualityTracker collects the measurements of a call's users, and rates them at its end.
type qualityTracker struct {
	*scope
	board     *board
	messenger *messenger
	history   *historyWriter
}

func newQualityTracker(sc *scope, b *board, ms *messenger, hw *historyWriter) *qualityTracker {
	return &qualityTracker{scope: sc, board: b, messenger: ms, history: hw}
}

// Sample is what a node has measured of a participant's connection during a few seconds.
type Sample struct {
	Loss          float64 // of audio, in the worse direction
	Jitter, Delay time.Duration
	Froze         bool // the video that it sends
	Network       string
	Session       mesh.ParticipantID
}

// measurements is what is known of one user's quality in a call.
type measurements struct {
	Call   string        `json:"call"`
	User   string        `json:"user"`
	Stays  []stay        `json:"stays,omitempty"`  // sorted by From; replaced, never changed
	Report *call.Quality `json:"report,omitempty"` // of the user's device; never changed
}

// meter has a user's measurements, and says which of them the metrics have counted.
type meter struct {
	measurements
	staysCounted, reportCounted bool
}

func (e *entry) meter(user string) *meter {
	if e.measured == nil {
		e.measured = map[string]*meter{}
	}
	if e.measured[user] == nil {
		e.measured[user] = &meter{measurements: measurements{Call: e.record.ID, User: user}}
	}
	return e.measured[user]
}

// Measured takes a sample of a user's participant on this node. It does not block.
func (s *Service) Measured(room, user string, x Sample) {
	now := time.Now()
	s.quality.changeStay(attendee{room, user, x.Session}, now.Add(-sampleSpan), now, func(v *stay, _, _ time.Time) { v.sample(x) })
}

// Noted takes an event of a user's participant on this node. It does not block.
func (s *Service) Noted(room, user string, participant mesh.ParticipantID, event timeline.Event) {
	who := attendee{room, user, participant}
	switch event.Kind {
	case timeline.Connected, timeline.Moved:
		s.quality.changeStay(who, event.At, event.At, func(*stay, time.Time, time.Time) {})
	case timeline.Outage:
		s.quality.changeStay(who, event.At, event.End(), func(v *stay, from, until time.Time) {
			v.outage(from, until)
			v.Rescued = v.Rescued || event.Detail == string(timeline.NodeLost)
		})
	case timeline.Ended:
		s.quality.changeStay(who, time.Time{}, event.At, func(v *stay, _, _ time.Time) { v.end(timeline.Reason(event.Detail)) })
	default:
	}
}

// attendee is a participant of a user in a room.
type attendee struct {
	room, user string
	session    mesh.ParticipantID
}

// changeStay notes what has happened to a participant between two times of this machine's clock. That begins a stay, unless from is zero. Only the
// time counts for which the user is in the answered call: change gets both times within these limits, on the mesh's clock.
func (qt *qualityTracker) changeStay(who attendee, from, until time.Time, change func(v *stay, from, until time.Time)) {
	id, ok := call.OfRoom(who.room)
	if !ok {
		return
	}
	qt.mu.Lock()
	defer qt.mu.Unlock()
	e := qt.board.calls[id]
	if e == nil || e.record.AnsweredAt.IsZero() || e.record.Of(who.user) == nil {
		return
	}
	i := e.record.Of(who.user)
	inCall := func(t time.Time) time.Time {
		t = later(t.Add(qt.clock.Behind()).UTC().Truncate(time.Millisecond), later(e.record.AnsweredAt, i.DecidedAt))
		if !i.LeftAt.IsZero() {
			return earlier(t, i.LeftAt)
		}
		return t
	}
	v, found := e.openStay(qt.self, who)
	if !found {
		if from.IsZero() || !i.In() {
			return
		}
		v = stay{
			ID: mesh.NewID(""), Session: who.session, Round: i.Round, Node: qt.self, Region: string(qt.region),
			From: inCall(from),
		}
	}
	v.Until = inCall(time.Now())
	v.Seq, v.Heard = v.Seq+1, v.Until
	change(&v, inCall(from), inCall(until))
	qt.keepLocked(e, measurements{User: who.user, Stays: []stay{v}}, true)
}

// openStay returns the stay of a participant on a node, if it has one that has not ended.
func (e *entry) openStay(node mesh.NodeID, who attendee) (stay, bool) {
	if m := e.measured[who.user]; m != nil {
		if n := slices.IndexFunc(m.Stays, func(v stay) bool { return v.Node == node && v.Session == who.session && !v.Ended }); n >= 0 {
			return m.Stays[n], true
		}
	}
	return stay{}, false
}

// Report takes the quality that a user's device has measured. It replaces what nodes have measured, except for the outages.
func (s *Service) Report(ctx context.Context, user, id string, q call.Quality) (call.Quality, error) {
	if q.Network == "" {
		q.Network = "unknown"
	}
	if err := q.Check(); err != nil {
		return q, Invalid(err)
	}
	c, stored, err := s.Get(ctx, user, id)
	if err != nil {
		return q, err
	}
	if c.Of(user).State != call.Accepted || c.AnsweredAt.IsZero() {
		return q, Invalid(errors.New("the user did not talk in this call"))
	}
	q.Call, q.User, q.Region, q.Reported, q.ConnectedMs, q.OutageMs = c.ID, user, string(s.region), true, 0, 0
	q.Score()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.board.calls[c.ID]; e != nil {
		s.quality.keepLocked(e, measurements{User: user, Report: new(q)}, true)
	}
	s.history.rate(q)
	for _, o := range stored {
		if o.User == user {
			q.ConnectedMs, q.OutageMs = o.ConnectedMs-o.BridgedMs, o.OutageMs+o.BridgedMs
		}
	}
	return q.WithOutages(), nil
}

// keepLocked adds to a user's measurements. It passes them on if they have changed, and this node has made them or decides the call.
func (qt *qualityTracker) keepLocked(e *entry, news measurements, own bool) {
	if e == nil || e.record.Of(news.User) == nil {
		return
	}
	m := e.meter(news.User)
	changed := news.Report != nil && m.Report == nil
	if changed {
		m.Report = news.Report
	}
	for _, v := range news.Stays {
		var added bool
		m.Stays, added = withStay(m.Stays, v)
		changed = changed || added
	}
	if changed && (own || e.node() == qt.self) {
		qt.shareLocked(e, m)
	}
	if changed && e.record.State == call.Ended {
		qt.board.unrated[e] = struct{}{}
	}
}

// shareLocked sends a user's measurements to the call's node, or from there to its successor.
func (qt *qualityTracker) shareLocked(e *entry, m *meter) {
	to := []mesh.NodeID{e.node()}
	if e.node() == qt.self {
		to = slices.DeleteFunc(slices.Clone(qt.cluster.Homes(m.Call, 2)), func(node mesh.NodeID) bool { return node == qt.self })
	}
	qt.messenger.gatherLocked(to[:min(1, len(to))], func(n *notice) { n.Measured = append(n.Measured, m.measurements) })
}

// followMetersLocked follows a new record of a call that has measurements.
func (qt *qualityTracker) followMetersLocked(e *entry, old *call.Record) {
	for user, m := range e.measured {
		// A user who is lost for good gets an empty stay, so that the outage lasts until the user is out of the call.
		if was, is := old.Of(user), e.record.Of(user); was != nil && was.In() && is != nil && !is.LeftAt.IsZero() && e.lost(was.Identity) {
			last := stay{ID: mesh.NewID(""), Round: is.Round, From: is.LeftAt, Heard: is.LeftAt, Until: is.LeftAt, Ended: true}
			qt.keepLocked(e, measurements{User: user, Stays: []stay{last}}, true)
		}
		if old.Node != e.record.Node {
			qt.shareLocked(e, m)
		}
	}
	if e.record.State == call.Ended {
		qt.board.unrated[e] = struct{}{}
	}
}

// rateEndedLocked rates the users of the calls that have ended, once their stays have ended too or rateWithin is over.
func (qt *qualityTracker) rateEndedLocked(now time.Time) {
	for e := range qt.board.unrated {
		open := false
		for _, m := range e.measured {
			open = open || slices.ContainsFunc(m.Stays, func(v stay) bool { return !v.Ended })
		}
		if open && now.Sub(e.record.EndedAt) < rateWithin {
			continue
		}
		for _, m := range e.measured {
			qt.rateLocked(m, e.node() == qt.self)
		}
		delete(qt.board.unrated, e)
	}
}

// rateLocked writes a user's quality. It may be repeated. Only the node that decides the call counts it in the metrics.
func (qt *qualityTracker) rateLocked(m *meter, decides bool) {
	q, measured := qualityOf(m.Stays)
	q.Call, q.User = m.Call, m.User
	if measured && (decides || slices.ContainsFunc(m.Stays, func(v stay) bool { return v.Node == qt.self })) {
		qt.history.rate(q)
	}
	if decides && m.Report != nil && !m.reportCounted {
		m.reportCounted = true
		qt.metrics.rate(new(withTimes(*m.Report, q)))
	}
	if decides && measured && !m.staysCounted {
		if m.staysCounted = true; m.Report != nil {
			q.BridgedMs = m.Report.BridgedMs
		}
		qt.metrics.rate(&q)
	}
}

// withTimes returns a device's report with the times that nodes have measured.
func withTimes(report, measured call.Quality) call.Quality {
	report.ConnectedMs, report.OutageMs = measured.ConnectedMs, measured.OutageMs
	return report
}
