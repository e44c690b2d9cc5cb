package input

import (
	"bytes"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	maxUnits = 1024 // of a frame
	// heldPictures is the number of pictures at the start that wait for the next one, which shows whether the sender splits them.
	heldPictures = 2
)

// video turns the samples of a container into frames: it joins the parts of a picture, and puts the parameter sets before keyframes.
type video struct {
	s          *stream
	codec      frame.Codec
	lengthSize int      // of the length before each NAL unit; 0: they have start codes
	params     [][]byte // the latest parameter sets, or the sequence header of AV1

	mayBeSplit bool        // a sample may be a part of a picture
	splits     bool        // the sender was seen to split pictures between slices
	pictures   int         // emitted so far
	partial    []byte      // the start of a NAL unit whose rest is to come
	next       frame.Frame // the units that wait for their picture, or for its end
	nextBytes  int
	hasSlice   bool // in next
	ended      bool // no slice has come since end
}

// configure declares the track. record is the codec's configuration record as in MP4 (ISO/IEC 14496-15 §5.3.3, §8.3.3), if any.
func (v *video) configure(codec frame.Codec, record []byte) error {
	if err := v.flush(); err != nil {
		return err
	}
	v.codec, v.lengthSize, v.params, v.partial = codec, 0, nil, nil
	r := cursor{rest: record}
	sets := func(n int) {
		for ; n > 0 && !r.short && len(v.params) < maxUnits; n-- {
			if unit := r.bytes(r.int(2)); len(unit) > 0 {
				v.params = append(v.params, bytes.Clone(unit))
			}
		}
	}
	switch {
	case len(record) == 0:
	case codec == frame.H264:
		r.bytes(4)
		v.lengthSize = r.int(1)&3 + 1
		sets(r.int(1) & 0x1f)
		sets(r.int(1))
	case codec == frame.H265:
		r.bytes(21)
		v.lengthSize = r.int(1)&3 + 1
		for range r.int(1) {
			r.bytes(1)
			sets(r.int(2))
		}
	case codec == frame.AV1 && len(record) > 4:
		var obus av1.Bitstream
		r.short = obus.Unmarshal(bytes.Clone(record[4:])) != nil
		v.params = slices.DeleteFunc(obus, func(obu []byte) bool { return len(obu) == 0 })
	}
	if r.short {
		return malformed("the configuration of the video is cut short")
	}
	return v.s.declare(frame.Format{Video: codec})
}

// sample takes a picture as containers store it, and keeps data.
func (v *video) sample(pts, dts time.Duration, data []byte) error {
	var units [][]byte
	switch {
	case v.codec == "" || len(data) == 0:
		return nil
	case v.codec == frame.AV1:
		if err := (*av1.Bitstream)(&units).Unmarshal(data); err != nil {
			return malformed("a frame of AV1: " + err.Error())
		}
	case v.codec != frame.H264 && v.codec != frame.H265:
		units = [][]byte{data}
	case v.lengthSize == 0:
		for unit := range bytes.SplitSeq(data, []byte{0, 0, 1}) {
			if unit = bytes.TrimRight(unit, "\x00"); len(unit) > 0 && len(units) <= maxUnits {
				units = append(units, unit)
			}
		}
	default:
		units = v.splitByLength(dts, data)
	}
	if err := v.add(pts, dts, units); err != nil {
		return err
	}
	return v.end()
}

func (v *video) splitByLength(dts time.Duration, data []byte) (units [][]byte) {
	if v.partial != nil && dts == v.next.DTS {
		data = append(v.partial, data...)
	}
	v.partial = nil
	for r := (cursor{rest: data}); len(r.rest) > 0 && len(units) <= maxUnits; {
		start := r.rest
		unit := r.bytes(r.int(v.lengthSize))
		if r.short && v.mayBeSplit {
			v.partial = start
		}
		if len(unit) > 0 {
			units = append(units, unit)
		}
	}
	return units
}

// add takes units of a picture. Those before its first slice may come with an earlier time.
func (v *video) add(pts, dts time.Duration, units [][]byte) error {
	if dts != v.next.DTS {
		if err := v.flush(); err != nil {
			return err
		}
	}
	for _, unit := range units {
		kind := v.kindOf(unit)
		slice := kind == unitFirstSlice || kind == unitSlice
		switch {
		case kind == unitFiller:
			continue
		case !v.ended || !slice:
		case kind == unitSlice:
			v.splits = v.splits || v.mayBeSplit && dts == v.next.DTS
		default:
			if err := v.flush(); err != nil {
				return err
			}
		}
		v.next.Units, v.nextBytes = append(v.next.Units, unit), v.nextBytes+len(unit)
		v.hasSlice, v.ended = v.hasSlice || slice, v.ended && !slice
	}
	v.next.PTS, v.next.DTS = pts, dts
	switch {
	case v.nextBytes+len(v.partial) > maxFrameBytes:
		return errFrameTooLarge
	case len(v.next.Units) > maxUnits:
		return malformed("a frame has too many units")
	}
	return nil
}

// end is told where the protocol says that a picture ends. The picture leaves at once, unless its sender may continue it.
func (v *video) end() error {
	v.ended = true
	if v.mayBeSplit && (v.codec == frame.H264 || v.codec == frame.H265) && (v.splits || v.partial != nil || v.pictures < heldPictures) {
		return nil
	}
	return v.flush()
}

// flush emits the picture that waits, if any.
func (v *video) flush() error {
	if !v.hasSlice {
		return nil
	}
	f := v.next
	v.next.Units, v.nextBytes, v.hasSlice = nil, 0, false
	v.pictures++
	if !slices.ContainsFunc(f.Units, v.isSequenceHeader) {
		if slices.ContainsFunc(f.Units, v.isKeyframe) {
			f.Units = append(cloneUnits(v.params), f.Units...)
		}
	} else if v.params = nil; v.codec != frame.AV1 {
		v.params = cloneUnits(slices.DeleteFunc(slices.Clone(f.Units), func(unit []byte) bool { return v.kindOf(unit) != unitParameters }))
	}
	return v.s.emit(f)
}

func cloneUnits(units [][]byte) (clones [][]byte) {
	for _, unit := range units {
		clones = append(clones, bytes.Clone(unit))
	}
	return clones
}

type unitKind int

const (
	unitOther  unitKind = iota
	unitFiller          // padding, or a delimiter
	unitParameters
	unitFirstSlice // of a picture; also any unit of a codec that has no slices
	unitSlice
)

// kindOf reads the type of a NAL unit (H.264 table 7-1, H.265 table 7-1), and the first bit of a slice header.
func (v *video) kindOf(unit []byte) unitKind {
	if len(unit) == 0 {
		return unitFiller
	}
	avc, hevc := v.codec == frame.H264, v.codec == frame.H265
	switch a, h := unit[0]&0x1f, unit[0]>>1&0x3f; {
	case v.codec == frame.AV1 && unit[0]>>3&0xf == 15:
		return unitFiller
	case !avc && !hevc:
		return unitFirstSlice
	case len(unit) < 2, hevc && len(unit) < 3, avc && (a == 9 || a == 12), hevc && (h == 35 || h == 38):
		return unitFiller
	case avc && (a == 7 || a == 8), hevc && h >= 32 && h <= 34:
		return unitParameters
	case avc && (a == 0 || a > 5), hevc && h > 31:
		return unitOther
	case avc && unit[1]&0x80 != 0, hevc && unit[2]&0x80 != 0:
		return unitFirstSlice
	}
	return unitSlice
}

func (v *video) isSequenceHeader(unit []byte) bool {
	return v.codec == frame.H264 && unit[0]&0x1f == 7 || v.codec == frame.H265 && unit[0]>>1&0x3f == 33 || v.codec == frame.AV1 && unit[0]>>3&0xf == 1
}

// isKeyframe reports whether decoding can start at a unit. Of H.264 that is any I slice, since an open GOP has no IDR picture.
func (v *video) isKeyframe(unit []byte) bool {
	switch v.codec {
	case frame.H264:
		return unit[0]&0x1f == 5 || unit[0]&0x1f == 1 && (unit[1] == 0x88 || unit[1]&0xf0 == 0xb0)
	case frame.H265:
		return unit[0]>>1&0x3f >= 16 && unit[0]>>1&0x3f <= 21
	case frame.AV1:
		return v.pictures == 1 // Later keyframes have their sequence header.
	}
	return false
}
