package videoheader

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// AVC returns the AVCDecoderConfigurationRecord (ISO/IEC 14496-15 §5.3.3.1) of parameter sets, and the size from the
// sequence parameter set (H.264 §7.3.2.1.1). The size is zero if that is malformed.
func AVC(sps, pps []byte) ([]byte, Size) {
	in := unitReader(sps)
	in.skip(8)
	profile := in.take(8)
	in.skip(16)
	in.golomb()
	format := sampleFormat{chroma: 1}
	high := slices.Contains([]uint32{100, 110, 122, 244, 44, 83, 86, 118, 128, 138, 139, 134, 135}, profile)
	if high {
		format.readChroma(in)
		format.readDepths(in)
		if in.skip(1); in.flag() {
			skipScalingLists(in, format.chroma)
		}
	}
	in.golomb()
	skipPictureOrder(in)
	in.golomb()
	in.skip(1)
	s, fields := Size{16 * (in.golomb() + 1), 16 * (in.golomb() + 1)}, uint32(1)
	if !in.flag() {
		fields = 2
		in.skip(1)
	}
	in.skip(1)
	s.Height *= fields
	if s = format.crop(in, s, fields); in.overrun || max(len(sps), len(pps)) > math.MaxUint16 {
		return nil, Size{}
	}
	b := appendParameterSet([]byte{1, sps[1], sps[2], sps[3], 0xfc | 3, 0xe0 | 1}, sps)
	if b = appendParameterSet(append(b, 1), pps); high {
		b = append(format.appendTo(b), 0)
	}
	return b, s
}

func skipScalingLists(in *bitReader, chroma uint32) {
	lists := 8
	if chroma == 3 {
		lists = 12
	}
	for i := range lists {
		if !in.flag() {
			continue
		}
		entries, scale := 16, uint8(8)
		if i >= 6 {
			entries = 64
		}
		for ; entries > 0 && scale != 0; entries-- {
			if code := in.golomb(); code&1 == 1 { // a signed difference
				scale += uint8(code/2 + 1)
			} else {
				scale -= uint8(code / 2)
			}
		}
	}
}

func skipPictureOrder(in *bitReader) {
	switch in.golomb() {
	case 0:
		in.golomb()
	case 1:
		in.skip(1)
		in.golomb()
		in.golomb()
		for range min(in.golomb(), 255) {
			in.golomb()
		}
	}
}

// HEVC returns the HEVCDecoderConfigurationRecord (ISO/IEC 14496-15 §8.3.3.1) of parameter sets, and the size from the
// sequence parameter set (H.265 §7.3.2.2). The size is zero if that is malformed.
func HEVC(vps, sps, pps []byte) ([]byte, Size) {
	in := unitReader(sps)
	in.skip(16 + 4)
	subLayers, nested := int(in.take(3)), in.take(1)
	in.skip(96) // general profile, tier and level
	if subLayers > 0 {
		bits := 0
		for range subLayers {
			bits += 88*int(in.take(1)) + 8*int(in.take(1))
		}
		in.skip(2*(8-subLayers) + bits)
	}
	in.golomb()
	var format sampleFormat
	format.readChroma(in)
	s := format.crop(in, Size{in.golomb(), in.golomb()}, 1)
	if format.readDepths(in); in.overrun {
		return nil, Size{}
	}
	b := append(append([]byte{1}, in.b[3:15]...), 0xf0, 0, 0xfc)
	b = append(format.appendTo(b), 0, 0, byte(subLayers+1)&7<<3|byte(nested)<<2|3, 3)
	const firstType = 32 // of these NAL units, which are numbered in a row
	for i, set := range [][]byte{vps, sps, pps} {
		if len(set) > math.MaxUint16 {
			return nil, Size{}
		}
		b = appendParameterSet(append(b, firstType+byte(i), 0, 1), set)
	}
	return b, s
}

// unitReader reads a unit without the bytes that keep it free of start codes.
func unitReader(unit []byte) *bitReader {
	return &bitReader{b: bytes.ReplaceAll(unit, []byte{0, 0, 3}, []byte{0, 0})}
}

func appendParameterSet(b, unit []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(unit))), unit...)
}

// sampleFormat is the part of a sequence parameter set that H.264 and H.265 share.
type sampleFormat struct {
	chroma                 uint32 // 0 to 3: monochrome, 4:2:0, 4:2:2, 4:4:4
	lumaDepth, chromaDepth uint32 // bits − 8
}

func (f *sampleFormat) readChroma(in *bitReader) {
	if f.chroma = in.golomb(); f.chroma == 3 {
		in.skip(1)
	}
}

func (f *sampleFormat) readDepths(in *bitReader) {
	f.lumaDepth, f.chromaDepth = in.golomb(), in.golomb()
}

// crop reads the margins, which count in samples of colour, and returns the size without them.
func (f *sampleFormat) crop(in *bitReader, s Size, fields uint32) Size {
	if !in.flag() {
		return s
	}
	across, down := in.golomb()+in.golomb(), fields*(in.golomb()+in.golomb())
	switch f.chroma {
	case 1:
		across, down = 2*across, 2*down
	case 2:
		across *= 2
	}
	return Size{s.Width - across, s.Height - down}
}

func (f *sampleFormat) appendTo(b []byte) []byte {
	return append(b, 0xfc|byte(f.chroma), 0xf8|byte(f.lumaDepth), 0xf8|byte(f.chromaDepth))
}
