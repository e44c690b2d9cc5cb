package input

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/meridian-sfu/meridian/internal/media/matroska"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// otherAudioError refuses audio that ffmpeg may be able to convert.
type otherAudioError struct{ error }

func (e otherAudioError) Unwrap() error { return e.error }

// matroskaDemuxer passes on the first usable video track and audio track of Matroska or WebM.
type matroskaDemuxer struct {
	s                      *stream
	video                  video
	videoTrack, audioTrack *matroska.Track
	packetDuration         time.Duration // of AAC
}

func readMatroska(s *stream, r io.Reader) error {
	d := &matroskaDemuxer{s: s, video: video{s: s}}
	file, err := matroska.NewReader(r, maxFrameBytes)
	if err != nil {
		return matroskaEnd(err)
	}
	if err := d.chooseTracks(file.Tracks); err != nil {
		return err
	}
	for {
		b, err := file.Next()
		if err != nil {
			return matroskaEnd(err)
		}
		if err := d.block(b); err != nil {
			return err
		}
	}
}

// matroskaEnd turns the error of a matroska.Reader into that of a demuxer.
func matroskaEnd(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case errors.Is(err, matroska.ErrTruncated):
		return io.ErrUnexpectedEOF
	case errors.Is(err, matroska.ErrBlockSize):
		return errFrameTooLarge
	case errors.Is(err, matroska.ErrFormat):
		return malformed(err.Error())
	}
	return err
}

var matroskaVideo = map[string]frame.Codec{
	matroska.H264: frame.H264, matroska.H265: frame.H265,
	matroska.VP8: frame.VP8, matroska.VP9: frame.VP9, matroska.AV1: frame.AV1,
}

func (d *matroskaDemuxer) chooseTracks(tracks []matroska.Track) error {
	var videoErr, audioErr error
	for _, t := range tracks {
		prefix := min(2, len(t.CodecID))
		if t.Encoded {
			t.CodecID = t.CodecID[:prefix] + "compressed or encrypted"
		}
		name := fmt.Sprintf("%+.40q", t.CodecID[prefix:])
		switch {
		case d.videoTrack == nil && matroskaVideo[t.CodecID] != "":
			d.videoTrack, videoErr = &t, d.video.configure(matroskaVideo[t.CodecID], t.CodecPrivate)
		case d.videoTrack == nil && strings.HasPrefix(t.CodecID, "V_"):
			videoErr = unsupportedVideo(name)
		case d.audioTrack != nil:
		case t.CodecID == matroska.Opus && t.Channels <= 2:
			d.audioTrack, audioErr = &t, d.s.declareOpus(t.Channels)
		case t.CodecID == matroska.AAC:
			d.audioTrack, audioErr = &t, d.s.declareAAC(t.CodecPrivate)
			d.packetDuration = ticks(mpeg4audio.SamplesPerAccessUnit, int64(max(1, d.s.Format().SampleRate)))
		case t.CodecID == matroska.MP3:
			format := frame.Format{Audio: frame.MP3, SampleRate: t.SampleRate, Channels: t.Channels}
			d.audioTrack, audioErr = &t, d.s.declare(format)
		case strings.HasPrefix(t.CodecID, "A_"):
			audioErr = otherAudioError{unsupportedAudio(name)}
		}
	}
	d.s.expect(d.videoTrack != nil, d.audioTrack != nil)
	return cmp.Or(videoErr, audioErr)
}

func (d *matroskaDemuxer) block(b matroska.Block) error {
	if d.videoTrack != nil && b.Track == d.videoTrack.Number {
		if len(b.Frames) != 1 {
			return malformed("a block of the Matroska file holds several video frames")
		}
		return d.video.sample(b.At, b.At, b.Frames[0])
	}
	if d.audioTrack == nil || b.Track != d.audioTrack.Number {
		return nil
	}
	at := b.At - d.audioTrack.CodecDelay
	for _, packet := range b.Frames {
		if err := d.s.emitAudio(at, packet); err != nil {
			return err
		}
		if h, ok := parseAudioHeader(packet); ok && d.audioTrack.CodecID == matroska.MP3 {
			at += ticks(int64(h.samples), int64(h.rate))
		} else if d.audioTrack.CodecID == matroska.Opus {
			at += ticks(opus.PacketDuration2(packet), 48000)
		}
		at += d.packetDuration
	}
	return nil
}
