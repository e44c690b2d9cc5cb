package rtpframe

// A superframe is the frames of one VP9 picture, followed by an index (VP9 bitstream specification, annex B):
//
//	frame … frame │ 110 ss nnn │ size … size │ 110 ss nnn      nnn + 1 sizes of ss + 1 bytes, little endian
const (
	superframeMask   = 0xe0
	superframeMarker = 0xc0
	maxLayers        = 8
)

// AppendSuperframeIndex appends the index for 1 to maxLayers frames.
func AppendSuperframeIndex(b []byte, sizes []int) []byte {
	marker := superframeMarker | 2<<3 | byte(len(sizes)-1)
	b = append(b, marker)
	for _, n := range sizes {
		b = append(b, byte(n), byte(n>>8), byte(n>>16))
	}
	return append(b, marker)
}

// SplitSuperframe returns the frames of a superframe, or b itself if it has no valid index.
func SplitSuperframe(b []byte) (frames [][]byte) {
	if len(b) == 0 || b[len(b)-1]&superframeMask != superframeMarker {
		return [][]byte{b}
	}
	marker := b[len(b)-1]
	width := int(marker>>3&3) + 1
	index := len(b) - 2 - width*(int(marker&7)+1)
	if index < 0 || b[index] != marker {
		return [][]byte{b}
	}
	rest := b[:index]
	for sizes := b[index+1 : len(b)-1]; len(sizes) > 0; sizes = sizes[width:] {
		var n uint64
		for i, x := range sizes[:width] {
			n |= uint64(x) << (8 * i)
		}
		if n == 0 || n > uint64(len(rest)) {
			return [][]byte{b}
		}
		frames, rest = append(frames, rest[:n:n]), rest[n:]
	}
	return frames
}
