package input

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	tsPacketBytes = 188
	tsSync        = 0x47
	// maxUnsynced bytes outside of packets, before any program, end a stream that is not MPEG-TS.
	maxUnsynced = 16 << 10
	// provenEnds is the number of pictures whose end must have been foreseen, before that is relied on.
	provenEnds = 3
)

// ts reads the first program of a transport stream (ISO/IEC 13818-1 §2.4.3, §2.4.4), with its first usable video and audio.
//
// A picture's PES packet usually has no length, so a demuxer that waits for the next one is a frame late, as mediacommon's is. But only
// the last transport packet of a PES packet needs stuffing. An eager ts takes that for the end, as long as the sender bears it out.
type ts struct {
	s     *stream
	clock *unwrapper
	eager bool

	rest       []byte // less than a packet
	unsynced   int
	pat, pmt   tsTrack
	program    []byte // the section that the tracks are from
	pictures   tsTrack
	packets    tsTrack // of audio
	unnamed    int     // the PID of private data, which may be video
	video      video
	audioCodec frame.Codec
	audioRest  []byte // the start of a frame that the next PES packet ends
	audioEnd   time.Duration
	foreseen   int
}

// tsTrack collects the payloads of a PID.
type tsTrack struct {
	pid     int
	counter byte
	data    []byte // nil until a packet starts a unit
	ended   bool   // the latest payload looked like the last of its unit
}

func newTS(s *stream, clock *unwrapper) *ts {
	none := tsTrack{pid: -1}
	return &ts{s: s, clock: clock, pmt: none, pictures: none, packets: none, video: video{s: s}}
}

// Write takes any part of the stream.
func (d *ts) Write(p []byte) (int, error) {
	b := p
	if len(d.rest) > 0 {
		d.rest = append(d.rest, p...)
		b = d.rest
	}
	for len(b) >= tsPacketBytes {
		if b[0] != tsSync {
			b, d.unsynced = b[1:], d.unsynced+1
			continue
		}
		if err := d.packet(b[:tsPacketBytes]); err != nil {
			return 0, err
		}
		b = b[tsPacketBytes:]
	}
	d.rest = append(d.rest[:0], b...)
	if d.program == nil && d.unsynced > maxUnsynced {
		return 0, fmt.Errorf("%w: the stream is not MPEG-TS: send that format", frame.ErrCodec)
	}
	return len(p), nil
}

// flush ends the stream, or a segment of it.
func (d *ts) flush() error {
	d.rest = nil
	return errors.Join(d.picture(), d.audio())
}

func (d *ts) packet(b []byte) error {
	pid, start, counter, stuffed := int(b[1]&0x1f)<<8|int(b[2]), b[1]&0x40 != 0, b[3]&0xf, false
	r := cursor{rest: b[4:]}
	if b[3]&0x20 != 0 {
		const pcr, pcrBytes, others = 0x10, 6, 0x0f
		field := r.bytes(r.int(1))
		stuffed = len(field) == 0 || field[0] == 0 || field[0]&others == 0 && len(field) > 1+int(field[0]&pcr/pcr)*pcrBytes
	}
	var t *tsTrack
	switch {
	case b[1]&0x80 != 0 || b[3]&0x10 == 0 || r.short: // damaged, or without payload
		return nil
	case pid == 0:
		return d.table(&d.pat, start, r.rest, d.associate)
	case pid == d.pmt.pid:
		return d.table(&d.pmt, start, r.rest, d.chooseTracks)
	case pid == d.pictures.pid:
		t = &d.pictures
	case pid == d.packets.pid:
		t = &d.packets
	case start && pid == d.unnamed && d.pictures.pid < 0 && bytes.HasPrefix(r.rest, []byte{0, 0, 1, 0xe0}):
		return fmt.Errorf("%w: MPEG-TS does not name the video, as with VP8, VP9 and AV1: send H.264 or H.265", frame.ErrCodec)
	default:
		return nil
	}
	deliver, isVideo, payload := d.audio, t == &d.pictures, r.rest
	if isVideo {
		deliver = d.picture
	}
	if isVideo && start && len(payload) > 8 && payload[7]&0x80 == 0 { // A PES packet without a time continues the picture.
		start, payload = false, payload[min(9+int(payload[8]), len(payload)):]
	}
	switch {
	case start:
		if isVideo && t.ended {
			d.foreseen++
		}
		if err := deliver(); err != nil {
			return err
		}
		t.data = make([]byte, 0, 4096)
	case counter == t.counter: // a duplicate
		return nil
	case counter != (t.counter+1)&0xf:
		t.data, d.audioRest = nil, nil
	case isVideo && t.ended:
		d.eager = false
	}
	if t.counter, t.ended = counter, false; t.data == nil {
		return nil
	}
	if t.data = append(t.data, payload...); len(t.data) > maxFrameBytes {
		return errFrameTooLarge
	}
	if t.ended = stuffed && isVideo; len(t.data) >= 6 && t.data[4]|t.data[5] != 0 {
		t.ended = len(t.data) >= 6+int(t.data[4])<<8+int(t.data[5])
	}
	if t.ended && (!isVideo || d.eager && d.foreseen >= provenEnds) {
		return deliver()
	}
	return nil
}

// table collects a section, and passes what is between its header and its CRC to parse.
func (d *ts) table(t *tsTrack, start bool, payload []byte, parse func(id byte, body []byte) error) error {
	r := cursor{rest: payload}
	if start {
		r.bytes(r.int(1))
		t.data = []byte{}
	}
	if t.data == nil {
		return nil
	}
	t.data = append(t.data, r.rest...)
	r = cursor{rest: t.data}
	id, section := r.int(1), r.bytes(r.int(2)&0xfff)
	if r.short {
		return nil
	}
	if t.data = nil; len(section) < 9 {
		return nil
	}
	return parse(byte(id), section[5:len(section)-4])
}

func (d *ts) associate(id byte, body []byte) error {
	for r := (cursor{rest: body}); id == 0 && len(r.rest) >= 4; {
		if program, pid := r.int(2), r.int(2)&0x1fff; program != 0 {
			d.pmt.pid = pid
			break
		}
	}
	return nil
}

var (
	tsCodecs       = map[int]frame.Codec{0x1b: frame.H264, 0x24: frame.H265, 0x0f: frame.AAC, 0x03: frame.MP3, 0x04: frame.MP3}
	tsOtherVideo   = map[int]string{0x01: "MPEG-1", 0x02: "MPEG-2", 0x10: "MPEG-4 Part 2", 0x21: "JPEG 2000", 0x33: "H.266", 0xea: "VC-1"}
	tsOtherAudio   = map[int]string{0x11: "AAC in LATM instead of ADTS", 0x81: "AC-3", 0x82: "DTS", 0x87: "E-AC-3"}
	tsPrivateAudio = map[string]string{"AC-3": "AC-3", "EAC3": "E-AC-3", "BSSD": "PCM (SMPTE 302M)"}
)

func (d *ts) chooseTracks(id byte, body []byte) error {
	if id != 2 || bytes.Equal(body, d.program) {
		return nil
	}
	if err := d.picture(); err != nil {
		return err
	}
	d.program, d.pictures, d.packets = body, tsTrack{pid: -1}, tsTrack{pid: -1}
	var otherVideo, otherAudio string
	r := cursor{rest: body}
	r.bytes(2)
	r.bytes(r.int(2) & 0xfff)
	for len(r.rest) >= 5 {
		kind, pid := r.int(1), r.int(2)&0x1fff
		registration, channels := tsDescriptors(r.bytes(r.int(2) & 0xfff))
		var err error
		switch codec := tsCodecs[kind]; {
		case codec == frame.H264 || codec == frame.H265:
			if d.pictures.pid < 0 {
				if d.pictures.pid = pid; codec != d.video.codec {
					err = d.video.configure(codec, nil)
				}
			}
		case codec != "" && d.packets.pid < 0:
			d.packets.pid, d.audioCodec = pid, codec
		case registration == "Opus" && d.packets.pid < 0:
			d.packets.pid, d.audioCodec, err = pid, frame.Opus, d.s.declareOpus(channels)
		case registration == "AV01":
			otherVideo = "AV1 in MPEG-TS"
		case kind == 0x06 && registration == "":
			d.unnamed = cmp.Or(d.unnamed, pid)
		default:
			otherVideo, otherAudio = cmp.Or(otherVideo, tsOtherVideo[kind]), cmp.Or(otherAudio, tsOtherAudio[kind], tsPrivateAudio[registration])
		}
		if err != nil {
			return err
		}
	}
	switch {
	case d.pictures.pid < 0 && otherVideo != "":
		return unsupportedVideo(otherVideo)
	case d.packets.pid < 0 && otherAudio != "":
		return unsupportedAudio(otherAudio)
	}
	d.s.expect(d.pictures.pid >= 0, d.packets.pid >= 0)
	return nil
}

// tsDescriptors returns the format of a private stream, and its channels if it is Opus.
func tsDescriptors(b []byte) (registration string, channels int) {
	channels = 2
	for r := (cursor{rest: b}); len(r.rest) >= 2; {
		switch tag, value := r.int(1), r.bytes(r.int(1)); {
		case tag == 0x05 && len(value) >= 4:
			registration = string(value[:4])
		case tag == 0x6a:
			registration = "AC-3"
		case tag == 0x7a:
			registration = "EAC3"
		case tag == 0x7f && len(value) >= 2 && value[0] == 0x80 && value[1]&0x7f != 0:
			channels = int(value[1] & 0x7f)
		}
	}
	return registration, channels
}

// pes takes the PES packet that a track has collected. The payload is nil if there is none, or it has no time.
func (d *ts) pes(t *tsTrack) (pts, dts time.Duration, payload []byte) {
	r := cursor{rest: t.data}
	t.data = nil
	prefix, _, flags := r.int(3), r.bytes(4), r.int(1)
	header := cursor{rest: r.bytes(r.int(1))}
	if prefix != 1 || flags&0x80 == 0 || len(header.rest) < 5 {
		return 0, 0, nil
	}
	next := func() time.Duration {
		n := header.int64(5)
		return ticks(d.clock.unwrap(n>>33&7<<30|n>>17&0x7fff<<15|n>>1&0x7fff, 33), 90000)
	}
	pts = next()
	if dts = pts; flags&0x40 != 0 && len(header.rest) >= 5 {
		dts = next()
	}
	return pts, dts, r.rest
}

func (d *ts) picture() error { return d.video.sample(d.pes(&d.pictures)) }

func (d *ts) audio() (err error) {
	at, _, payload := d.pes(&d.packets)
	switch {
	case payload == nil:
		return nil
	case d.audioCodec == frame.Opus:
		return d.opus(at, payload)
	case len(d.audioRest) > 0: // The time is that of the first frame that starts here.
		joined := slices.Concat(d.audioRest, payload)
		if h, ok := parseAudioHeader(joined); ok && h.size >= len(d.audioRest) && h.size <= len(joined) {
			_, _, err = d.s.framedAudio(d.audioEnd, joined[:h.size])
			payload = joined[h.size:]
		}
	}
	if err == nil {
		d.audioEnd, d.audioRest, err = d.s.framedAudio(at, payload)
	}
	return err
}

// opus reads the access units of "Opus in MPEG-TS" (ETSI TS draft 0.1.3 §6).
func (d *ts) opus(at time.Duration, payload []byte) error {
	for r := (cursor{rest: payload}); len(r.rest) > 2; {
		header, size := r.int(2), 0
		for n := 255; n == 255; size += n {
			n = r.int(1)
		}
		r.bytes(header>>4&1*2 + header>>3&1*2) // the samples to trim
		if header&4 != 0 {
			r.bytes(r.int(1))
		}
		packet := r.bytes(size)
		if header>>5 != 0x3ff || len(packet) == 0 {
			break
		}
		if err := d.s.emitAudio(at, packet); err != nil {
			return err
		}
		at += ticks(opus.PacketDuration2(packet), 48000)
	}
	return nil
}
