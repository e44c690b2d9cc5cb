package rtpstream

import "encoding/binary"

// Types of H.265 NAL units and of aggregation packets (RFC 7798 §1.1.4, §4.4.2).
const (
	hevcVPS = 32
	hevcSPS = 33
	hevcAP  = 48
)

// h265Keyframe reports whether a payload is the first packet of a picture at which decoding can start. RTP encoders send the
// parameter sets before each such picture, the video parameter set first, alone or aggregated with other NAL units. They stay
// readable under end-to-end encryption.
//
//	+---------------+---------------+    +---------------+---------------+-------------------------------+---------------
//	|F|   Type    |  LayerId  | TID |    |F|    48     |  LayerId  | TID |             size              |F|   Type    |  …
//	+---------------+---------------+    +---------------+---------------+-------------------------------+---------------
func h265Keyframe(b []byte) bool {
	if len(b) < 3 {
		return false
	}
	switch kind := hevcType(b); kind {
	case hevcVPS:
		return true
	case hevcAP:
		for b = b[2:]; len(b) > 3; {
			n := int(binary.BigEndian.Uint16(b))
			if b = b[2:]; n < 2 || n > len(b) {
				return false
			}
			if kind := hevcType(b); kind == hevcVPS || kind == hevcSPS {
				return true
			}
			b = b[n:]
		}
	}
	return false
}

func hevcType(b []byte) byte { return b[0] >> 1 & 0x3f }
