package rtpstream

import (
	"errors"
	"math/bits"
)

// AllocationURI identifies the video layers allocation header extension in SDP.
const AllocationURI = "http://www.webrtc.org/experiments/rtp-hdrext/video-layers-allocation00"

// ErrAllocation reports a malformed video layers allocation.
var ErrAllocation = errors.New("rtpstream: malformed video layers allocation")

// ParseAllocation returns the RTP streams of a source that its publisher currently sends: bit i stands for the i-th stream it
// offered. Bit rates and sizes in the extension are skipped: rates are measured, and sizes come with signalling.
//
//	 0 1 2 3 4 5 6 7
//	+-+-+-+-+-+-+-+-+
//	|RID| NS| sl_bm |  this stream, streams − 1, active spatial layers of each stream; 0: they differ
//	+-+-+-+-+-+-+-+-+
//	| sl0_bm| sl1_bm|  then those of each,
//	| sl2_bm| sl3_bm|  in a second octet with more than two streams
//	+-+-+-+-+-+-+-+-+
//	|#tl|#tl|#tl|#tl|  temporal layers − 1 of each active spatial layer, in as many octets as it takes
//	+-+-+-+-+-+-+-+-+
//	|  kbit/s       :  of each temporal layer, LEB128
//	+-+-+-+-+-+-+-+-+
//	|  width − 1  16|  all three of each active spatial layer, or of none
//	|  height − 1 16|
//	|  pictures/s  8|
//	+-+-+-+-+-+-+-+-+
//
// Inactive streams after the last active one are not counted. A single zero octet means that no stream is active. Defined by
// WebRTC's "Video Layers Allocation".
func ParseAllocation(b []byte) (sent EncodingSet, err error) {
	if len(b) == 1 && b[0] == 0 {
		return 0, nil
	}
	in := bitReader{b: b}
	in.take(2)
	streams := int(in.take(2)) + 1
	same, layers := in.take(4), 0
	for s := range (streams + 1) &^ 1 { // an odd number of streams leaves half an octet of padding
		mask := same
		if same == 0 {
			mask = in.take(4)
		}
		if s < streams && mask != 0 {
			sent = sent.With(uint8(s))
			layers += bits.OnesCount32(mask)
		}
	}
	var rates int
	for range layers {
		rates += int(in.take(2)) + 1
	}
	in.take(-in.at & 7)
	for range rates {
		if !in.skipLEB128() {
			return 0, ErrAllocation
		}
	}
	if left := len(b) - in.at/8; in.overrun || layers == 0 || left != 0 && left != 5*layers {
		return 0, ErrAllocation
	}
	return sent, nil
}

// skipLEB128 skips a LEB128 number of at most 32 bits and reports whether it is valid (AV1 bitstream §4.10.5).
func (r *bitReader) skipLEB128() bool {
	for range 5 {
		if r.take(8)&0x80 == 0 {
			return !r.overrun
		}
	}
	return false
}
