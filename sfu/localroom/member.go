package localroom

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

var (
	errLeft     = errors.New("localroom: the participant has left")
	errDataRate = errors.New("localroom: the participant sends data messages faster than its limit")
)

// member is a seat for other goroutines than the room's.
type member struct {
	seat              *seat
	bytesIn, bytesOut atomic.Uint64
}

var _ participant.Member = (*member)(nil)

// call runs f in the room's goroutine, or returns errLeft.
func (m *member) call(f func(*seat) error) error {
	err := errLeft
	m.seat.room.call(func() {
		if !m.seat.ended {
			err = f(m.seat)
		}
	})
	return err
}

func (m *member) post(f func(*seat)) {
	m.seat.room.postWait(func() {
		if !m.seat.ended {
			f(m.seat)
		}
	})
}

func (m *member) Publish(source mesh.Source, feedback rtpstream.Feedback) (out *rtpstream.Source, err error) {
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
	err = m.call(func(s *seat) error {
		switch {
		case !s.record.Permission.MayPublish(source.Type):
			return errors.New("localroom: the participant may not publish sources of this type")
		case len(s.record.Sources) >= s.room.rooms.cfg.Tracks:
			return fmt.Errorf("localroom: a participant may publish %d sources at once (limits.tracks)", s.room.rooms.cfg.Tracks)
		}
		out = rtpstream.NewSource(info, feedback)
		s.addSource(source, out)
		return nil
	})
	return out, err
}

func (m *member) Now() time.Duration { return m.seat.room.rooms.deps.Media.Now() }

func (m *member) Mute(id mesh.SourceID, muted bool) {
	m.post(func(s *seat) { s.setMuted(id, muted) })
}

func (m *member) Unpublish(id mesh.SourceID) { m.post(func(s *seat) { s.removeSource(id) }) }

func (m *member) Subscribe(sources []mesh.SourceID, want bool) {
	sources = slices.Clone(sources)
	m.post(func(s *seat) { s.room.apply(s.room.state.Subscribe(s.record.ID, sources, want)) })
}

func (m *member) SendData(reliable bool, packet []byte) error {
	if !m.seat.paceData(len(packet), reliable) {
		return errDataRate
	}
	var to recipients
	err := m.call(func(s *seat) (err error) {
		to, err = s.sendData(reliable, packet)
		return err
	})
	to.await(nil)
	return err
}

func (m *member) SetAttributes(attributes map[string]string) error {
	return m.call(func(s *seat) error { return s.updateOwnProfile(directory.Change{Attributes: attributes}) })
}

func (m *member) Meter(in, out uint64) {
	m.bytesIn.Add(in)
	m.bytesOut.Add(out)
}

// Ceiling implements participant.Limited.
func (m *member) Ceiling() (kbit uint32) {
	_ = m.call(func(s *seat) error { kbit = s.ceilings().Publisher; return nil })
	return kbit
}

// Traffic implements trafficCounter.
func (m *member) Traffic() sfu.Traffic {
	return sfu.Traffic{BytesIn: m.bytesIn.Load(), BytesOut: m.bytesOut.Load()}
}

func (m *member) Leave() { m.seat.room.call(func() { m.seat.leave(signal.LeaveClientInitiated) }) }
