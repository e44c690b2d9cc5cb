package compose

import (
	"encoding/binary"

	"github.com/meridian-sfu/meridian/services/recording/track"
)

// disposable reports whether no later frame refers to a frame. In a stream of temporal layers that is every other one. It is false
// for the codecs that are not looked into.
func disposable(codec string, frame []byte) bool {
	switch codec {
	case track.VP8:
		return disposableVP8(frame)
	case track.H264:
		return disposableH264(frame)
	}
	return false
}

// disposableH264 reports whether nal_ref_idc is 0 in all NAL units (H.264 §7.4.1).
func disposableH264(b []byte) bool {
	for len(b) > 4 {
		n := int64(binary.BigEndian.Uint32(b))
		if n == 0 || n > int64(len(b)-4) || b[4]&0x60 != 0 {
			return false
		}
		b = b[4+n:]
	}
	return len(b) == 0
}

// disposableVP8 reports whether an interframe refreshes no buffer and no probabilities (RFC 6386 §19.2).
func disposableVP8(b []byte) bool {
	if len(b) < 5 || b[0]&1 == 0 {
		return false
	}
	r := &boolReader{rest: b[5:], value: uint32(binary.BigEndian.Uint16(b[3:])), span: 255}
	if r.bits(1) == 1 { // segmentation_enabled
		updatesMap, updatesData := r.bits(1), r.bits(1)
		if updatesData == 1 {
			r.bits(1)
			r.skipOptional(4, 7+1)
			r.skipOptional(4, 6+1)
		}
		if updatesMap == 1 {
			r.skipOptional(3, 8)
		}
	}
	r.bits(1 + 6 + 3) // the loop filter
	if adjusted := r.bits(1); adjusted == 1 && r.bits(1) == 1 {
		r.skipOptional(8, 6+1)
	}
	r.bits(2 + 7) // partitions, quantizer
	r.skipOptional(5, 4+1)
	if r.bits(1+1+2+2) != 0 { // refresh_golden_frame, refresh_alternate_frame, and the copies to them
		return false
	}
	r.bits(2)             // sign biases
	return r.bits(2) == 0 // refresh_entropy_probs, refresh_last
}

// boolReader is VP8's boolean decoder (RFC 6386 §7.3) for literals, whose bits have the probability 128.
type boolReader struct {
	rest        []byte // zeros follow it
	value, span uint32
	shifted     int
}

func (r *boolReader) bits(n int) (v uint32) {
	for range n {
		split := 1 + (r.span-1)/2
		if v <<= 1; r.value >= split<<8 {
			v, r.span, r.value = v|1, r.span-split, r.value-split<<8
		} else {
			r.span = split
		}
		for r.span < 128 {
			r.span, r.value, r.shifted = r.span<<1, r.value<<1, r.shifted+1
			if r.shifted%8 == 0 && len(r.rest) > 0 {
				r.value, r.rest = r.value|uint32(r.rest[0]), r.rest[1:]
			}
		}
	}
	return v
}

// skipOptional skips fields that each follow a flag.
func (r *boolReader) skipOptional(fields, bits int) {
	for range fields {
		if r.bits(1) == 1 {
			r.bits(bits)
		}
	}
}
