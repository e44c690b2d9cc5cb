package localroom

import (
	"cmp"
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/participant"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/node/room"
	"github.com/meridian-sfu/meridian/node/signal"
)

// Recorder is a hidden participant without a client, through which this node takes the media of a room. Its methods are safe for concurrent use.
type Recorder struct {
	seat    *seat
	changed chan struct{}

	media  map[mesh.SourceID]*rtpstream.Source // owned by the room's goroutine, as is reason
	reason signal.LeaveReason
}

// recorderEvents is a Recorder as a participant.Participant.
type recorderEvents struct {
	participant.Passive
	rec *Recorder
}

func (e recorderEvents) Subscribed(_ mesh.ParticipantID, source mesh.Source, media *rtpstream.Source) {
	e.rec.media[source.ID] = media
}

func (e recorderEvents) Left(reason int32) {
	r := e.rec.seat.room
	e.rec.reason = signal.LeaveReason(reason)
	r.wakeRecorders()
	r.recorders = slices.DeleteFunc(r.recorders, func(o *Recorder) bool { return o == e.rec })
}

// Scene is a room as a Recorder sees it. Its records must not be modified.
type Scene struct {
	Room     mesh.Room
	People   []mesh.Participant                  // without hidden ones
	Speakers []mesh.Identity                     // the loudest first
	Media    map[mesh.SourceID]*rtpstream.Source // of the wanted sources that have media
	Ended    bool                                // the recorder is no longer in the room
	Removed  bool                                // because a moderator removed it
	Closed   bool                                // because the room has ended
}

// JoinRecorder adds a recorder to a room, whose participants are then told that it is recorded under the policy.
func (g *Registry) JoinRecorder(ctx context.Context, name mesh.RoomName, identity mesh.Identity, policy mesh.ConsentPolicy) (*Recorder, error) {
	rec := &Recorder{changed: make(chan struct{}, 1), media: map[mesh.SourceID]*rtpstream.Source{}}
	req := signal.JoinRequest{Room: name, Identity: identity, Permission: mesh.Permission{Hidden: true, Recorder: true}, Claims: &token.Claims{Kind: "egress"}}
	s, err := g.reserve(ctx, req, recorderEvents{rec: rec})
	if err != nil {
		return nil, err
	}
	rec.seat, s.records, s.fixed = s, policy, "the participant is a recorder: use the egress API"
	s.room.call(func() { // the queue is open for as long as the room is acquired
		s.room.recorders = append(s.room.recorders, rec)
		s.enter(nil)
	})
	return rec, nil
}

// Changed has an element when the scene may have changed.
func (rec *Recorder) Changed() <-chan struct{} { return rec.changed }

// Look returns the scene. The media of the wanted sources flows to this node until a later call no longer wants it. want runs in the room's
// goroutine.
func (rec *Recorder) Look(want func(*mesh.Participant, *mesh.Source) bool) Scene {
	var scene Scene
	s, r := rec.seat, rec.seat.room
	open := r.call(func() {
		if s.ended {
			return
		}
		scene.Room, scene.Media = r.state.Meta(), map[mesh.SourceID]*rtpstream.Source{}
		for p := range r.state.All() {
			if p.Permission.Hidden {
				continue
			}
			scene.People = append(scene.People, p)
			for i, source := range p.Sources {
				if want(&p, &p.Sources[i]) && s.subscribe(p, source.ID, s.codecFor(p, source)) {
					scene.Media[source.ID] = rec.media[source.ID]
				}
			}
		}
		for id := range s.media {
			if scene.Media[id] == nil {
				s.detach(id)
				delete(rec.media, id)
			}
		}
		speakers := r.speakers.Active()
		slices.SortStableFunc(speakers, func(a, b room.Speaker) int { return cmp.Compare(b.Level, a.Level) })
		for _, s := range speakers {
			if identity, ok := r.identityOf(s.Participant); ok {
				scene.Speakers = append(scene.Speakers, identity)
			}
		}
	})
	if !open || scene.Media == nil { // ended is never reset, so reason may be read
		return Scene{Ended: true, Removed: rec.reason == signal.LeaveParticipantRemoved, Closed: rec.reason == signal.LeaveRoomDeleted || rec.reason == signal.LeaveRoomClosed}
	}
	return scene
}

// Leave removes the recorder from the room. It is idempotent.
func (rec *Recorder) Leave() {
	rec.seat.room.call(func() { rec.seat.leave(signal.LeaveClientInitiated) })
}

func (r *Room) wakeRecorders() {
	for _, rec := range r.recorders {
		select {
		case rec.changed <- struct{}{}:
		default:
		}
	}
}
