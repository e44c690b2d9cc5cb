package layers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func camera(n int) mesh.Source {
	s := mesh.Source{Kind: mesh.Video, Width: 1280, Height: 720}
	for i := range n {
		s.Encodings = append(s.Encodings, mesh.Encoding{Width: 1280 >> (n - 1 - i), Height: 720 >> (n - 1 - i)})
	}
	return s
}

func TestChooseEncoding(t *testing.T) {
	portrait := mesh.Source{Kind: mesh.Video, Width: 720, Height: 1280}
	for name, tc := range map[string]struct {
		src  mesh.Source
		n    int
		w    Wanted
		want int
	}{
		"disabled":                    {camera(3), 3, Wanted{Disabled: true, Quality: 2}, NoEncoding},
		"nothing stated":              {camera(3), 3, Wanted{Quality: QualityUnset}, 2},
		"thumbnail":                   {camera(3), 3, Wanted{Width: 160, Height: 90, Quality: QualityUnset}, 0},
		"exactly the lowest":          {camera(3), 3, Wanted{Width: 320, Height: 180, Quality: QualityUnset}, 0},
		"one pixel more":              {camera(3), 3, Wanted{Width: 321, Height: 180, Quality: QualityUnset}, 1},
		"larger than there is":        {camera(3), 3, Wanted{Width: 3840, Height: 2160, Quality: QualityUnset}, 2},
		"quality low":                 {camera(3), 3, Wanted{Quality: 0}, 0},
		"quality caps size":           {camera(3), 3, Wanted{Width: 1280, Quality: 1}, 1},
		"size caps quality":           {camera(3), 3, Wanted{Width: 100, Quality: 2}, 0},
		"high of four":                {camera(4), 4, Wanted{Quality: 2}, 3},
		"high of two":                 {camera(2), 2, Wanted{Quality: 2}, 1},
		"one encoding":                {camera(1), 1, Wanted{Width: 10, Height: 10, Quality: QualityUnset}, 0},
		"sizes by index":              {mesh.Source{Width: 1280, Height: 720}, 3, Wanted{Width: 640, Quality: QualityUnset}, 1},
		"long side of a portrait":     {portrait, 3, Wanted{Width: 360, Height: 640, Quality: QualityUnset}, 1},
		"no size known serves a wish": {mesh.Source{}, 3, Wanted{Width: 640, Quality: QualityUnset}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, tc.want, chooseEncoding(LongSides(tc.src, tc.n), tc.w))
		})
	}
	for w, want := range map[Wanted]uint8{
		{}:                                 rtpstream.AllTemporal,
		{FPS: 30}:                          rtpstream.AllTemporal,
		{FPS: 15}:                          1,
		{FPS: 7}:                           0,
		{Width: 320, Height: 180}:          rtpstream.AllTemporal,
		{Width: 160, Height: 240}:          1,
		{Width: 160, Height: 90, FPS: 30}:  rtpstream.AllTemporal,
		{Width: 1280, Height: 720, FPS: 5}: 0,
	} {
		require.Equal(t, want, maxTemporal(w), w)
	}
}

func TestLayerChoiceFallsBack(t *testing.T) {
	const ms = time.Millisecond
	c := New(camera(3), 3, Wanted{Quality: 2}, 1000*ms)
	expect := func(at time.Duration, encoding int, all bool) {
		t.Helper()
		e, a := c.Target(at)
		require.Equal(t, encoding, e)
		require.Equal(t, all, a)
	}
	expect(1000*ms, 2, false)
	expect(1999*ms, 2, false)
	expect(2000*ms, 2, true) // nothing of it for a second: ask for all
	c.Seen[0] = 2100 * ms
	expect(2150*ms, 0, true)
	c.Seen[1] = 2200 * ms
	expect(2250*ms, 1, true)
	c.Seen[2] = 2300 * ms
	expect(2350*ms, 2, false) // it is back
	expect(3300*ms, 2, true)  // and gone: 1 was not seen for a second either
	c.Want(Wanted{Quality: 0}, 3400*ms)
	expect(3400*ms, 0, false) // a new wish has its own patience
	c.Want(Wanted{Disabled: true}, 3500*ms)
	expect(9000*ms, NoEncoding, false)

	high := New(camera(3), 3, Wanted{Quality: 0}, 1)
	high.Seen[2] = 5000 * ms
	e, _ := high.Target(5001 * ms)
	require.Equal(t, 2, e, "rather too large than nothing")
}

// An unavailable encoding is not waited for, but keeps its demand, as it may become available.
func TestLayerChoiceUsesAvailableEncodings(t *testing.T) {
	const ms = time.Millisecond
	c := New(camera(3), 3, Wanted{Quality: 2}, 1000*ms)
	c.Seen[2] = 1100 * ms
	target := func(at time.Duration) int { e, _ := c.Target(at); return e }
	require.Equal(t, 2, target(1100*ms))
	c.Allow(0b011, 1150*ms)
	require.Equal(t, 1, target(1150*ms), "at once")
	require.Equal(t, 2, c.Ideal)
	c.Allow(0b001, 1200*ms)
	require.Equal(t, 0, target(1200*ms))
	c.Allow(0b100, 1250*ms)
	require.Equal(t, 2, target(1250*ms))
	c.Allow(0, 1300*ms)
	require.Equal(t, 2, target(1300*ms))
	c.Allow(rtpstream.AllEncodings, 1350*ms)
	require.Equal(t, 2, target(1350*ms))

	small := New(camera(3), 3, Wanted{Quality: 0}, 1000*ms)
	small.Allow(0b110, 1000*ms)
	e, _ := small.Target(1000 * ms)
	require.Equal(t, 1, e, "rather too large than nothing")
}

func TestChooseSpatial(t *testing.T) {
	three := &rtpstream.Structure{Spatials: 3, HasSizes: true}
	for l := range uint16(3) {
		three.Sizes[l] = rtpstream.PictureSize{Width: 320 << l, Height: 180 << l}
	}
	unsized := &rtpstream.Structure{Spatials: 2}
	for _, tc := range []struct {
		st   *rtpstream.Structure
		w    Wanted
		want uint8
	}{
		{nil, Wanted{Quality: QualityUnset, Width: 100}, rtpstream.AllSpatial},
		{nil, Wanted{}, 0},
		{three, Wanted{Quality: QualityUnset, Width: 300, Height: 170}, 0},
		{three, Wanted{Quality: QualityUnset, Width: 330}, 1},
		{three, Wanted{Quality: QualityUnset, Width: 641}, rtpstream.AllSpatial},
		{three, Wanted{Quality: 1}, 1},
		{three, Wanted{Quality: 2}, rtpstream.AllSpatial},
		{three, Wanted{Disabled: true}, rtpstream.AllSpatial},
		{unsized, Wanted{Quality: QualityUnset, Width: 500}, 0},
		{unsized, Wanted{Quality: QualityUnset, Width: 900}, rtpstream.AllSpatial},
		{&rtpstream.Structure{Spatials: 1}, Wanted{}, rtpstream.AllSpatial},
	} {
		require.Equal(t, tc.want, chooseSpatial(tc.st, 1280, tc.w), tc)
	}
	vp8 := New(mesh.Source{MIMEType: "video/VP8"}, 1, Wanted{}, 0)
	require.Equal(t, rtpstream.AllLayers, vp8.layers(nil))
	vp9 := New(mesh.Source{MIMEType: "video/VP9", Width: 1280}, 1, Wanted{Quality: QualityUnset, Width: 160, Height: 90}, 0)
	require.Equal(t, rtpstream.Layers{Temporal: 1}, vp9.layers(three))
}

// Of a stream with spatial layers (VP9, L3T1_KEY), a client gets those it needs for the size it displays: without gaps,
// with the marker on its last packet of a picture, and with more layers only from a keyframe on.
// Pages with adaptive stream report a new source as hidden until their layout is known.
