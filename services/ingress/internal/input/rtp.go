package input

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	// maxSkew is how far a camera's account of its tracks may differ from their arrival. Some report unrelated clocks.
	maxSkew = 3 * time.Second
	// syncStep is the least correction of the audio, so that the jitter of sender reports causes none.
	syncStep = 15 * time.Millisecond
)

// rtpTracks puts the tracks of a camera on one clock, which is the video's. The audio is placed by the sender reports of both tracks
// (RFC 3550 §6.4.1); before those, by RTP-Info (RFC 2326 §12.33); and without either, by its arrival.
type rtpTracks struct {
	video, audio *rtpTrack
	pictures     video
	shift        time.Duration // of the audio
	placed       bool
}

type rtpTrack struct {
	media   *description.Media
	format  format.Format
	consume func(at time.Duration, packet *rtp.Packet) error

	clock                  unwrapper
	arrival, start, report *rtpReference // of the latest packet; of RTP-Info; of the latest sender report
}

// rtpReference says that a time of a track is a moment of a clock that both tracks share.
type rtpReference struct{ timestamp, moment time.Duration }

// between returns what puts the audio on the video's clock, by a reference of each.
func between(video, audio *rtpReference) (shift time.Duration, ok bool) {
	if video == nil || audio == nil {
		return 0, false
	}
	return video.timestamp - audio.timestamp + audio.moment - video.moment, true
}

func (t *rtpTrack) extend(timestamp uint32) time.Duration {
	return ticks(t.clock.unwrap(int64(timestamp), 32), int64(t.format.ClockRate()))
}

// chooseRTP declares the first usable video and audio.
func chooseRTP(s *stream, medias []*description.Media) (*rtpTracks, error) {
	d := &rtpTracks{pictures: video{s: s, mayBeSplit: true}}
	var videoErr, audioErr error
	for _, m := range medias {
		for _, f := range m.Formats {
			switch t := (&rtpTrack{media: m, format: f}); {
			case m.IsBackChannel || f.ClockRate() <= 0:
			case m.Type == description.MediaTypeVideo && d.video == nil:
				if videoErr = t.declareVideo(&d.pictures); videoErr == nil {
					d.video = t
				}
			case m.Type == description.MediaTypeAudio && d.audio == nil:
				if audioErr = t.declareAudio(s); audioErr == nil {
					d.audio = t
				}
			}
		}
	}
	if s.expect(d.video != nil, d.audio != nil); len(d.all()) == 0 {
		return nil, cmp.Or(videoErr, audioErr, fmt.Errorf("%w: the camera offers neither video nor audio", frame.ErrSilent))
	}
	return d, cmp.Or(videoErr, audioErr)
}

func (d *rtpTracks) all() []*rtpTrack {
	return slices.DeleteFunc([]*rtpTrack{d.video, d.audio}, func(t *rtpTrack) bool { return t == nil })
}

func (d *rtpTracks) take(e rtspEvent) error {
	t := e.track
	if e.report != nil {
		ntp := e.report.NTPTime
		t.report = &rtpReference{t.extend(e.report.RTPTime), time.Duration(ntp>>32)*time.Second + ticks(int64(uint32(ntp)), 1<<32)}
		return nil
	}
	at := t.extend(e.packet.Timestamp)
	t.arrival = &rtpReference{at, time.Duration(e.at.UnixNano())}
	if t == d.video || d.video == nil {
		return t.consume(at, e.packet)
	}
	if !d.place() {
		return nil
	}
	return t.consume(at+d.shift, e.packet)
}

// place updates the shift of the audio. It fails before the first packet of video.
func (d *rtpTracks) place() bool {
	arrived, ok := between(d.video.arrival, d.audio.arrival)
	if !ok {
		return false
	}
	plausible := func(shift time.Duration, ok bool) bool { return ok && (shift-arrived).Abs() <= maxSkew }
	shift, ok := between(d.video.report, d.audio.report)
	switch {
	case plausible(shift, ok):
	case plausible(d.shift, d.placed):
		return true
	default:
		if shift, ok = between(d.video.start, d.audio.start); !plausible(shift, ok) {
			shift = arrived
		}
	}
	if !d.placed || (shift-d.shift).Abs() >= syncStep {
		d.shift, d.placed = shift, true
	}
	return true
}

type depacketizer[T any] interface {
	Decode(*rtp.Packet) (T, error)
}

// unitsOf makes a function of a depacketizer, which returns nothing for a packet that is damaged or a fragment.
func unitsOf[T []byte | [][]byte](d depacketizer[T], err error) (func(*rtp.Packet) [][]byte, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: %w", frame.ErrCodec, err)
	}
	return func(packet *rtp.Packet) [][]byte {
		out, err := d.Decode(packet)
		if err != nil {
			return nil
		}
		if one, ok := any(out).([]byte); ok {
			return [][]byte{one}
		}
		return any(out).([][]byte)
	}, nil
}

func (t *rtpTrack) declareVideo(v *video) (err error) {
	var codec frame.Codec
	var params [][]byte
	var decode func(*rtp.Packet) [][]byte
	switch f := t.format.(type) {
	case *format.H264:
		codec, params = frame.H264, [][]byte{f.SPS, f.PPS}
		decode, err = unitsOf[[][]byte](f.CreateDecoder())
	case *format.H265:
		codec, params = frame.H265, [][]byte{f.VPS, f.SPS, f.PPS}
		decode, err = unitsOf[[][]byte](f.CreateDecoder())
	case *format.AV1:
		codec = frame.AV1
		decode, err = unitsOf[[][]byte](f.CreateDecoder())
	case *format.VP8:
		codec = frame.VP8
		decode, err = unitsOf[[]byte](f.CreateDecoder())
	case *format.VP9:
		codec = frame.VP9
		decode, err = unitsOf[[]byte](f.CreateDecoder())
	default:
		err = unsupportedVideo(formatName(f))
	}
	if err != nil {
		return err
	}
	t.consume = func(at time.Duration, packet *rtp.Packet) error {
		last := packet.Marker
		// With a marker on every packet the depacketizer holds no NAL unit back, and each keeps its time if a camera sets none.
		packet.Marker = last || params != nil
		if err := v.add(at, at, decode(packet)); err != nil || !last {
			return err
		}
		return v.end()
	}
	err = v.configure(codec, nil)
	v.params = slices.DeleteFunc(slices.Clone(params), func(unit []byte) bool { return len(unit) == 0 })
	return err
}

func (t *rtpTrack) declareAudio(s *stream) (err error) {
	decode := func(packet *rtp.Packet) [][]byte { return [][]byte{packet.Payload} }
	var duration time.Duration // of each of several units in a packet
	emit := func(at time.Duration, unit []byte) (time.Duration, error) {
		return at + duration, s.emitAudio(at, unit)
	}
	switch f := t.format.(type) {
	case *format.Opus:
		err = s.declareOpus(f.ChannelCount)
	case *format.G711:
		codec := map[bool]frame.Codec{false: frame.PCMA, true: frame.PCMU}[f.MULaw]
		err = s.declare(frame.Format{Audio: codec, SampleRate: f.SampleRate, Channels: f.ChannelCount})
	case *format.MPEG4Audio:
		config, _ := f.Config.Marshal()
		if decode, err = unitsOf[[][]byte](f.CreateDecoder()); err == nil {
			duration, err = ticks(1024, int64(max(1, f.Config.SampleRate))), s.declareAAC(config)
		}
	case *format.MPEG1Audio:
		decode, err = unitsOf[[][]byte](f.CreateDecoder())
		emit = func(at time.Duration, unit []byte) (time.Duration, error) {
			end, _, err := s.framedAudio(at, unit)
			return end, err
		}
	default:
		err = unsupportedAudio(formatName(f))
	}
	t.consume = func(at time.Duration, packet *rtp.Packet) (err error) {
		for _, unit := range decode(packet) {
			if at, err = emit(at, unit); err != nil {
				break
			}
		}
		return err
	}
	return err
}

func formatName(f format.Format) string {
	if _, unknown := f.(*format.Generic); unknown {
		return fmt.Sprintf("%+.40q", f.RTPMap())
	}
	return f.Codec() //nolint:staticcheck // It is for a message, and formats with a static payload type have no other name.
}
