package layers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A size falls short only for lack of the client's bandwidth.
func TestSizes(t *testing.T) {
	small := Limit{Layers: rtpstream.Layers{Temporal: rtpstream.AllTemporal}}
	for name, tc := range map[string]struct {
		encodings, current int
		limit              Limit
		want               [3]int
	}{
		"a keyframe is awaited": {3, 0, Unlimited, [3]int{3, 0, 0}},
		"limited":               {3, 0, small, [3]int{3, 0, 2}},
		"paused":                {3, NoEncoding, Paused, [3]int{3, NoEncoding, 2}},
		"spatial layers":        {1, 0, Unlimited, [3]int{2, 1, 1}},
		"limited layers":        {1, 0, small, [3]int{2, 0, 1}},
	} {
		c := New(mesh.Source{MIMEType: "video/VP9", Width: 1280, Height: 720}, tc.encodings, Wanted{Quality: QualityUnset}, 1)
		c.SetLimit(tc.limit, 1)
		sizes, sent, unlimited := c.Sizes(tc.current, &rtpstream.Structure{Spatials: 2})
		require.Equal(t, tc.want, [3]int{sizes, sent, unlimited}, name)
	}
}
