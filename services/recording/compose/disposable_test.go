package compose

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

func TestTopTemporalLayerIsLeftOut(t *testing.T) {
	t.Parallel()
	layered := clipOf(t, "layered")
	for i, f := range layered.frames {
		require.Equal(t, i%2 == 1, disposable(track.VP8, f.Data), i)
	}
	for _, name := range []string{"ramp", "h264"} {
		for _, f := range clipOf(t, name).frames {
			require.False(t, disposable(clipOf(t, name).info.Codec, f.Data))
		}
	}
	require.True(t, disposable(track.H264, []byte{0, 0, 0, 2, 0x01, 0x9a}))

	f := newFixture(t)
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", layered)
	f.events("001-a", ended(2000))
	job := f.job(Output{Format: MP4, Path: "out.mp4"})
	job.VideoOnly = true
	results, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	film := play(t, results[0].Location, true, false)
	for i := range 20 {
		require.InDelta(t, 30+8*i, film.brightness(time.Duration(i)*100*ms, 50, 20), 2, i)
	}
}

func FuzzDisposable(f *testing.F) {
	f.Add([]byte("\x51\x02\x00\xff\xff\xff\xff"))
	f.Add([]byte("\x00\x00\x00\x02\x01\x9a\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, frame []byte) {
		disposable(track.H264, frame)
		require.False(t, disposable(track.VP8, frame) && frame[0]&1 == 0, "a keyframe")
	})
}
