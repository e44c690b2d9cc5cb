package compose

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

func TestFileWithALeadTakesOverWithoutAClick(t *testing.T) {
	t.Parallel()
	f, tone := newFixture(t), clipOf(t, "tone")
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Microphone, "a-1.webm", tone.between(0, 4*time.Second))
	next := fileEvent(2000, "ada", timeline.Microphone, "a-2.webm")
	next.Source, next.Lead = fileEvent(0, "ada", timeline.Microphone, "a-1.webm").Source, 1000
	f.events("001-a", next, ended(6000))
	rest := clip{info: tone.info}.then(-2*time.Second, tone.between(2*time.Second, 6*time.Second))
	f.append("001-a", next.File, rest.bytes(t))
	job := f.fragmentedJob()
	job.AudioOnly, job.Renditions = true, nil
	results, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	film := play(t, results[0].Location, false, true)
	assert.Less(t, film.roughness(1500*ms, 5500*ms), 0.01)
	assert.InEpsilon(t, film.level(1500*ms, 1900*ms), film.level(5000*ms, 5500*ms), 0.1)
}

func TestJoinedSegmentsPlayAsMP4(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 1500, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", ended(4300))
	job := f.fragmentedJob()
	_, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	store, err := storage.Open(job.Store)
	require.NoError(t, err)
	for range 2 {
		require.NoError(t, hls.Join(t.Context(), store, "show/x", func(int) string { return "copy.mp4" }))
	}
	require.NoDirExists(t, f.path("show/x"))
	film := play(t, f.path("copy.mp4"), true, true)
	require.Equal(t, 43, film.frames())
	assert.InDelta(t, rampAt(4200*ms), film.brightness(4200*ms, 50, 20), 2)
	assert.InDelta(t, 1.5, film.onset(0).Seconds(), 0.02)
}
