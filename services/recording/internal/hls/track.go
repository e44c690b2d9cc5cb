package hls

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mp4/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/seekablebuffer"
)

// Track collects the packets of one encoder for a segment. They are of equal duration, and follow each other without a gap.
type Track struct {
	scale, step int64 // ticks of a second and of a packet
	video       *codecs.H264
	audio       *codecs.MPEG4Audio
	next        int64 // the tick at which the latest packet ends
	samples     []*fmp4.Sample
}

// NewVideoTrack returns a track of H.264 without B-frames.
func NewVideoTrack(framerate int) *Track {
	return &Track{scale: int64(framerate) * 1000, step: 1000, video: &codecs.H264{}}
}

// NewAudioTrack returns a track of AAC-LC in stereo.
func NewAudioTrack(sampleRate int) *Track {
	config := mpeg4audio.AudioSpecificConfig{Type: mpeg4audio.ObjectTypeAACLC, SampleRate: sampleRate, ChannelConfig: 2}
	return &Track{scale: int64(sampleRate), step: mpeg4audio.SamplesPerAccessUnit, audio: &codecs.MPEG4Audio{Config: config}}
}

func (t *Track) ticks(at time.Duration) int64 { return at.Microseconds() * t.scale / 1e6 }

// Reaches reports whether the track has all packets that begin before a whole second.
func (t *Track) Reaches(end time.Duration) bool { return t.next >= t.ticks(end) }

// Add appends a packet: a raw data block of AAC, or an access unit with start codes, of which the first has SPS and PPS.
func (t *Track) Add(at time.Duration, data []byte) (err error) {
	sample := &fmp4.Sample{Duration: uint32(t.step), Payload: data}
	if t.video != nil {
		if sample.Payload, sample.IsNonSyncSample, err = t.frame(data); err != nil {
			return err
		}
	}
	t.samples, t.next = append(t.samples, sample), ((t.ticks(at)+t.step/2)/t.step+1)*t.step
	return nil
}

// frame moves the parameter sets of an access unit to the track's description, as the sample entry avc1 requires.
func (t *Track) frame(data []byte) (payload []byte, dependent bool, err error) {
	var units h264.AnnexB
	if err := units.Unmarshal(data); err != nil {
		return nil, false, fmt.Errorf("the encoder's frame: %w", err)
	}
	var kept h264.AVCC
	for _, unit := range units {
		switch h264.NALUType(unit[0] & 0x1f) {
		case h264.NALUTypeSPS:
			t.video.SPS = unit
		case h264.NALUTypePPS:
			t.video.PPS = unit
		case h264.NALUTypeAccessUnitDelimiter:
		default:
			kept = append(kept, unit)
		}
	}
	dependent = !h264.IsRandomAccess(units)
	if len(t.samples) == 0 && (dependent || len(t.video.SPS) < 4) {
		return nil, false, errors.New("the encoder has put out no keyframe at the start of a segment")
	}
	payload, err = kept.Marshal()
	return payload, dependent, err
}

// Duration returns that of the packets since the last Clear.
func (t *Track) Duration() time.Duration {
	return time.Duration(int64(len(t.samples))*t.step) * time.Second / time.Duration(t.scale)
}

// Clear begins the next segment.
func (t *Track) Clear() { t.samples = nil }

// initSection returns the description of some tracks, and their codecs as a playlist names them.
func initSection(tracks []*Track) (data []byte, names string, err error) {
	var section fmp4.Init
	var all []string
	for i, t := range tracks {
		track := &fmp4.InitTrack{ID: i + 1, TimeScale: uint32(t.scale)}
		if t.video != nil {
			track.Codec, all = t.video, append(all, fmt.Sprintf("avc1.%x", t.video.SPS[1:4]))
		} else {
			track.Codec, all = t.audio, append(all, "mp4a.40.2")
		}
		section.Tracks = append(section.Tracks, track)
	}
	var b seekablebuffer.Buffer
	err = section.Marshal(&b)
	return b.Bytes(), strings.Join(all, ","), err
}

// fragment returns the segment with an index.
func fragment(index int, tracks []*Track) ([]byte, error) {
	part := fmp4.Part{SequenceNumber: uint32(index + 1)}
	for i, t := range tracks {
		if n := int64(len(t.samples)); n > 0 {
			part.Tracks = append(part.Tracks, &fmp4.PartTrack{ID: i + 1, BaseTime: uint64(t.next - n*t.step), Samples: t.samples})
		}
	}
	var b seekablebuffer.Buffer
	err := part.Marshal(&b)
	return b.Bytes(), err
}
