package rtpstream

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The payloads follow RFC 7798 §1.1.4 and §4.4.
func TestDescribeH265(t *testing.T) {
	s := streamOf("video/H265", 0)
	for name, tc := range map[string]struct {
		payload []byte
		want    bool
	}{
		"video parameter set":       {[]byte{0x40, 1, 0x0c}, true},
		"interframe":                {[]byte{0x02, 1, 0xd0}, false},
		"picture without a set":     {[]byte{0x26, 1, 0xaf}, false},
		"fragment":                  {[]byte{0x62, 1, 0x93}, false},
		"aggregated set":            {[]byte{0x60, 1, 0, 2, 0x44, 1, 0, 3, 0x42, 1, 1}, true},
		"aggregated, no set":        {[]byte{0x60, 1, 0, 2, 0x44, 1, 0, 3, 0x02, 1, 1}, false},
		"aggregate cut short":       {[]byte{0x60, 1, 0, 9, 0x40, 1}, false},
		"aggregated unit too short": {[]byte{0x60, 1, 0, 1, 0x40, 0, 2, 0x40, 1}, false},
		"nothing":                   {[]byte{0x40, 1}, false},
	} {
		require.Equal(t, tc.want, described(t, s, 1, 0, nil, tc.payload...).Keyframe, name)
	}
}

func FuzzParameterSets(f *testing.F) {
	f.Add([]byte{0x78, 0, 2, 0x68, 1, 0, 2, 0x67, 1})
	f.Add([]byte{0x60, 1, 0, 2, 0x44, 1, 0, 3, 0x42, 1, 1})
	f.Fuzz(func(t *testing.T, raw []byte) {
		has := func(is func(byte) bool) bool { return slices.ContainsFunc(raw, is) }
		if h264Keyframe(raw) && !has(func(b byte) bool { return b&0x1f == nalSPS }) {
			t.Fatal("H.264 parameter set found in a payload without one")
		}
		if h265Keyframe(raw) && !has(func(b byte) bool { return b>>1&0x3f == hevcVPS || b>>1&0x3f == hevcSPS }) {
			t.Fatal("H.265 parameter set found in a payload without one")
		}
	})
}
