package localroom

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/participant"
	"github.com/meridian-sfu/meridian/node/signal"
)

// Enter adds a participant of a kind that another package implements. The errors are those of signal.Joiner.
func (g *Registry) Enter(ctx context.Context, req signal.JoinRequest, who participant.Participant) (participant.Seat, error) {
	s, err := g.reserve(ctx, req, who)
	if err != nil {
		return nil, err
	}
	s.takePlace()
	s.room.call(func() { s.enter(nil) }) // the queue is open for as long as the room is acquired
	return sharedSeat{s}, nil
}

// Draining tells the participants that this node drains until the deadline.
func (g *Registry) Draining(deadline time.Time) {
	for _, r := range g.All() {
		r.post(func() {
			for _, s := range r.seats {
				s.who.Draining(deadline)
			}
		})
	}
}

// sharedSeat is a seat for other goroutines than the room's.
type sharedSeat struct{ seat *seat }

func (h sharedSeat) post(f func(*seat)) {
	h.seat.room.postWait(func() {
		if !h.seat.ended {
			f(h.seat)
		}
	})
}

func (h sharedSeat) Publish(source mesh.Source, feedback rtpstream.Feedback) (out *rtpstream.Source, err error) {
	s := h.seat
	source.ID, source.ForwardedFrom = mesh.SourceID(mesh.NewID(signal.SourceIDPrefix(source.Kind, source.Type))), ""
	if len(source.Encodings) == 0 {
		source.Encodings = []mesh.Encoding{{Width: source.Width, Height: source.Height}}
	}
	info := rtpstream.SourceInfo{
		ID: string(source.ID), Audio: source.Kind == mesh.Audio, MIMEType: source.MIMEType, ClockRate: source.ClockRate, RED: source.RED, Encodings: len(source.Encodings),
	}
	for _, x := range source.Extensions {
		if x.URI == rtpstream.DependencyDescriptorURI {
			info.DependencyDescriptor = x.ID
		}
	}
	err = errors.New("localroom: the participant has left")
	s.room.call(func() {
		switch {
		case s.ended:
		case !s.record.Permission.MayPublish(source.Type):
			err = errors.New("localroom: the participant may not publish sources of this type")
		case len(s.record.Sources) >= s.room.rooms.cfg.Tracks:
			err = fmt.Errorf("localroom: a participant may publish %d sources at once (limits.tracks)", s.room.rooms.cfg.Tracks)
		default:
			out, err = rtpstream.NewSource(info, feedback), nil
			s.addSource(source, out)
		}
	})
	return out, err
}

func (h sharedSeat) Now() time.Duration { return h.seat.room.rooms.deps.Media.Now() }

func (h sharedSeat) Mute(id mesh.SourceID, muted bool) {
	h.post(func(s *seat) { s.setMuted(id, muted) })
}

func (h sharedSeat) Unpublish(id mesh.SourceID) { h.post(func(s *seat) { s.removeSource(id) }) }

func (h sharedSeat) Subscribe(sources []mesh.SourceID, want bool) {
	sources = slices.Clone(sources)
	h.post(func(s *seat) { s.room.apply(s.room.state.Subscribe(s.record.ID, sources, want)) })
}

func (h sharedSeat) Leave() { h.post(func(s *seat) { s.leave(signal.LeaveClientInitiated) }) }
