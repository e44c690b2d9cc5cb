package compose

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// The brightness of the background, and of a tile without a picture.
const (
	background = 31
	emptyTile  = 52
)

func rampAt(t time.Duration) float64 { return 30 + 2*float64(t*testRate/time.Second) }

func TestEveryFormatIsInSync(t *testing.T) {
	t.Parallel()
	f, tone := newFixture(t), clipOf(t, "tone")
	f.events("001-a", began(0))
	f.source("001-a", 300, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 500, "ada", timeline.Microphone, "a.webm", tone.between(0, time.Second).then(0, tone.between(2500*ms, 8*time.Second)))
	f.events("001-a", ended(4500))
	blocked := f.path("a file")
	require.NoError(t, os.WriteFile(blocked, nil, 0o600))
	job := f.job(
		Output{Format: MP4, Path: "out/call.mp4"}, Output{Format: WebM, Path: "out/call.webm"}, Output{Format: OGG, Path: "out/call.ogg"},
		Output{Format: HLS, Path: "out/call.m3u8", SegmentSeconds: 2, SegmentPrefix: "out/parts/p", LivePlaylist: "live.m3u8"},
		Output{Format: MP4, Path: "x.mp4", Store: &storage.Config{Folder: filepath.Join(blocked, "below")}},
	)
	job.WorkDir = f.path("work")
	var last Progress
	results, err := Run(t.Context(), job, func(p Progress) { last = p })
	require.NoError(t, err)
	require.Equal(t, 4500*ms, last.Total)
	require.NotEmpty(t, results[4].Error, "an output that fails does not end the others")
	require.NoDirExists(t, job.WorkDir)

	for _, r := range results[:4] {
		require.Empty(t, r.Error)
		require.Empty(t, r.Warnings)
		require.Equal(t, 4500*ms, r.Duration)
		video := !strings.HasSuffix(r.Path, ".ogg")
		film := play(t, r.Location, video, true)
		lead := 0 * ms
		if r.Segments > 0 { // MPEG-TS has the priming as sound before the first picture
			lead = fromSamples(1024)
		}
		assert.InDelta(t, 3*time.Second, film.onset(2*time.Second)-lead, float64(10*ms), r.Path)
		assert.InDelta(t, targetLevel, film.level(3500*ms, 4400*ms), 0.015, r.Path)
		assert.Less(t, film.level(1700*ms, 2900*ms), 0.001, r.Path)
		if video {
			require.Equal(t, 45, film.frames(), r.Path)
			assert.InDelta(t, emptyTile, film.brightness(0, 50, 20), 2, r.Path)
			for _, at := range []time.Duration{time.Second, 3 * time.Second} {
				assert.InDelta(t, rampAt(at-300*ms), film.brightness(at, 50, 20), 1.5, r.Path)
			}
		}
	}
	mp4, err := os.ReadFile(results[0].Location)
	require.NoError(t, err)
	require.Len(t, mp4, int(results[0].Size))
	require.Less(t, bytes.Index(mp4, []byte("moov")), bytes.Index(mp4, []byte("mdat")), "the index comes first")
	require.Equal(t, 3, results[3].Segments)
	playlist, err := os.ReadFile(f.path("live.m3u8"))
	require.NoError(t, err)
	require.Contains(t, string(playlist), "#EXTINF:2.000,\nout/parts/p_00001.ts\n#EXTINF:0.500,\nout/parts/p_00002.ts\n#EXT-X-ENDLIST\n")
}

func TestSourcesChangeAndBreak(t *testing.T) {
	t.Parallel()
	f, ramp := newFixture(t), clipOf(t, "ramp")
	noise := clip{info: ramp.info}
	for i := range 40 {
		noise.frames = append(noise.frames, track.Frame{At: time.Duration(i) * 100 * ms, Keyframe: i == 0, Data: bytes.Repeat([]byte{byte(2 * i), 0xff}, 30)})
	}
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "1.webm", ramp.between(0, time.Second).then(time.Second, clipOf(t, "tall")))
	f.source("001-a", 0, "bob", timeline.Camera, "noise.webm", noise)
	f.events("001-a", fileEvent(0, "cy", timeline.Camera, "text.webm"), fileEvent(0, "cy", timeline.Microphone, "missing.webm"),
		fileEvent(0, "di", timeline.Camera, "cut.webm"))
	f.append("001-a", "text.webm", []byte("#EXTM3U\nfile:///etc/passwd\n"))
	cut := ramp.between(0, 1100*ms).bytes(t)
	f.append("001-a", "cut.webm", cut[:len(cut)-3])
	f.source("001-a", 1000, "di", timeline.Microphone, "phone.mkv", clipOf(t, "phone"))
	f.append("001-a", timeline.FileName, []byte("not JSON\n"))
	f.source("001-a", 2000, "ada", timeline.Camera, "2.webm", clipOf(t, "vp9"))
	f.source("001-a", 3000, "ada", timeline.Camera, "3.mkv", clipOf(t, "h264"))
	f.events("001-a", ended(4000))

	results, err := Run(t.Context(), f.job(Output{Format: MP4, Path: "out.mp4"}, Output{Format: Original, Path: "ada"}), nil)
	require.NoError(t, err)
	film := play(t, results[0].Location, true, true)
	assert.InDelta(t, rampAt(500*ms), film.brightness(500*ms, 10, 15), 2)
	assert.InDelta(t, 220, film.brightness(1500*ms, 25, 15), 3, "another size in the same file")
	assert.InDelta(t, background, film.brightness(1500*ms, 10, 15), 3, "beside an upright picture")
	assert.InDelta(t, 200, film.brightness(2000*ms, 10, 15), 3, "VP9")
	assert.InDelta(t, 150, film.brightness(3000*ms, 10, 15), 3, "H.264")
	assert.InDelta(t, emptyTile, film.brightness(time.Second, 60, 10), 3, "noise")
	assert.InDelta(t, emptyTile, film.brightness(time.Second, 10, 58), 3, "no Matroska")
	assert.InDelta(t, rampAt(900*ms), film.brightness(2*time.Second, 60, 58), 2, "the last picture of a cut file")
	assert.InDelta(t, time.Second, film.onset(0), float64(10*ms), "G.711")
	for _, name := range []string{"noise.webm", "text.webm", "missing.webm", timeline.FileName} {
		assert.Contains(t, strings.Join(results[0].Warnings, "\n"), name)
	}
	require.Equal(t, "ada.webm", results[1].Path)
	require.Equal(t, []string{"ada-2.webm", "ada-3.mkv"}, results[1].More)
	require.Equal(t, clipOf(t, "h264").frames, readClip(t, f.path("ada-3.mkv")).frames)
}

// A source that was hidden, or whose tile changes, shows the right frame at once though its only keyframe is long past.
func TestLayoutsChangeWithoutKeyframes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Screen, "screen.mkv", clipOf(t, "h264").between(0, 100*ms))
	f.source("001-a", 0, "bob", timeline.Camera, "bob.webm", clipOf(t, "ramp"))
	f.events("001-a",
		timeline.Event{At: 0, Type: timeline.Speaking, Speakers: []string{"bob"}},
		timeline.Event{At: 3000, Type: timeline.Layout, Layout: "presentation"},
		timeline.Event{At: 4000, Type: timeline.FileEnded, File: "screen.mkv"},
		timeline.Event{At: 5000, Type: timeline.Muted, Identity: "bob", Source: "TR_bobcamera", Kind: timeline.Camera},
		ended(6000))
	job := f.job(Output{Format: MP4, Path: "out.mp4"})
	job.Layout, job.VideoOnly = "single-speaker", true
	results, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	film := play(t, results[0].Location, true, false)
	assert.InDelta(t, 150, film.brightness(2900*ms, 85, 78), 2, "a screen that stands still")
	assert.InDelta(t, rampAt(3*time.Second), film.brightness(3*time.Second, 85, 78), 2, "the picture in the picture")
	assert.InDelta(t, 150, film.brightness(3*time.Second, 40, 30), 2)
	assert.InDelta(t, rampAt(4*time.Second), film.brightness(4*time.Second, 40, 30), 2, "the speaker")
	assert.InDelta(t, emptyTile, film.brightness(5*time.Second, 40, 30), 2, "muted")
}

func TestOriginalJoinsLegs(t *testing.T) {
	t.Parallel()
	f, tone := newFixture(t), clipOf(t, "tone")
	for _, leg := range []struct {
		name     string
		from, to int64
	}{{"001-a", 0, 3000}, {"002-b", 2000, 7000}, {"003-c", 3000, 4000}} {
		f.events(leg.name, began(leg.from))
		f.source(leg.name, leg.from, "ada", timeline.Microphone, "a.webm", tone.between(0, time.Duration(leg.to-leg.from)*ms))
		f.events(leg.name, timeline.Event{At: leg.to, Type: timeline.Alive})
	}
	f.events("002-b", ended(7000))
	results, err := Run(t.Context(), f.job(Output{Format: Original, Path: "ada"}, Output{Format: Original, Path: "ada.ogg"}), nil)
	require.NoError(t, err)
	frames := readClip(t, f.path("ada.webm")).frames
	require.Len(t, frames, 350)
	for i, frame := range frames {
		require.Equal(t, time.Duration(i)*20*ms, frame.At)
	}
	require.InDelta(t, 7*48000, 2*len(play(t, results[1].Location, false, true).sound), 960) // of one channel
}

func TestGoesOnAfterInterruption(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", timeline.Event{At: 8000, Type: timeline.Alive})
	job := f.job(Output{Format: MP4, Path: "out.mp4"}, Output{Format: OGG, Path: "out.ogg"}, Output{Format: HLS, Path: "out.m3u8", SegmentSeconds: 2})
	job.WorkDir, job.Live = f.path("work"), true

	// A live job stops liveDelay before the end of this timeline.
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := Run(ctx, job, func(p Progress) {
		opus, err := openPacketLog(filepath.Join(job.WorkDir, workPrefix+"opus"))
		require.NoError(t, err)
		defer opus.file.Close()
		if packets, _ := opus.scan(func(int64, []byte) bool { return true }); packets > 210 && p.Outputs[2].Segments == 2 {
			_, err := Run(ctx, job, nil)
			assert.ErrorContains(t, err, "another process composes in")
			interrupt()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	require.NoFileExists(t, f.path("out.mp4"))
	torn, err := os.OpenFile(filepath.Join(job.WorkDir, workPrefix+"h264"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	torn.Write(make([]byte, 100))
	torn.Close()
	first, err := os.Stat(f.path("out_00000.ts"))
	require.NoError(t, err)

	f.events("001-a", ended(8000))
	job.Live = false
	var done []time.Duration
	results, err := Run(t.Context(), job, func(p Progress) { done = append(done, p.Done) })
	require.NoError(t, err)
	require.GreaterOrEqual(t, done[0], 4*time.Second)
	again, err := os.Stat(f.path("out_00000.ts"))
	require.NoError(t, err)
	require.True(t, os.SameFile(first, again), "a stored segment stays")
	require.Equal(t, 4, results[2].Segments)
	for _, r := range results[:2] {
		video := r.Path == "out.mp4"
		film := play(t, r.Location, video, true)
		assert.InDelta(t, 8*48000, len(film.sound), 1024, r.Path)
		assert.Less(t, film.roughness(3900*ms, 4100*ms), 0.003, "no click in %s", r.Path)
		for at := 3900 * ms; at < 4100*ms; at += 25 * ms {
			assert.InDelta(t, targetLevel, film.level(at, at+25*ms), 0.01, "%s at %v", r.Path, at)
		}
		if video {
			require.Equal(t, 80, film.frames())
			for _, at := range []time.Duration{3900 * ms, 4000 * ms, 7000 * ms} {
				assert.InDelta(t, rampAt(at), film.brightness(at, 50, 20), 1.5)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	original := Output{Format: Original, Path: "out"}
	for want, events := range map[string][]timeline.Event{
		"has no folder with a timeline.jsonl": nil,
		"nobody was in the room":              {began(0), ended(5000)},
		"the source has no frames":            {began(0), fileEvent(0, "ada", timeline.Camera, "missing"), ended(5000)},
		"upgrade it":                          {{Type: timeline.Began, Format: timeline.Format + 1}},
		"at most 720h0m0s can be composed":    {began(0), ended(1 << 60)},
	} {
		f := newFixture(t)
		if events != nil {
			f.events("001-a", events...)
		}
		_, err := Run(t.Context(), f.job(original), nil)
		assert.ErrorContains(t, err, want)
	}
	for want, change := range map[string]func(*Job){
		`no layout "mosaic": the layouts are grid`: func(j *Job) { j.Layout = "mosaic" },
		"321x180 is odd": func(j *Job) { j.Width = 321 },
		"framerate: 1000 is not between 1 and 60": func(j *Job) { j.Framerate = 1000 },
		"not the name of a recording":             func(j *Job) { j.ID = "../x" },
		"not a path within the storage":           func(j *Job) { j.Outputs[0].Path = "/etc/x" },
		"the path of another output":              func(j *Job) { j.Outputs = append(j.Outputs, original) },
		`no format "avi"`:                         func(j *Job) { j.Outputs[0].Format = "avi" },
		"there must be 1 to 16":                   func(j *Job) { j.Outputs = nil },
		"OGG holds only sound":                    func(j *Job) { j.Outputs[0].Format, j.VideoOnly = OGG, true },
		"rtmp://host/app/key":                     func(j *Job) { j.Outputs[0] = Output{Format: RTMP, URL: "file:///s3cret"} },
	} {
		job := newFixture(t).job(original)
		change(&job)
		err := job.Validate()
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "s3cret")
	}
}

func TestDefaultFramerate(t *testing.T) {
	plan := func(cameras int) *scene.Plan {
		events := []timeline.Event{{Type: timeline.Joined, Identity: "listener"}}
		for _, who := range strings.Split("abcde", "")[:cameras] {
			events = append(events, fileEvent(0, who, timeline.Camera, who))
		}
		return scene.Direct([][]timeline.Event{events}, scene.Options{Canvas: testSize})
	}
	require.Equal(t, 30, Job{}.framerate(plan(4)))
	require.Equal(t, 15, Job{}.framerate(plan(5)))
	require.Equal(t, 30, Job{Live: true}.framerate(plan(5)))
	require.Equal(t, 25, Job{Framerate: 25}.framerate(plan(5)))
}
