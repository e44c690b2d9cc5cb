package participant

import (
	"errors"
	"io"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ErrNoEncoding is returned for a packet of an encoding that its track was not published with.
var ErrNoEncoding = errors.New("participant: the track has no such encoding")

// Track is a published source that takes plain RTP packets.
type Track struct {
	Media *rtpstream.Source

	member  Member
	levelID uint8 // header extension of the audio level; 0 if none
	pool    rtpstream.Pool
}

// PublishTrack publishes a source, with the errors of Seat.Publish. To be ranked among the speakers, a microphone lists
// rtpstream.AudioLevelURI in its Extensions.
func PublishTrack(m Member, source mesh.Source, feedback rtpstream.Feedback) (*Track, error) {
	media, err := m.Publish(source, feedback)
	if err != nil {
		return nil, err
	}
	t := &Track{Media: media, member: m}
	for _, x := range source.Extensions {
		if x.URI == rtpstream.AudioLevelURI && source.Kind == mesh.Audio {
			t.levelID = x.ID
		}
	}
	return t, nil
}

// WriteRTP copies a packet, detects its keyframe and layers or its audio level, meters it and forwards it. For each encoding, one goroutine
// at a time may call it. The error is ErrNoEncoding, one of rtpstream.Packet.Parse, or io.ErrClosedPipe after the source has ended.
func (t *Track) WriteRTP(encoding uint8, raw []byte) error {
	select {
	case <-t.Media.Done():
		return io.ErrClosedPipe
	default:
	}
	stream := t.Media.Stream(encoding)
	if stream == nil {
		return ErrNoEncoding
	}
	p := t.pool.GetFor(len(raw))
	defer p.Release()
	copy(p.Buffer(), raw)
	if err := p.Parse(len(raw)); err != nil {
		return err
	}
	p.Arrival = t.member.Now()
	stream.Describe(p)
	if t.levelID != 0 {
		p.SetAudioLevel(p.Extension(t.levelID))
	}
	t.member.Meter(uint64(len(raw)), 0)
	stream.Write(p)
	return nil
}
