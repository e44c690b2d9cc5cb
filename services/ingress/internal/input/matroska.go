package input

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"strings"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// The elements of RFC 9559 §5.1 that matter.
const (
	mkvSegment, mkvInfo, mkvTimestampScale      = 0x18538067, 0x1549a966, 0x2ad7b1
	mkvTracks, mkvTrackEntry, mkvTrackNumber    = 0x1654ae6b, 0xae, 0xd7
	mkvCodecID, mkvCodecPrivate, mkvCodecDelay  = 0x86, 0x63a2, 0x56aa
	mkvAudio, mkvChannels, mkvSamplingFrequency = 0xe1, 0x9f, 0xb5
	mkvContentEncodings                         = 0x6d80
	mkvCluster, mkvTimestamp                    = 0x1f43b675, 0xe7
	mkvBlockGroup, mkvBlock, mkvSimpleBlock     = 0xa0, 0xa1, 0xa3

	maxMatroskaTracks = 128
	maxMatroskaField  = 64 << 10 // bytes
)

// otherAudioError refuses audio that ffmpeg may be able to convert.
type otherAudioError struct{ error }

func (e otherAudioError) Unwrap() error { return e.error }

// matroska reads Matroska and WebM as a flat sequence of elements, which needs no sizes of parents and so takes live streams too.
type matroska struct {
	s              *stream
	video          video
	scale          time.Duration
	entries        []*matroskaTrack
	pictures       *matroskaTrack
	packets        *matroskaTrack // of audio
	chosen         bool
	cluster        int64         // its timestamp
	packetDuration time.Duration // of AAC
}

type matroskaTrack struct {
	number, rate, channels int64
	codec                  string
	private                []byte
	delay                  time.Duration
}

func readMatroska(s *stream, r *bufio.Reader) error {
	d := &matroska{s: s, video: video{s: s}, scale: time.Millisecond}
	for t := new(matroskaTrack); ; {
		id, width, err := readVint(r)
		if errors.Is(err, io.EOF) {
			return nil
		}
		size, _, sizeErr := readVint(r)
		if err = cmp.Or(err, sizeErr); err != nil {
			return err
		}
		switch id |= 1 << (7 * width); id {
		case mkvSegment, mkvInfo, mkvTracks, mkvAudio, mkvBlockGroup:
		case mkvTrackEntry:
			if t = (&matroskaTrack{rate: 8000, channels: 1}); len(d.entries) < maxMatroskaTracks {
				d.entries = append(d.entries, t)
			}
		case mkvCluster:
			err = d.chooseTracks()
		case mkvTimestampScale, mkvTrackNumber, mkvCodecID, mkvCodecPrivate, mkvCodecDelay, mkvChannels, mkvSamplingFrequency, mkvTimestamp, mkvBlock, mkvSimpleBlock:
			var content []byte
			if size > maxMatroskaField && id != mkvBlock && id != mkvSimpleBlock {
				err = malformed("a field of the Matroska file is too large")
			} else if content, err = readBytes(r, size); err == nil {
				err = d.element(t, id, content)
			}
		case mkvContentEncodings:
			t.codec = t.codec[:min(2, len(t.codec))] + "compressed or encrypted"
			fallthrough
		default:
			_, err = io.CopyN(io.Discard, r, size)
		}
		if err != nil {
			return err
		}
	}
}

// readVint reads an integer of RFC 8794 §4.
func readVint(r io.ByteReader) (value int64, width int, err error) {
	first, err := r.ReadByte()
	if err != nil {
		return 0, 0, err
	}
	if width = bits.LeadingZeros8(first) + 1; width > 8 {
		return 0, 0, malformed("it is not Matroska")
	}
	value = int64(first & (0xff >> width))
	for range width - 1 {
		b, err := r.ReadByte()
		if err != nil {
			return 0, 0, err
		}
		value = value<<8 | int64(b)
	}
	return value, width, nil
}

func (d *matroska) element(t *matroskaTrack, id int64, content []byte) error {
	number := (&cursor{rest: content}).int64(min(len(content), 8))
	switch id {
	case mkvTimestampScale:
		d.scale = time.Duration(number)
	case mkvTrackNumber:
		t.number = number
	case mkvCodecID:
		t.codec = strings.TrimRight(string(content), "\x00")
	case mkvCodecPrivate:
		t.private = content
	case mkvCodecDelay:
		t.delay = time.Duration(number)
	case mkvChannels:
		t.channels = number
	case mkvSamplingFrequency:
		if t.rate = int64(math.Float64frombits(uint64(number))); len(content) == 4 {
			t.rate = int64(math.Float32frombits(binary.BigEndian.Uint32(content)))
		}
	case mkvTimestamp:
		d.cluster = number
	default:
		return d.block(&cursor{rest: content})
	}
	return nil
}

var matroskaVideo = map[string]frame.Codec{
	"V_MPEG4/ISO/AVC": frame.H264, "V_MPEGH/ISO/HEVC": frame.H265, "V_VP8": frame.VP8, "V_VP9": frame.VP9, "V_AV1": frame.AV1,
}

func (d *matroska) chooseTracks() error {
	if d.chosen {
		return nil
	}
	d.chosen = true
	var videoErr, audioErr error
	for _, t := range d.entries {
		name := fmt.Sprintf("%+.40q", t.codec[min(2, len(t.codec)):])
		switch {
		case d.pictures == nil && matroskaVideo[t.codec] != "":
			d.pictures, videoErr = t, d.video.configure(matroskaVideo[t.codec], t.private)
		case d.pictures == nil && strings.HasPrefix(t.codec, "V_"):
			videoErr = unsupportedVideo(name)
		case d.packets != nil:
		case t.codec == "A_OPUS" && t.channels <= 2:
			d.packets, audioErr = t, d.s.declareOpus(int(t.channels))
		case t.codec == "A_AAC":
			d.packets, audioErr = t, d.s.declareAAC(t.private)
			d.packetDuration = ticks(mpeg4audio.SamplesPerAccessUnit, int64(max(1, d.s.Format().SampleRate)))
		case t.codec == "A_MPEG/L3":
			d.packets, audioErr = t, d.s.declare(frame.Format{Audio: frame.MP3, SampleRate: int(t.rate), Channels: int(t.channels)})
		case strings.HasPrefix(t.codec, "A_"):
			audioErr = otherAudioError{unsupportedAudio(name)}
		}
	}
	d.s.expect(d.pictures != nil, d.packets != nil)
	return cmp.Or(videoErr, audioErr)
}

// block reads RFC 9559 §10.
func (d *matroska) block(r *cursor) error {
	number, _, _ := readVint(r)
	at, flags := time.Duration(d.cluster+int64(int16(r.int(2))))*d.scale, r.int(1)
	if d.pictures != nil && number == d.pictures.number {
		return d.video.sample(at, at, r.rest)
	}
	if d.packets == nil || number != d.packets.number {
		return nil
	}
	at -= d.packets.delay
	for _, packet := range unlace(r, flags>>1&3) {
		if err := d.s.emitAudio(at, packet); err != nil {
			return err
		}
		if h, ok := parseAudioHeader(packet); ok && d.packets.codec == "A_MPEG/L3" {
			at += ticks(int64(h.samples), int64(h.rate))
		} else if d.packets.codec == "A_OPUS" {
			at += ticks(opus.PacketDuration2(packet), 48000)
		}
		at += d.packetDuration
	}
	return nil
}

// unlace splits the packets of a block (RFC 9559 §10.3).
func unlace(r *cursor, lacing int) (packets [][]byte) {
	const none, xiph, fixed = 0, 1, 2
	if lacing == none {
		return [][]byte{r.rest}
	}
	sizes := make([]int, r.int(1))
	for i := range sizes {
		switch lacing {
		case xiph:
			for n := 255; n == 255; sizes[i] += n {
				n = r.int(1)
			}
		case fixed:
			sizes[i] = len(r.rest) / (len(sizes) + 1)
		default:
			n, width, _ := readVint(r)
			if sizes[i] = int(n); i > 0 && width > 0 {
				sizes[i] += sizes[i-1] - (1<<(7*width-1) - 1)
			}
		}
	}
	for _, size := range sizes {
		packets = append(packets, r.bytes(size))
	}
	return append(packets, r.rest)
}
