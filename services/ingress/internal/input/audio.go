package input

import (
	"fmt"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func (s *stream) emitAudio(at time.Duration, packet []byte) error {
	return s.emit(frame.Frame{Audio: true, PTS: at, DTS: at, Units: [][]byte{packet}})
}

func (s *stream) declareAAC(config []byte) error {
	var c mpeg4audio.AudioSpecificConfig
	if err := c.Unmarshal(config); err != nil {
		return unsupportedAudio(fmt.Sprintf("a kind of MPEG-4 audio that cannot be read (%v)", err))
	}
	channels := int(c.ChannelConfig)
	switch channels {
	case 0: // The stream itself describes them.
		channels = 2
	case 7:
		channels = 8
	}
	return s.declare(frame.Format{Audio: frame.AAC, SampleRate: c.SampleRate, Channels: channels, AudioConfig: config})
}

func (s *stream) declareOpus(channels int) error {
	if channels < 1 || channels > 2 {
		return unsupportedAudio(fmt.Sprintf("Opus with %d channels instead of one or two", channels))
	}
	return s.declare(frame.Format{Audio: frame.Opus, SampleRate: 48000, Channels: channels})
}

// declareOpusHead reads the identification header (RFC 7845 §5.1).
func (s *stream) declareOpusHead(head []byte) error {
	if len(head) < 10 {
		return s.declareOpus(2)
	}
	return s.declareOpus(int(head[9]))
}

// audioHeader is what the header of a frame of MP3 or ADTS says.
type audioHeader struct {
	codec                   frame.Codec
	rate, channels, samples int
	size, skip              int // of the frame; of the header, if it is no part of the packet
	config                  [2]byte
}

const audioHeaderBytes = 7

// parseAudioHeader reads the header of ADTS (ISO/IEC 14496-3 §1.A.2), or of MPEG audio layer II or III (ISO/IEC 11172-3 §2.4.1.3).
func parseAudioHeader(b []byte) (h audioHeader, ok bool) {
	if len(b) < audioHeaderBytes || b[0] != 0xff || b[1]&0xe0 != 0xe0 {
		return h, false
	}
	if b[1]&0xf6 == 0xf0 {
		rates := [16]int{96000, 88200, 64000, 48000, 44100, 32000, 24000, 22050, 16000, 12000, 11025, 8000, 7350}
		index, channels := b[2]>>2&0xf, b[2]&1<<2|b[3]>>6
		h = audioHeader{
			codec: frame.AAC, rate: rates[index], samples: 1024, size: int(b[3]&3)<<11 | int(b[4])<<3 | int(b[5]>>5), skip: 9 - 2*int(b[1]&1),
			config: [2]byte{(b[2]>>6+1)<<3 | index>>1, index<<7 | channels<<3},
		}
		return h, h.rate > 0 && h.size > h.skip
	}
	version, layer, index := b[1]>>3&3, 4-b[1]>>1&3, b[2]>>4
	h = audioHeader{codec: frame.MP3, rate: [4]int{44100, 48000, 32000}[b[2]>>2&3] >> [4]int{2, 0, 1, 0}[version], channels: 2, samples: 1152}
	kbits := [16]int{0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160}[index]
	switch {
	case version == 1 || layer != 2 && layer != 3 || h.rate == 0 || kbits == 0:
		return h, false
	case version == 3 && layer == 2:
		kbits = [16]int{0, 32, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 384}[index]
	case version == 3:
		kbits = [16]int{0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320}[index]
	case layer == 3:
		h.samples = 576
	}
	if b[3]>>6 == 3 {
		h.channels = 1
	}
	if h.size = h.samples/8*kbits*1000/h.rate + int(b[2]>>1&1); layer == 2 {
		h.codec = ""
	}
	return h, true
}

// framedAudio emits the frames of MP3 or ADTS in data, of which the first is at a time. It returns the time after the last, and the
// start of a frame that is cut short.
func (s *stream) framedAudio(at time.Duration, data []byte) (end time.Duration, rest []byte, err error) {
	for len(data) >= audioHeaderBytes && err == nil {
		h, ok := parseAudioHeader(data)
		switch {
		case !ok:
			data = data[1:]
			continue
		case h.size > len(data):
			return at, data, nil
		case h.codec == frame.AAC:
			err = s.declareAAC(h.config[:])
		case h.codec == frame.MP3:
			err = s.declare(frame.Format{Audio: frame.MP3, SampleRate: h.rate, Channels: h.channels})
		default:
			err = unsupportedAudio("MP2")
		}
		if err == nil {
			err = s.emitAudio(at, data[h.skip:h.size:h.size])
		}
		at, data = at+ticks(int64(h.samples), int64(h.rate)), data[h.size:]
	}
	return at, data, err
}
