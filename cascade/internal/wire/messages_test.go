package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// A peer that sends no layers in its demand gets all of them.
func TestDemandMessage(t *testing.T) {
	type layers = rtpstream.Layers
	for name, tc := range map[string]struct {
		want rtpstream.Demand
		says int
	}{
		"nothing":                  {rtpstream.Demand{}, 0},
		"everything":               {rtpstream.Everything(0b101), 0},
		"one limit for all":        {rtpstream.UpTo(0b11, layers{Spatial: rtpstream.AllSpatial, Temporal: 1}), 0},
		"limits of their own":      {rtpstream.UpTo(0b01, layers{Spatial: rtpstream.AllSpatial}).Union(rtpstream.Everything(0b10)), 1},
		"a spatial layer":          {rtpstream.UpTo(0b1, layers{Spatial: 1, Temporal: 2}), 1},
		"a spatial layer of three": {rtpstream.UpTo(0b100, layers{Spatial: 0, Temporal: 2}), 3},
	} {
		m := DemandMessage(tc.want, 0)
		require.Equal(t, tc.want, ParseDemand(m), name)
		require.Len(t, m.GetLayers(), tc.says, name)
	}
	old := &cascadepb.Demand{Encodings: 0xff, MaxTemporal: 1}
	require.Equal(t, rtpstream.UpTo(rtpstream.AllEncodings, layers{Spatial: rtpstream.AllSpatial, Temporal: 1}), ParseDemand(old))
	lie := &cascadepb.Demand{Encodings: 2, MaxTemporal: 1 << 20, Layers: []*cascadepb.LayerDemand{
		{MaxSpatial: 3}, {MaxSpatial: 1 << 30, MaxTemporal: 300}, {}, {}, {MaxSpatial: 1}, nil,
	}}
	require.Equal(t, rtpstream.Everything(2), ParseDemand(lie), "of no encoding, or of none that is wanted")
}
