package layers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// The steps of a source depend on its measured rates and on what the client wants.
func TestSteps(t *testing.T) {
	const all = rtpstream.AllTemporal
	at := func(encoding int, spatial, temporal uint8, rate bwe.Bitrate) Step {
		return Step{Limit{encoding, rtpstream.Layers{Spatial: spatial, Temporal: temporal}}, rate}
	}
	simulcast := Rates{}
	simulcast.layers[0][0] = [sharedLayers]uint32{60_000, 40_000, 50_000}
	simulcast.layers[1][0] = [sharedLayers]uint32{500_000}
	simulcast.announced = [rtpstream.MaxEncodings]uint32{0, 450_000, 1_700_000}
	layered := simulcast
	layered.layers[1][0] = [sharedLayers]uint32{150_000, 100_000, 200_000}
	screen := camera(3)
	screen.Type = mesh.SourceScreenShare
	spatial := Rates{structure: &rtpstream.Structure{Spatials: 3}}
	spatial.layers[0][0] = [sharedLayers]uint32{50_000, 50_000}
	spatial.layers[0][1] = [sharedLayers]uint32{100_000, 100_000}
	vp9 := camera(1)
	vp9.MIMEType = "video/VP9"
	one := camera(1)
	for name, tc := range map[string]struct {
		src    mesh.Source
		w      Wanted
		limit  Limit
		allow  rtpstream.EncodingSet
		known  Rates
		expect []Step
	}{
		"everything": {camera(3), Wanted{Quality: 2}, Unlimited, rtpstream.AllEncodings, simulcast, []Step{
			at(0, 255, 0, 60_000), at(0, 255, 1, 100_000), at(0, 255, all, 150_000), at(1, 255, all, 500_000), at(2, 255, all, 1_700_000),
		}},
		"nobody begins a larger one with a quarter of its pictures": {camera(3), Wanted{Quality: 1}, Limit{0, rtpstream.AllLayers}, rtpstream.AllEncodings, layered, []Step{
			at(0, 255, 0, 60_000), at(0, 255, 1, 100_000), at(0, 255, all, 150_000), at(1, 255, 1, 250_000), at(1, 255, all, 450_000),
		}},
		"but a screen": {screen, Wanted{Quality: 1}, Limit{0, rtpstream.AllLayers}, rtpstream.AllEncodings, layered, []Step{
			at(0, 255, 0, 60_000), at(0, 255, 1, 100_000), at(0, 255, all, 150_000), at(1, 255, 0, 150_000), at(1, 255, 1, 250_000), at(1, 255, all, 450_000),
		}},
		"a small picture": {camera(3), Wanted{Width: 320, Quality: QualityUnset}, Unlimited, rtpstream.AllEncodings, simulcast, []Step{
			at(0, 255, 0, 60_000), at(0, 255, 1, 100_000), at(0, 255, all, 150_000),
		}},
		"a thumbnail has half of the pictures": {camera(3), Wanted{Width: 160, Quality: QualityUnset}, Unlimited, rtpstream.AllEncodings, simulcast, []Step{
			at(0, 255, 0, 60_000), at(0, 255, 1, 100_000),
		}},
		"nothing is wanted":   {camera(3), Wanted{Disabled: true}, Unlimited, rtpstream.AllEncodings, simulcast, nil},
		"one does not come":   {camera(3), Wanted{Quality: 1}, Unlimited, 0b110, simulcast, []Step{at(1, 255, all, 500_000)}},
		"only a larger comes": {camera(3), Wanted{Quality: 0}, Unlimited, 0b100, simulcast, []Step{at(2, 255, all, 921_600)}},
		"nothing is known":    {one, Wanted{Quality: 2}, Unlimited, rtpstream.AllEncodings, Rates{}, []Step{at(0, 255, all, 921_600)}},
		"no size either":      {mesh.Source{}, Wanted{Quality: 2}, Unlimited, rtpstream.AllEncodings, Rates{}, []Step{at(0, 255, all, 500_000)}},
		"what is left out elsewhere may be had again": {
			camera(3), Wanted{Quality: 1}, Limit{1, rtpstream.Layers{Spatial: 255}}, rtpstream.AllEncodings, simulcast, []Step{
				at(0, 255, 0, 60_000), at(0, 255, 1, 100_000), at(0, 255, all, 150_000), at(1, 255, 0, 500_000), at(1, 255, all, 1_000_000),
			},
		},
		"spatial layers": {vp9, Wanted{Quality: 2}, Unlimited, rtpstream.AllEncodings, spatial, []Step{
			at(0, 0, 0, 50_000), at(0, 0, all, 100_000), at(0, 1, 0, 150_000), at(0, 1, all, 300_000),
			at(0, 255, 0, 150_000+921_600), at(0, 255, all, 300_000+921_600), // the largest is not measured yet
		}},
		"fewer spatial layers": {vp9, Wanted{Quality: 0}, Unlimited, rtpstream.AllEncodings, spatial, []Step{
			at(0, 0, 0, 50_000), at(0, 0, all, 100_000),
		}},
		"spatial layers nobody knows": {vp9, Wanted{Quality: 2}, Unlimited, rtpstream.AllEncodings, Rates{}, []Step{at(0, 255, all, 921_600)}},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(tc.src, max(len(tc.src.Encodings), 1), tc.w, time.Second)
			c.Allow(tc.allow, time.Second)
			c.SetLimit(tc.limit, time.Second)
			require.Equal(t, tc.expect, c.Steps(nil, &tc.known))
		})
	}
}

func TestClaim(t *testing.T) {
	simulcast := Rates{}
	for e, rate := range []uint32{50_000, 200_000, 700_000} {
		simulcast.layers[e][0] = [sharedLayers]uint32{rate, rate, rate}
	}
	for name, tc := range map[string]struct {
		w              Wanted
		limit          Limit
		screen, speaks bool
		current        int
		priority       int
		need, enough   int
	}{
		"a small picture":             {w: Wanted{Width: 320, Quality: QualityUnset}, limit: Unlimited, current: 2, priority: prioritySmall},
		"a large one":                 {w: Wanted{Width: 1280, Quality: QualityUnset}, limit: Unlimited, current: 8, priority: priorityLarge, enough: 6},
		"no size stated":              {w: Wanted{Quality: 2}, limit: Unlimited, current: 8, priority: priorityLarge, enough: 6},
		"limited":                     {w: Wanted{Quality: 2}, limit: Limit{1, rtpstream.Layers{Spatial: 255, Temporal: 1}}, current: 4, priority: priorityLarge, enough: 6},
		"paused":                      {w: Wanted{Quality: 2}, limit: Paused, current: bwe.Paused, priority: priorityLarge, enough: 5},
		"who speaks":                  {w: Wanted{Quality: 2}, limit: Unlimited, speaks: true, current: 8, priority: prioritySpeaks, need: 2, enough: 6},
		"a screen":                    {w: Wanted{Quality: 2}, limit: Unlimited, screen: true, speaks: true, current: 8, priority: priorityFirst, need: 6, enough: 6},
		"what the client pinned":      {w: Wanted{Quality: 1, Priority: 1}, limit: Unlimited, current: 5, priority: priorityFirst, need: 3, enough: 3},
		"a lesser wish of it is none": {w: Wanted{Width: 320, Quality: QualityUnset, Priority: 2}, limit: Unlimited, current: 2, priority: prioritySmall},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(camera(3), 3, tc.w, time.Second)
			c.SetLimit(tc.limit, time.Second)
			steps := c.Steps(nil, &simulcast)
			got := c.Claim(steps, nil, tc.screen, tc.speaks)
			require.Len(t, got.Steps, len(steps))
			got.Steps = nil
			require.Equal(t, bwe.Claim{Current: tc.current, Priority: tc.priority, Need: tc.need, Enough: tc.enough}, got)
		})
	}
}

// A limit applies at once, regardless of what the client wants, and does not affect smaller encodings.
func TestLayerChoiceWithinALimit(t *testing.T) {
	const ms = time.Millisecond
	c := New(camera(3), 3, Wanted{Quality: 2}, 1000*ms)
	target := func() int { e, _ := c.Target(1000 * ms); return e }
	require.Equal(t, 2, target())
	require.True(t, c.SetLimit(Limit{1, rtpstream.Layers{Spatial: 255, Temporal: 0}}, 1000*ms))
	require.False(t, c.SetLimit(Limit{1, rtpstream.Layers{Spatial: 255, Temporal: 0}}, 1000*ms))
	require.Equal(t, 1, target())
	require.Equal(t, rtpstream.Layers{Spatial: 255, Temporal: 0}, c.AllowedLayers(1, nil))
	require.Equal(t, rtpstream.AllLayers, c.AllowedLayers(0, nil))
	c.Seen[2] = 2500 * ms
	e, _ := c.Target(2500 * ms)
	require.Equal(t, 1, e, "what does not come is not replaced by what does not fit")
	c.SetLimit(Paused, 2500*ms)
	e, _ = c.Target(2500 * ms)
	require.Equal(t, NoEncoding, e)
	c.SetLimit(Unlimited, 2500*ms)
	e, _ = c.Target(2500 * ms)
	require.Equal(t, 2, e)
}

// A source that the client does not display does not count as paused.
