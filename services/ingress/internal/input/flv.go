package input

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// The types of FLV's tags, which are those of RTMP's messages.
const (
	tagAudio = 8
	tagVideo = 9
	tagData  = 18

	// maxAMFBytes bounds the recursion of the AMF parser.
	maxAMFBytes = 64 << 10
)

// flv reads the tags of FLV 10.1 annex E and of Enhanced RTMP v2. Of several tracks of a kind it takes track 0.
type flv struct {
	s     *stream
	video video
	clock unwrapper
}

func newFLV(s *stream) *flv { return &flv{s: s, video: video{s: s, mayBeSplit: true}} }

// readFLV reads a file.
func readFLV(s *stream, r io.Reader) error {
	const fileHeader, tagHeader, tagTrailer = 9, 11, 4
	header, err := readBytes(r, fileHeader+tagTrailer)
	if err != nil {
		return err
	}
	s.expect(header[4]&1 != 0, header[4]&4 != 0)
	for d := newFLV(s); ; {
		if header, err = readBytes(r, tagHeader); errors.Is(err, io.EOF) {
			return d.video.flush()
		} else if err != nil {
			return err
		}
		fields := cursor{rest: header[1:]}
		size, low, high := fields.int64(3), fields.int64(3), fields.int64(1)
		body, err := readBytes(r, size+tagTrailer)
		if err != nil {
			return err
		}
		if err := d.tag(header[0], high<<24|low, body[:size]); err != nil {
			return err
		}
	}
}

func (d *flv) tag(kind byte, milliseconds int64, body []byte) error {
	at := func() time.Duration { return ticks(d.clock.unwrap(milliseconds, 32), 1000) }
	switch {
	case len(body) < 2:
	case kind == tagVideo:
		return d.videoTag(at(), &cursor{rest: body})
	case kind == tagAudio:
		return d.audioTag(at(), &cursor{rest: body})
	case kind == tagData:
		d.metadata(body)
	}
	return nil
}

func parseAMF(body []byte) (values amf0.Data) {
	if len(body) <= maxAMFBytes {
		values, _ = amf0.Unmarshal(body)
	}
	return values
}

// metadata reads which tracks exist from onMetaData. Many encoders leave fields out, so any field of a track counts, and metadata
// that names no codec says nothing.
func (d *flv) metadata(body []byte) {
	var hasVideo, hasAudio, hasCodec bool
	for _, value := range parseAMF(body) {
		fields, _ := value.(amf0.Object)
		if array, ok := value.(amf0.ECMAArray); ok {
			fields = amf0.Object(array)
		}
		for _, field := range fields {
			hasCodec = hasCodec || strings.HasSuffix(field.Key, "codecid")
			if field.Value == 0.0 { // gortmplib and ffmpeg write 0 for what they lack.
				continue
			}
			switch field.Key {
			case "videocodecid", "videodatarate", "width":
				hasVideo = true
			case "audiocodecid", "audiodatarate", "audiosamplerate":
				hasAudio = true
			}
		}
	}
	if hasCodec {
		d.s.expect(hasVideo, hasAudio)
	}
}

// The packet types that audio and video have in common.
const (
	packetConfig = 0
	packetFrames = 1
	packetModEx  = 7
	packetNone   = -1
)

// enhanced reads the rest of an enhanced header, and leaves r at the data of track 0.
func enhanced(r *cursor, packet, multitrack int) (_ int, fourCC string) {
	for packet == packetModEx && !r.short {
		size := r.int(1) + 1
		if size == 256 {
			size = r.int(2) + 1
		}
		r.bytes(size)
		packet = r.int(1) & 0xf
	}
	if packet != multitrack {
		return packet, string(r.bytes(4))
	}
	const oneTrack, manyCodecs = 0, 2
	layout := r.int(1)
	for first := true; len(r.rest) > 0; first = false {
		if first || layout>>4 == manyCodecs {
			fourCC = string(r.bytes(4))
		}
		track, size := r.int(1), len(r.rest)
		if layout>>4 != oneTrack {
			size = r.int(3)
		}
		if data := r.bytes(min(size, len(r.rest))); track == 0 {
			r.rest = data
			return layout & 0xf, fourCC
		}
	}
	return packetNone, ""
}

func (d *flv) videoTag(dts time.Duration, r *cursor) error {
	const commandFrame, packetFramesX, packetMultitrack = 5, 3, 6
	head := r.int(1)
	var packet int
	var codec frame.Codec
	var offset int64
	switch id := head & 0xf; {
	case head>>4&7 == commandFrame:
		return nil
	case head&0x80 != 0:
		var fourCC string
		if packet, fourCC = enhanced(r, id, packetMultitrack); packet == packetNone || r.short {
			return nil
		}
		if codec = videoCodecs[fourCC]; codec == "" {
			return unsupportedVideo(fourCCName(fourCC))
		}
		if packet == packetFrames && (codec == frame.H264 || codec == frame.H265) {
			offset = r.int64(3)
		}
	case id == 7:
		codec, packet, offset = frame.H264, r.int(1), r.int64(3)
	case id == 12: // not in the specification, but common in China
		codec, packet, offset = frame.H265, r.int(1), r.int64(3)
	default:
		names := map[int]string{2: "Sorenson H.263 (FLV1)", 3: "Screen Video", 4: "VP6", 5: "VP6", 6: "Screen Video 2", 8: "H.263", 9: "MPEG-4 Part 2"}
		return unsupportedVideo(cmp.Or(names[id], fmt.Sprintf("FLV codec %d", id)))
	}
	switch packet {
	case packetConfig:
		return d.video.configure(codec, r.rest)
	case packetFrames, packetFramesX:
		if d.video.codec != codec { // It came without a configuration, so its parameter sets are in band.
			if err := d.video.configure(codec, nil); err != nil {
				return err
			}
		}
		if codec == frame.H264 || codec == frame.H265 {
			d.video.lengthSize = cmp.Or(d.video.lengthSize, 4)
		}
		return d.video.sample(dts+ticks(offset<<40>>40, 1000), dts, r.rest)
	}
	return nil
}

func (d *flv) audioTag(at time.Duration, r *cursor) error {
	const packetMultitrack = 5
	head := r.int(1)
	packet, fourCC := packetFrames, ""
	switch id := head >> 4; id {
	case 9:
		if packet, fourCC = enhanced(r, head&0xf, packetMultitrack); packet == packetNone || r.short {
			return nil
		}
	case 10:
		packet, fourCC = r.int(1), "mp4a"
	case 2, 14:
		fourCC = ".mp3"
	case 7, 8:
		if err := d.s.declare(frame.Format{Audio: [...]frame.Codec{frame.PCMA, frame.PCMU}[id-7], SampleRate: 8000, Channels: head&1 + 1}); err != nil {
			return err
		}
		return d.s.emitAudio(at, r.rest)
	default:
		names := map[int]string{0: "PCM", 1: "ADPCM", 3: "PCM", 4: "Nellymoser", 5: "Nellymoser", 6: "Nellymoser", 11: "Speex"}
		return unsupportedAudio(cmp.Or(names[id], fmt.Sprintf("FLV codec %d", id)))
	}
	switch {
	case fourCC != "mp4a" && fourCC != "Opus" && fourCC != ".mp3":
		return unsupportedAudio(fourCCName(fourCC))
	case packet == packetConfig && fourCC == "mp4a" && len(r.rest) > 0:
		return d.s.declareAAC(r.rest)
	case packet == packetConfig && fourCC == "Opus":
		return d.s.declareOpusHead(r.rest)
	case packet != packetFrames:
		return nil
	case fourCC == ".mp3":
		_, _, err := d.s.framedAudio(at, r.rest)
		return err
	}
	return d.s.emitAudio(at, r.rest)
}

// videoCodecs has the FourCCs of Enhanced RTMP and of MP4.
var videoCodecs = map[string]frame.Codec{
	"avc1": frame.H264, "avc3": frame.H264, "hvc1": frame.H265, "hev1": frame.H265, "vp08": frame.VP8, "vp09": frame.VP9, "av01": frame.AV1,
}

func fourCCName(fourCC string) string {
	names := map[string]string{
		"ac-3": "AC-3", "ec-3": "E-AC-3", "fLaC": "FLAC", "mp4v": "MPEG-4 Part 2", "vvc1": "H.266", "encv": "encrypted (DRM)", "enca": "encrypted (DRM)",
	}
	return cmp.Or(names[fourCC], fmt.Sprintf("%+q", fourCC))
}
