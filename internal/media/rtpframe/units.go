package rtpframe

import "encoding/binary"

// unitSyntax is what differs between the NAL units of H.264 (RFC 6184 §5, non-interleaved) and of H.265 (RFC 7798 §4.4, without
// decoding order numbers). A payload is one of:
//
//	header │ data                                    a unit
//	header │ size: 16 │ unit │ size: 16 │ unit …     an aggregate
//	header │ S E type │ data                         a fragment: the first, the last, or one between
type unitSyntax struct {
	headerBytes         int
	shift, mask         byte // of the type in the header's first byte
	aggregate, fragment byte // types

	slices, keySlices, parameterSets uint64 // sets of types
}

// Types of parameter sets.
const (
	avcSPS, avcPPS            = 7, 8
	hevcVPS, hevcSPS, hevcPPS = 32, 33, 34
)

var (
	avcUnits = unitSyntax{
		headerBytes: 1, mask: 0x1f, aggregate: 24, fragment: 28,
		slices: 1<<6 - 1<<1, keySlices: 1 << 5, parameterSets: 1<<avcSPS | 1<<avcPPS,
	}
	hevcUnits = unitSyntax{
		headerBytes: 2, shift: 1, mask: 0x3f, aggregate: 48, fragment: 49,
		slices: 1<<32 - 1, keySlices: 1<<22 - 1<<16, parameterSets: 1<<hevcVPS | 1<<hevcSPS | 1<<hevcPPS,
	}
)

func unitSyntaxOf(mime string) *unitSyntax {
	switch mime {
	case H264:
		return &avcUnits
	case H265:
		return &hevcUnits
	}
	return nil
}

func (s *unitSyntax) typeOf(unit []byte) byte { return unit[0] >> s.shift & s.mask }

// hasSlice reports whether a payload has data of a picture, or is malformed.
func (s *unitSyntax) hasSlice(payload []byte) bool {
	if len(payload) <= s.headerBytes {
		return false
	}
	kind, rest := s.typeOf(payload), payload[s.headerBytes:]
	switch kind {
	case s.fragment:
		kind = rest[0] & s.mask
	case s.aggregate:
		for len(rest) > 0 {
			var unit []byte
			if unit, rest = nextAggregated(rest); unit == nil || s.slices>>s.typeOf(unit)&1 != 0 {
				return true
			}
		}
	}
	return s.slices>>kind&1 != 0 || kind > s.aggregate
}

// nextAggregated splits the first unit off the rest of an aggregate. Both results are nil if it is malformed.
func nextAggregated(b []byte) (unit, rest []byte) {
	if len(b) < 2 {
		return nil, nil
	}
	n := int(binary.BigEndian.Uint16(b))
	if b = b[2:]; n == 0 || n > len(b) {
		return nil, nil
	}
	return b[:n], b[n:]
}

// appendUnits appends the units of a picture, each after its length.
func (s *unitSyntax) appendUnits(b []byte, packets []held) ([]byte, bool) {
	open := 0 // where the fragmented unit begins in b; 0 if there is none
	for _, h := range packets {
		payload := h.Payload()
		if len(payload) == 0 {
			continue
		}
		if len(payload) < s.headerBytes || payload[0]&0x80 != 0 {
			return b, false
		}
		switch kind, rest := s.typeOf(payload), payload[s.headerBytes:]; {
		case kind == s.fragment:
			if len(rest) == 0 || (rest[0]&0x80 != 0) != (open == 0) {
				return b, false
			}
			if open == 0 {
				open = len(b) + 4
				b = append(append(b, 0, 0, 0, 0), payload[:s.headerBytes]...)
				b[open] = b[open]&^(s.mask<<s.shift) | rest[0]&s.mask<<s.shift
			}
			if b = append(b, rest[1:]...); rest[0]&0x40 != 0 {
				binary.BigEndian.PutUint32(b[open-4:], uint32(len(b)-open))
				open = 0
			}
		case open != 0 || kind > s.aggregate:
			return b, false
		case kind == s.aggregate:
			for len(rest) > 0 {
				var unit []byte
				if unit, rest = nextAggregated(rest); unit == nil {
					return b, false
				}
				b = AppendUnit(b, unit)
			}
		default:
			b = AppendUnit(b, payload)
		}
	}
	return b, open == 0
}

// isKeyframe reports whether a frame has all that a decoder needs to start.
func (s *unitSyntax) isKeyframe(frame []byte) bool {
	var types uint64
	for unit, rest := NextUnit(frame); unit != nil; unit, rest = NextUnit(rest) {
		types |= 1 << s.typeOf(unit)
	}
	return types&s.keySlices != 0 && types&s.parameterSets == s.parameterSets
}

// find returns the first unit of a type in a frame, or nil.
func (s *unitSyntax) find(frame []byte, kind byte) []byte {
	for unit, rest := NextUnit(frame); unit != nil; unit, rest = NextUnit(rest) {
		if s.typeOf(unit) == kind {
			return unit
		}
	}
	return nil
}

// NextUnit splits the first NAL unit off a frame. Both results are nil if it is malformed.
func NextUnit(b []byte) (unit, rest []byte) {
	if len(b) < 4 {
		return nil, nil
	}
	n := binary.BigEndian.Uint32(b)
	if b = b[4:]; n == 0 || uint64(n) > uint64(len(b)) {
		return nil, nil
	}
	return b[:n], b[n:]
}

// AppendUnit appends a NAL unit after its length.
func AppendUnit(b, unit []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(unit))), unit...)
}
