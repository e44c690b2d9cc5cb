package localroom

import (
	"cmp"
	"slices"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

func (m *member) Look(want func(*mesh.Participant, *mesh.Source) bool) (scene participant.Scene) {
	if _, records := m.seat.who.(*participant.Recorder); !records { // A scene ignores the permissions to subscribe.
		return scene
	}
	if m.call(func(s *seat) error { scene = s.scene(want); return nil }) == nil {
		return scene
	}
	reason := m.seat.leaveReason // constant once the seat has ended
	return participant.Scene{Ended: true, Removed: reason == signal.LeaveParticipantRemoved, Closed: reason == signal.LeaveRoomDeleted || reason == signal.LeaveRoomClosed}
}

// scene subscribes a recorder to the wanted sources and to no others, and describes the room.
func (s *seat) scene(want func(*mesh.Participant, *mesh.Source) bool) participant.Scene {
	r := s.room
	scene := participant.Scene{Room: r.state.Meta(), Media: map[mesh.SourceID]*rtpstream.Source{}}
	for p := range r.state.All() {
		if p.Permission.Hidden {
			continue
		}
		scene.People = append(scene.People, p)
		for i, source := range p.Sources {
			if !want(&p, &p.Sources[i]) || !s.subscribe(p, source.ID, s.codecFor(p, source)) {
				continue
			}
			if media := r.knownMedia(p, s.receivedMedia(source.ID)); media != nil {
				scene.Media[source.ID] = media
			}
		}
	}
	for id := range s.media {
		if scene.Media[id] == nil {
			s.detach(id)
		}
	}
	speakers := r.speakers.Active()
	slices.SortStableFunc(speakers, func(a, b room.Speaker) int { return cmp.Compare(b.Level, a.Level) })
	for _, speaker := range speakers {
		if identity, ok := r.identityOf(speaker.Participant); ok {
			scene.Speakers = append(scene.Speakers, identity)
		}
	}
	return scene
}

func (r *Room) wakeRecorders() {
	for _, s := range r.inProcess {
		if rec, ok := s.who.(*participant.Recorder); ok {
			rec.Wake()
		}
	}
}
