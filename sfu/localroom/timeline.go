package localroom

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file writes the events of a participant's stay on this node. For a client, outage.go finds its outages, and sample.go describes its connection.
//
// The stay begins when the participant's record names this node and it no longer rings. So a device that never answers leaves no session, and a
// move that fails leaves no leg.

// timeline is the state of a session's leg.
type timeline struct {
	former   mesh.NodeID // the client's previous node; may be empty
	moved    bool        // same participant as on former
	formerUp time.Time   // earlier failures of former were those of another process

	began       time.Time // zero before the leg
	ended       bool
	connectedAt time.Time // zero until the media has been up
	sources     map[mesh.SourceID]notedSource
	paused      bool
	overCeiling bool
	direct      bool
	outages     outages

	log     *session.Log // nil if timelines are off
	reading *reading     // start of the next sample; nil without a log, and until the media is up
	held    []session.Sample
}

// notedSource is a source as the events so far describe it.
type notedSource struct {
	name  string
	muted bool
}

var sourceNames = map[mesh.SourceType]string{
	mesh.SourceUnknown: "unknown", mesh.SourceCamera: "camera", mesh.SourceMicrophone: "microphone",
	mesh.SourceScreenShare: "screen_share", mesh.SourceScreenShareAudio: "screen_share_audio",
}

func (t *timeline) open() bool { return !t.began.IsZero() && !t.ended }

// note adds an event, unless it is outside the leg.
func (s *seat) note(e session.Event) {
	if !s.timeline.open() {
		return
	}
	if e.Kind != session.Ended {
		s.timeline.log.Event(e)
	}
	if noted := s.room.rooms.deps.Noted; noted != nil {
		noted(s.req.Room, &s.record, e)
	}
}

func (s *seat) noteNow(kind session.EventKind, detail string) {
	s.note(session.Event{At: time.Now(), Kind: kind, Detail: detail})
}

// noteRecord begins the leg if it is due, and notes how the participant's sources have changed.
func (s *seat) noteRecord() {
	t := &s.timeline
	if t.began.IsZero() && !t.ended && s.fixed == "" && !s.arriving() && !s.record.Ringing() && !s.record.Permission.Recorder && s.record.Kind != "egress" {
		s.beginTimeline()
	}
	if !t.open() {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(t.sources)) {
		if _, there := s.record.Source(id); !there {
			s.noteNow(session.Unpublished, t.sources[id].name)
			delete(t.sources, id)
		}
	}
	for i := range s.record.Sources {
		source := &s.record.Sources[i]
		was, known := t.sources[source.ID]
		now := notedSource{sourceNames[source.Type], source.Muted}
		if t.sources[source.ID] = now; !known {
			s.noteNow(session.Published, now.name)
		}
		if now.muted && !was.muted {
			s.noteNow(session.Muted, now.name)
		} else if was.muted && !now.muted {
			s.noteNow(session.Unmuted, now.name)
		}
	}
}

func (s *seat) beginTimeline() {
	t, g := &s.timeline, s.room.rooms
	t.began, t.sources = time.Now(), map[mesh.SourceID]notedSource{}
	if g.deps.Timeline != nil {
		t.log = g.deps.Timeline(session.Leg{Who: describe(&s.req, &s.record), Node: g.cfg.Node, Region: g.cfg.Region, Began: t.began})
	}
	if t.moved {
		s.noteNow(session.Moved, string(t.former))
		for _, source := range s.record.Sources {
			t.sources[source.ID] = notedSource{name: sourceNames[source.Type]}
		}
	} else {
		s.noteNow(session.Joined, "")
		s.room.whenReady(s.record.ID, (*Session).noteMissingCodecs)
	}
	if !t.connectedAt.IsZero() {
		s.beginMedia()
	}
}

// describe takes the user from the token, because a client may change its attributes. A guest has chosen those of its token, too.
func describe(req *signal.JoinRequest, p *mesh.Participant) session.Who {
	c, claims := &req.Client, req.Claims
	who := session.Who{
		Session: p.ID, Room: req.Room, Identity: p.Identity, Name: p.Name, Kind: p.Kind,
		Client: session.Client{SDK: c.SDK, Version: c.Version, OS: c.OS, Browser: c.Browser, Network: c.Network},
	}
	if claims.Guest == "" {
		who.User = cmp.Or(claims.User, claims.Attributes[mesh.UserAttribute])
	}
	return who
}

// noteConnected is called whenever the client's media comes up. Only the first time counts: later ones end an outage.
func (s *Session) noteConnected() {
	if t := &s.timeline; t.connectedAt.IsZero() {
		if t.connectedAt = time.Now(); t.open() {
			s.beginMedia()
		}
	}
}

func (s *seat) beginMedia() {
	s.room.whenReady(s.record.ID, func(s *Session) {
		protocol := "udp"
		if s.endpoint.OverTCP() {
			protocol = "tcp"
		}
		s.noteNow(session.Connected, protocol)
		if s.timeline.log != nil {
			s.timeline.reading = s.read()
		}
	})
}

// tickTimeline runs every second, so pauses that begin and end in between leave no event.
func (s *Session) tickTimeline(now time.Time) {
	t := &s.timeline
	if !t.open() {
		return
	}
	s.findOutages(now, false)
	paused := false
	for _, state := range s.paused {
		paused = paused || state.Paused
	}
	if paused && !t.paused {
		why := ""
		if s.endpoint != nil && s.endpoint.HeldBack(heldBackFor) {
			if why = session.ProjectLimit; s.endpoint.OwnCeilingIsLower() {
				why = session.Ceiling
			}
		}
		s.noteNow(session.Paused, why)
	} else if t.paused && !paused {
		s.noteNow(session.Resumed, "")
	}
	t.paused = paused
	over := s.endpoint != nil && s.endpoint.OverCeiling()
	if over && !t.overCeiling {
		s.noteNow(session.OverCeiling, "")
	} else if t.overCeiling && !over {
		s.noteNow(session.WithinCeiling, "")
	}
	t.overCeiling = over
}

// endTimeline is closeTimeline with the client's last sample and outages.
func (s *Session) endTimeline(reason signal.LeaveReason) {
	s.takeSample()
	now := time.Now() // Only samples that have ended by now are written.
	if t := &s.timeline; t.open() {
		s.findOutages(now, true)
		if s.unconnected(now) && t.outages.latest.Kind == "" && s.expectsMedia() {
			s.noteOutage(t.began, now, session.EventKind(session.NeverConnected))
		}
	}
	s.closeTimeline(now, reason, s.unconnected(now))
}

// closeTimeline ends the leg, unless it has ended.
func (s *seat) closeTimeline(now time.Time, reason signal.LeaveReason, neverConnected bool) {
	t := &s.timeline
	if t.open() {
		why := s.reasonFor(reason, neverConnected)
		s.note(session.Event{At: now, Kind: session.Ended, Detail: string(why)})
		t.log.End(now, why)
	}
	t.ended = true
}

// unconnected reports whether the client's media has had time to connect, and never has.
func (s *Session) unconnected(now time.Time) bool {
	return s.timeline.connectedAt.IsZero() && s.endpoint != nil && now.Sub(s.timeline.began) > connectTime
}

// expectsMedia is false for a client that may only publish and has not tried to: its SDK connects no media until it does.
func (s *Session) expectsMedia() bool {
	return s.record.Permission.CanSubscribe || len(s.announced.pending)+len(s.record.Sources) > 0
}

func (s *seat) reasonFor(reason signal.LeaveReason, neverConnected bool) session.Reason {
	switch reason {
	case signal.LeaveDuplicateIdentity:
		return session.Replaced
	case signal.LeaveServerShutdown:
		return session.NodeStopped
	case signal.LeaveParticipantRemoved:
		if replaced := s.room.rooms.deps.Replaced; replaced != nil && replaced(&s.req) {
			return session.Replaced
		}
		return session.Removed
	case signal.LeaveRoomDeleted, signal.LeaveRoomClosed:
		if suspended := s.room.rooms.deps.Suspended; suspended != nil && suspended(s.room.name.Project()) {
			return session.Suspended
		}
		return session.RoomEnded
	case signal.LeaveMigration:
		return session.MovedOn
	case signal.LeaveClientInitiated, signal.LeaveSignalClose, signal.LeaveConnectionTimeout, signal.LeaveMediaFailure:
		switch {
		case neverConnected:
			return session.NeverConnected
		case reason == signal.LeaveClientInitiated:
			return session.Left
		}
		return session.ConnectionLost
	}
	return session.Failed
}
