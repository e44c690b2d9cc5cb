package broadcast

import (
	"io"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
)

// MPEGTS returns a function that writes H.264 and AAC as a transport stream, whose clock of 90 kHz holds their times closely. Of s it
// reads Video, Audio and SampleRate.
func MPEGTS(w io.Writer, s Stream) (write func(Packet) error, err error) {
	ts := &mpegts.Writer{W: w}
	video, audio := &mpegts.Track{Codec: &codecs.H264{}}, &mpegts.Track{Codec: &codecs.MPEG4Audio{Config: aacConfig(s.SampleRate)}}
	if s.Video {
		ts.Tracks = append(ts.Tracks, video)
	}
	if s.Audio {
		ts.Tracks = append(ts.Tracks, audio)
	}
	return func(p Packet) error {
		pts := ((p.At+time.Second).Microseconds()*9 + 50) / 100 // a second later, so that none is negative
		if !p.Video {
			return ts.WriteMPEG4Audio(audio, pts, [][]byte{p.Data})
		}
		var units h264.AnnexB
		if err := units.Unmarshal(p.Data); err != nil {
			return err
		}
		return ts.WriteH264(video, pts, pts, units)
	}, ts.Initialize()
}
