package pipeline

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func TestLargestPicture(t *testing.T) {
	read := func(width, height uint16) (picture, error) {
		header := binary.LittleEndian.AppendUint16([]byte{0, 0, 0, 0x9d, 0x01, 0x2a}, width) // RFC 6386 §9.1
		header = binary.LittleEndian.AppendUint16(header, height)
		return new(pictureReader).read(frame.VP8, frame.Frame{Units: [][]byte{header}})
	}
	p, err := read(4096, 4096)
	require.NoError(t, err)
	require.True(t, p.key)
	_, err = read(4097, 4096)
	require.ErrorContains(t, err, "4097x4096 pixels: send at most 16 megapixels")
}
