package pipeline

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/pion/rtp/codecs/vp9"

	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	maxPixels         = 16 << 20
	maxParameterBytes = 64 << 10

	reasonBFrames = "it has B-frames"
	reasonSamples = "it is not 8-bit 4:2:0"
)

// picture is a frame of video, with what its headers say.
type picture struct {
	pts  time.Duration
	data []byte // as a decoder takes it: NAL units with start codes, OBUs with sizes
	key  bool   // ffmpeg can begin here; browsers too, unless it is unplayable
	videoFormat
	unplayable string // why browsers cannot play it, or empty
}

type videoFormat struct {
	codec      frame.Codec
	size       videoheader.Size
	shown      videoheader.Size // in square pixels, and no larger than size
	interlaced bool
}

// pictureReader reads the headers of one stream. It is pure.
type pictureReader struct {
	videoFormat
	unplayable string
	sets       [3][][]byte // the latest VPS, SPS and PPS
}

// read returns a picture without data if the frame has none. The error wraps frame.ErrCodec.
func (r *pictureReader) read(codec frame.Codec, f frame.Frame) (p picture, err error) {
	if codec != r.codec {
		*r = pictureReader{videoFormat: videoFormat{codec: codec}}
	}
	units := slices.DeleteFunc(f.Units, func(u []byte) bool { return len(u) == 0 })
	if len(units) == 0 {
		return p, nil
	}
	switch codec {
	case frame.H264:
		p = r.readH264(units)
	case frame.H265:
		p = r.readH265(units)
	case frame.VP8:
		p = picture{data: units[0], key: r.resize(videoheader.VP8(units[0]), "")}
	case frame.VP9:
		var h vp9.Header
		reason := ""
		if h.Unmarshal(units[0]) == nil && h.Profile != 0 {
			reason = reasonSamples
		}
		p = picture{data: units[0], key: r.resize(videoheader.VP9(units[0]), reason)}
	case frame.AV1:
		p = r.readAV1(units)
	default:
		return p, fmt.Errorf("%w: the video is %q: send H.264, H.265, VP8, VP9 or AV1", frame.ErrCodec, codec)
	}
	if uint64(r.size.Width)*uint64(r.size.Height) > maxPixels {
		return p, fmt.Errorf("%w: the video has %dx%d pixels: send at most 16 megapixels", frame.ErrCodec, r.size.Width, r.size.Height)
	}
	if p.pts, p.videoFormat, p.key = f.PTS, r.videoFormat, p.key && r.size.Valid(); r.unplayable != "" {
		p.unplayable = r.unplayable
	}
	return p, nil
}

// resize takes the format from a header, and reports whether that had one.
func (r *pictureReader) resize(size videoheader.Size, unplayable string) bool {
	if size.Valid() {
		r.size, r.shown, r.interlaced, r.unplayable = size, size, false, unplayable
	}
	return size.Valid()
}

// withSets returns the units in Annex B. A keyframe begins with the latest parameter sets. Other frames lose their SPS, by which the nodes
// recognize a keyframe. kind returns the index in sets, or another number.
func (r *pictureReader) withSets(units [][]byte, key bool, kind func(header byte) int) []byte {
	var fresh [3][][]byte
	var rest [][]byte
	for _, u := range units {
		if k := kind(u[0]); k >= 0 && k < len(fresh) {
			fresh[k] = append(fresh[k], u)
		} else {
			rest = append(rest, u)
		}
	}
	for k, sets := range fresh {
		if len(sets) > 0 && sizeOf(sets) <= maxParameterBytes {
			r.sets[k] = sets
		}
	}
	if units = slices.Concat(fresh[2], rest); key {
		units = slices.Concat(r.sets[0], r.sets[1], r.sets[2], rest)
	}
	return bytes.Join(slices.Insert(units, 0, nil), []byte{0, 0, 0, 1})
}

func (r *pictureReader) readH264(units [][]byte) (p picture) {
	const recoveryPoint = 6 // a type of SEI
	sliced, recovers := false, false
	for _, u := range units {
		switch h264.NALUType(u[0] & 0x1f) {
		case h264.NALUTypeSPS:
			r.readSPS(u)
		case h264.NALUTypeSEI:
			recovers = recovers || hasSEI(u[1:], recoveryPoint)
		case h264.NALUTypeIDR:
			sliced, p.key = true, true
		case h264.NALUTypeNonIDR:
			if sliced = true; isBSlice(u[1:]) {
				p.unplayable = reasonBFrames
			}
		}
	}
	if recovers && !p.key {
		p.key, p.unplayable = true, "it has intra refresh or open GOPs"
	}
	data := r.withSets(units, p.key, func(header byte) int {
		return slices.Index([]byte{0xff, byte(h264.NALUTypeSPS), byte(h264.NALUTypePPS)}, header&0x1f)
	})
	if sliced {
		p.data = data
	}
	return p
}

// pixelAspects is Table E-1 of H.264, from 1.
var pixelAspects = [][2]uint32{
	{1, 1}, {12, 11}, {10, 11}, {16, 11}, {40, 33}, {24, 11}, {20, 11}, {32, 11}, {80, 33}, {18, 11}, {15, 11}, {64, 33}, {160, 99}, {4, 3}, {3, 2}, {2, 1},
}

func (r *pictureReader) readSPS(unit []byte) {
	const baseline, main, high = 66, 77, 100
	if _, size := videoheader.AVC(unit, nil); !r.resize(size, "") {
		return
	}
	profile := unit[1]
	if profile != baseline && profile != main && profile != high {
		r.unplayable = "its H.264 profile is above High (10 bits, 4:2:2 or 4:4:4)"
	}
	var sps h264.SPS
	if sps.Unmarshal(unit) != nil { // B-frames are then found by their slices
		return
	}
	switch r.interlaced = !sps.FrameMbsOnlyFlag; {
	case r.interlaced:
		r.unplayable = "it is interlaced"
	case profile == high && sps.ChromaFormatIdc != 1:
		r.unplayable = reasonSamples
	case profile != baseline && sps.VUI != nil && sps.VUI.BitstreamRestriction != nil && sps.VUI.BitstreamRestriction.MaxNumReorderFrames > 0:
		r.unplayable = reasonBFrames
	}
	if sps.VUI == nil {
		return
	}
	aspect := [2]uint32{uint32(sps.VUI.SarWidth), uint32(sps.VUI.SarHeight)}
	if i := int(sps.VUI.AspectRatioIdc) - 1; i >= 0 && i < len(pixelAspects) {
		aspect = pixelAspects[i]
	}
	if wide, tall := aspect[0], aspect[1]; wide > 0 && tall > 0 {
		r.shown.Width, r.shown.Height = max(1, r.size.Width*wide/max(wide, tall)), max(1, r.size.Height*tall/max(wide, tall))
	}
}

// hasSEI reports whether one of the messages has a type (H.264 §7.3.2.3.1).
func hasSEI(messages []byte, wanted int) bool {
	b := h264.EmulationPreventionRemove(messages)
	number := func() (n int) {
		for more := true; more && len(b) > 0; b = b[1:] {
			n, more = n+int(b[0]), b[0] == 0xff
		}
		return n
	}
	for len(b) > 1 {
		if number() == wanted {
			return true
		}
		size := number()
		b = b[min(size, len(b)):]
	}
	return false
}

// isBSlice reads slice_type, the second Exp-Golomb code of a slice header (H.264 §7.3.3). Both fit into eight bytes.
func isBSlice(header []byte) bool {
	var v uint64
	for i, b := range header[:min(len(header), 8)] {
		v |= uint64(b) << (56 - 8*i)
	}
	v <<= 2*bits.LeadingZeros64(v) + 1
	zeros := bits.LeadingZeros64(v)
	return zeros < 4 && (v>>(63-2*zeros)-1)%5 == 1
}

func (r *pictureReader) readH265(units [][]byte) (p picture) {
	const firstRandomAccess, lastRandomAccess, vps, sps = 16, 21, 32, 33 // H.265 Table 7-1
	sliced := false
	for _, u := range units {
		kind := u[0] >> 1 & 0x3f
		if kind == sps {
			_, size := videoheader.HEVC(nil, u, nil)
			r.resize(size, "it is H.265")
		}
		sliced, p.key = sliced || kind < vps, p.key || kind >= firstRandomAccess && kind <= lastRandomAccess
	}
	if data := r.withSets(units, p.key, func(header byte) int { return int(header>>1&0x3f) - vps }); sliced {
		p.data = data
	}
	return p
}

func (r *pictureReader) readAV1(units [][]byte) (p picture) {
	const sequenceHeader, frameHeader, wholeFrame = 1, 3, 6 // AV1 §6.2.2
	described := false
	for _, u := range units {
		switch u[0] >> 3 & 15 {
		case sequenceHeader:
			const deepOrMonochrome = 0x70
			record, size := videoheader.AV1(u)
			if described = r.resize(size, ""); described && (record[1]>>5 != 0 || record[2]&deepOrMonochrome != 0) {
				r.unplayable = reasonSamples
			}
		case frameHeader, wholeFrame:
			body := u[min(len(u), 1+int(u[0]>>2&1)):]
			for sized := u[0]&2 != 0; sized && len(body) > 0; body = body[1:] {
				sized = body[0]&0x80 != 0
			}
			p.key = p.key || described && len(body) > 0 && body[0]>>5 == 0 // not show_existing_frame, and KEY_FRAME
		}
	}
	p.data, _ = av1.Bitstream(units).Marshal() // a malformed frame has no data
	return p
}
