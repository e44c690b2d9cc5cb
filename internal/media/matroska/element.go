package matroska

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
)

// IDs of Matroska's elements (RFC 9559 §5.1).
const (
	idEBML              = 0x1a45dfa3
	idSegment           = 0x18538067
	idInfo              = 0x1549a966
	idTimestampScale    = 0x2ad7b1
	idDuration          = 0x4489
	idTracks            = 0x1654ae6b
	idTrackEntry        = 0xae
	idTrackNumber       = 0xd7
	idCodecID           = 0x86
	idCodecPrivate      = 0x63a2
	idCodecDelay        = 0x56aa
	idContentEncodings  = 0x6d80
	idVideo             = 0xe0
	idPixelWidth        = 0xb0
	idPixelHeight       = 0xba
	idAudio             = 0xe1
	idSamplingFrequency = 0xb5
	idChannels          = 0x9f
	idCluster           = 0x1f43b675
	idTimestamp         = 0xe7
	idSimpleBlock       = 0xa3
	idBlockGroup        = 0xa0
	idBlock             = 0xa1
	idReferenceBlock    = 0xfb
)

// Flags of a block (RFC 9559 §10.2).
const (
	keyframeFlag = 0x80
	lacingFlags  = 0x06
)

// vint is an integer of variable size, with its marker bit (RFC 8794 §4). An element is two of them, its ID and its
// size, and its data.
//
//	1xxx xxxx │ 01xx xxxx  xxxx xxxx │ 001x xxxx  xxxx xxxx  xxxx xxxx │ … up to eight bytes
type vint struct {
	raw   uint64
	bytes int // 0: malformed or incomplete
}

func vintBytes(first byte) int { return bits.LeadingZeros8(first) + 1 }

func parseVint(b []byte) vint {
	if len(b) == 0 || b[0] == 0 || vintBytes(b[0]) > len(b) {
		return vint{}
	}
	n := vintBytes(b[0])
	return vint{parseUint(b[:n]), n}
}

func (v vint) value() uint64 { return v.raw &^ (1 << (7 * v.bytes)) }

func parseUint(b []byte) (v uint64) {
	for _, x := range b {
		v = v<<8 | uint64(x)
	}
	return v
}

// parseFloat returns 0 unless b is a float of four or eight bytes.
func parseFloat(b []byte) float64 {
	switch len(b) {
	case 4:
		return float64(math.Float32frombits(binary.BigEndian.Uint32(b)))
	case 8:
		return math.Float64frombits(binary.BigEndian.Uint64(b))
	}
	return 0
}

// appendSize appends the size of an element, below 256 MB. A value of all ones would mean "unknown".
func appendSize(b []byte, n int) []byte {
	switch {
	case n < 1<<7-1:
		return append(b, 0x80|byte(n))
	case n < 1<<14-1:
		return binary.BigEndian.AppendUint16(b, 1<<14|uint16(n))
	}
	return binary.BigEndian.AppendUint32(b, 1<<28|uint32(n))
}

// children returns the IDs and data of the elements in b, up to the first malformed one.
func children(b []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for {
			id := parseVint(b)
			size := parseVint(b[id.bytes:])
			b = b[id.bytes+size.bytes:]
			if size.bytes == 0 || size.value() > uint64(len(b)) || !yield(id.raw, b[:size.value()]) {
				return
			}
			b = b[size.value():]
		}
	}
}

// child returns the data of the first element with an ID in b, or nil.
func child(b []byte, id uint64) []byte {
	for got, data := range children(b) {
		if got == id {
			return data
		}
	}
	return nil
}
