package pipeline

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func TestIngressPresets(t *testing.T) {
	var o Options
	require.NoError(t, o.SetVideoPreset(0))
	require.Equal(t, []Layer{{320, 180, 237_500}, {640, 360, 671_751}, {1280, 720, 1_900_000}}, ladder(o.Video.Layers, size(1920, 1080), 0))
	require.Equal(t, []Layer{{180, 320, 237_500}, {360, 640, 671_751}}, ladder(o.Video.Layers, size(360, 640), 0))
	require.NoError(t, o.SetVideoPreset(7))
	require.Equal(t, VideoOptions{Layers: []Layer{{960, 540, 1_300_000}, {480, 270, 459_619}}, Codec: frame.H264, FrameRate: 25}, o.Video)
	require.NoError(t, o.SetAudioPreset(1))
	require.Equal(t, AudioOptions{Bitrate: 64_000, Channels: 1}, o.Audio)
	require.ErrorContains(t, o.SetVideoPreset(10), "use 0 to 9")
	require.ErrorContains(t, o.SetAudioPreset(-1), "use 0 or 1")
}

func TestLadderKeepsTheShapeAndNeverUpscales(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	side := func() uint32 { return 64 + random.Uint32N(2000) }
	for range 2000 {
		wanted := make([]Layer, random.IntN(5))
		for i := range wanted {
			wanted[i] = Layer{side(), side(), random.Uint32N(2) * random.Uint32()}
		}
		picture := size(side(), side())
		layers := ladder(wanted, picture, 0)
		require.True(t, len(layers) >= 1 && len(layers) <= MaxLayers)
		for i, l := range layers {
			require.True(t, l.Width <= picture.Width && l.Height <= picture.Height && l.Width%2 == 0 && l.Height%2 == 0 && l.Bitrate > 0, "%v of %v", l, picture)
			require.InDelta(t, l.Width*picture.Height, l.Height*picture.Width, float64(2*max(picture.Width, picture.Height)))
			require.True(t, i == 0 || l.pixels() > layers[i-1].pixels())
		}
		require.Len(t, ladder(wanted, size(side(), side()), len(layers)), len(layers), "another resolution fits the same track")
	}
}

func FuzzPictureReader(f *testing.F) {
	f.Add([]byte("\x67\x64\x00\x0b\xac\xd9\x42\x8d\xf9\x30\x11\x00\x00\x03\x00\x01\x00\x00\x03\x00\x3c\x0f\x14\x29\x96"), []byte("\x65\x88\x84"))
	f.Add([]byte("\x06\xff\x06\x01\x80"), []byte("\x01\x9e"))
	f.Add([]byte("\x0a\x0b\x00\x00\x00\x03\xb4\xfd\x93\xff\xe6\x01"), []byte("\x32\x81"))
	f.Add([]byte("\x10\x02\x00\x9d\x01\x2a\xa0\x00\x5a\x00"), []byte("\x82\x49\x83\x42"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		for _, codec := range []frame.Codec{frame.H264, frame.H265, frame.VP8, frame.VP9, frame.AV1} {
			var r pictureReader
			for _, units := range [][][]byte{{first, second}, {second}} {
				p, err := r.read(codec, frame.Frame{Units: slices.Clone(units)})
				if err != nil || !p.key {
					continue
				}
				require.True(t, p.size.Valid() && p.shown.Valid())
				require.NotEmpty(t, ladder(nil, p.shown, 0))
				payloader(codec).Payload(payloadBytes, p.data)
			}
		}
	})
}
