package videoheader

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Package track checks the results against clips of real encoders.
func FuzzInPayload(f *testing.F) {
	f.Add([]byte{0x10, 0x10, 0x02, 0x00, 0x9d, 0x01, 0x2a, 0x80, 0x02, 0x68, 0x01})
	f.Add([]byte{24, 0, 9, 0x67, 0x42, 0xc0, 0x0a, 0xd9, 0x07, 0x27, 0xe5, 0x84})
	f.Add([]byte{48 << 1, 1, 0, 4, 33 << 1, 1, 1, 1})
	f.Add([]byte{0x28, 11, 0x08, 0, 0, 0, 3, 0x2c, 0x7c, 0x9f, 0xfc, 0xc0, 0x20})
	f.Add([]byte{0x08, 0x82, 0x49, 0x83, 0x42, 0, 0x06, 0x30, 0x03, 0x96})
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, mime := range []string{"video/VP8", "video/VP9", "video/AV1", "video/H264", "video/H265"} {
			s := InPayload(mime, payload)
			require.True(t, s.Valid() || s == Size{})
		}
		AV1(payload)
	})
}
