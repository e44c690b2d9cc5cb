package compose

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func (f *fixture) fragmentedJob() Job {
	job := f.job(Output{Format: FragmentedHLS, Directory: "show/x", Path: "show/all.m3u8", LivePlaylist: "now.m3u8"})
	job.Renditions = []int{720, 90}
	return job
}

func (f *fixture) text(name string) string {
	data, err := os.ReadFile(f.path(name))
	require.NoError(f.t, err)
	return string(data)
}

func probeEntries(t *testing.T, name, streams, entries string) []string {
	out, err := exec.Command(testneed.Program(t, "ffprobe"), "-v", "error", "-select_streams", streams, "-show_entries", entries, "-of", "csv=p=0", name).Output()
	require.NoError(t, err)
	return strings.Fields(string(out))
}

var variantLines = regexp.MustCompile(`#EXT-X-STREAM-INF:BANDWIDTH=(\d+).*CODECS="(.*)"(?:,RESOLUTION=(\w+))?.*\n(.*)\n`)

func TestFragmentedHLSHasAlignedRenditions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 1500, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", ended(4300))
	results, err := Run(t.Context(), f.fragmentedJob(), nil)
	require.NoError(t, err)
	require.Equal(t, 5, results[0].Segments)
	require.Equal(t, 4300*ms, results[0].Duration)

	variants := variantLines.FindAllStringSubmatch(f.text("show/all.m3u8"), -1)
	require.Len(t, variants, 2)
	for i, size := range []string{"320x180", "160x90"} {
		name := f.path("show/" + variants[i][4])
		require.Equal(t, size, variants[i][3])
		stream := strings.Split(probeEntries(t, name, "v", "stream=width,height,level")[0], ",")
		require.Equal(t, size, stream[0]+"x"+stream[1])
		level, _ := strconv.Atoi(stream[2])
		require.Regexp(t, fmt.Sprintf("^avc1.42[cd]0%02x,mp4a.40.2$", level), variants[i][2], "Constrained Baseline; d0 marks level 1b")
		packets := probeEntries(t, name, "v", "packet=pts_time,flags")
		require.Len(t, packets, 43)
		for k, packet := range packets {
			require.True(t, strings.HasPrefix(packet, fmt.Sprintf("%.6f,%s", float64(k)/testRate, map[bool]string{true: "K", false: "_"}[k%testRate == 0])), packet)
		}
	}
	film := play(t, f.path("show/"+variants[0][4]), true, true)
	for _, at := range []time.Duration{0, 900 * ms, time.Second, 4200 * ms} {
		assert.InDelta(t, rampAt(at), film.brightness(at, 50, 20), 2)
	}
	assert.InDelta(t, 1.5, film.onset(0).Seconds(), 0.02)
	assert.Less(t, film.roughness(1900*ms, 4100*ms), 0.01, "no click between segments")
	require.Contains(t, f.text("now.m3u8"), "\nshow/x/90p.m3u8\n")
	require.Contains(t, f.text("show/x/90p.m3u8"), "#EXT-X-PROGRAM-DATE-TIME:2023-11-14T22:13:20.000Z\n")
}

func TestFragmentedHLSMarksWhereNobodyPublishes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", timeline.Event{At: 1500, Type: timeline.Left, Identity: "ada"})
	f.source("001-a", 3000, "bob", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.events("001-a", ended(5000))
	_, err := Run(t.Context(), f.fragmentedJob(), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"off-air-1", "off-air-2"}, regexp.MustCompile(`off-air-\d+`).FindAllString(f.text("show/x/90p.m3u8"), -1))
}

// RFC 8216 §4.3.4.2: BANDWIDTH is the peak segment bit rate. Noise after stillness fills the encoder's buffer.
func TestFragmentedHLSKeepsItsBandwidth(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	noisy := func(graph, encoder string) clip {
		name := f.path("noise.mkv")
		ffmpegOutput(t, append(append([]string{"-v", "error", "-y", "-filter_complex", graph}, strings.Fields(encoder)...), name)...)
		return readClip(t, name)
	}
	f.events("001-a", began(0))
	f.source("001-a", 1000, "ada", timeline.Camera, "v.mkv", noisy("color=gray:s=160x90:r=10:d=3,noise=alls=60:allf=t", "-c:v libx264 -preset ultrafast"))
	f.source("001-a", 1000, "ada", timeline.Microphone, "a.webm", noisy("anoisesrc=d=3:seed=1", "-c:a libopus"))
	f.events("001-a", ended(4000))
	job := f.fragmentedJob()
	job.VideoKbps = 800
	_, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	whole := variantLines.FindAllStringSubmatch(f.text("show/x/index.m3u8"), -1)
	for i, variant := range variantLines.FindAllStringSubmatch(f.text("show/x/live.m3u8"), -1) {
		peak := 0.0
		for _, segment := range regexp.MustCompile(`.*\.m4s`).FindAllString(f.text("show/x/"+variant[4]), -1) {
			peak = max(peak, 8*float64(len(f.text("show/x/"+segment))))
		}
		promised, _ := strconv.ParseFloat(variant[1], 64)
		measured, _ := strconv.ParseFloat(whole[i][1], 64)
		require.InDelta(t, peak, measured, 1)
		require.LessOrEqual(t, peak, promised)
		require.Greater(t, peak, promised*0.7)
	}
}

func TestFragmentedHLSOfAudioOrVideoAlone(t *testing.T) {
	t.Parallel()
	for _, audio := range []bool{true, false} {
		f := newFixture(t)
		f.events("001-a", began(0))
		f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
		f.events("001-a", ended(4500))
		job := f.fragmentedJob()
		job.AudioOnly, job.VideoOnly, job.SampleRate, job.Renditions, job.Outputs[0].SegmentSeconds = audio, !audio, 44100, nil, 2
		results, err := Run(t.Context(), job, nil)
		require.NoError(t, err)
		require.Equal(t, 3, results[0].Segments)
		require.InDelta(t, 4.5, results[0].Duration.Seconds(), 0.06)
		require.Len(t, variantLines.FindAllString(f.text("now.m3u8"), -1), 1)
		if film := play(t, results[0].Location, !audio, audio); audio {
			require.InDelta(t, 4.5*44100, len(film.sound), 3000)
		} else {
			require.Equal(t, 45, film.frames())
		}
	}
}

// A composer publishes up to the newest event although a source has stopped. Its successor leaves out the gap.
func TestFragmentedHLSGoesOnInTheNextLeg(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := f.fragmentedJob()
	job.Live, job.Leg = true, 1
	first := newRecorder(t, job.Store, "001-a")
	first.write("v.webm", clipOf(t, "ramp").between(0, 3900*ms).bytes(t))
	first.write("a.webm", clipOf(t, "tone").between(0, time.Second).bytes(t))
	first.write(timeline.FileName, lines(began(0), fileEvent(0, "ada", timeline.Camera, "v.webm"), fileEvent(0, "ada", timeline.Microphone, "a.webm"),
		timeline.Event{At: 3900, Type: timeline.Alive}))
	ctx, kill := context.WithTimeout(t.Context(), testneed.Patience)
	defer kill()
	_, err := Run(ctx, job, func(p Progress) {
		if p.Outputs[0].Segments == 3 {
			kill()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	before := f.text("show/x/180p.m3u8")
	require.NotContains(t, before, "ENDLIST")

	first.close()
	second := newRecorder(t, job.Store, "002-b")
	second.write("v.webm", clipOf(t, "vp9").bytes(t))
	late := lines(began(7000), fileEvent(7000, "ada", timeline.Camera, "v.webm"), timeline.Event{At: 8900, Type: timeline.Alive})
	var written sync.WaitGroup
	written.Go(func() { // as a bucket gets it, after the composer has begun
		time.Sleep(2 * followPoll)
		second.write(timeline.FileName, late)
	})
	job.Leg, job.Node = 2, "b"
	stop := sync.OnceFunc(func() {
		written.Wait()
		second.write(timeline.FileName, lines(ended(9000)))
		second.close()
	})
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	results, err := Run(ctx, job, func(p Progress) {
		if p.Outputs[0].Segments == 4 {
			stop()
		}
	})
	require.NoError(t, err)
	require.Equal(t, 5, results[0].Segments)
	after, continued := strings.CutPrefix(f.text("show/x/180p.m3u8"), before+"#EXT-X-DISCONTINUITY\n")
	require.True(t, continued, after)
	require.Regexp(t, `(?s)22:13:27.000Z.*_00007.m4s.*_00008.m4s\n#EXT-X-ENDLIST\n$`, after)
	film := film{luma: ffmpegOutput(t, "-v", "error", "-i", f.path("show/x/180p-all.m3u8"), "-an", "-fps_mode", "passthrough", "-vf", "extractplanes=y", "-f", "rawvideo", "-")}
	require.Equal(t, 50, film.frames())
	assert.InDelta(t, rampAt(2900*ms), film.brightness(2900*ms, 50, 20), 2)
	assert.InDelta(t, 200, film.brightness(3*time.Second, 50, 20), 3)
}

func TestFragmentedHLSOutlastsItsEncoders(t *testing.T) {
	for name, c := range map[string]struct {
		crashes, frames int
		fails           bool
	}{"after some segments": {1, 25, false}, "at the start": {maxEncoderFailures - 1, 1, false}, "always": {maxEncoderFailures, 1, true}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.events("001-a", began(0))
			f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
			f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
			f.events("001-a", ended(4300))
			folder := t.TempDir()
			script := fmt.Sprintf(`#!%s
case "$*" in *"-c:v libx264"*) for n in $(seq %d); do mkdir %s/$n 2>/dev/null && { head -c %[5]d | %[4]s "$@"; exit 1; }; done; esac
exec %[4]s "$@"
`, testneed.Program(t, "sh"), c.crashes, folder, testneed.Program(t, "ffmpeg"), c.frames*320*180*3/2)
			require.NoError(t, os.WriteFile(filepath.Join(folder, "ffmpeg"), []byte(script), 0o700))
			t.Setenv("PATH", folder+string(os.PathListSeparator)+os.Getenv("PATH"))
			job := f.fragmentedJob()
			job.Renditions = nil
			results, err := Run(t.Context(), job, nil)
			if c.fails {
				require.ErrorContains(t, err, "encode h264: ffmpeg: exit status 1")
				return
			}
			require.NoError(t, err)
			require.Contains(t, strings.Join(results[0].Warnings, ""), "an encoder was started again")
			require.NotContains(t, f.text("show/x/180p.m3u8"), "#EXT-X-DISCONTINUITY\n")
			film := play(t, f.path("show/x/180p-all.m3u8"), true, true)
			require.Equal(t, 43, film.frames())
			for at := 500 * ms; at < 4*time.Second; at += time.Second {
				assert.InDelta(t, rampAt(at), film.brightness(at, 50, 20), 2)
			}
			assert.Less(t, film.roughness(500*ms, 2900*ms), 0.01, "no click")
		})
	}
}

func TestFragmentedHLSKeepsItsSecretOutOfErrors(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0), timeline.Event{Type: timeline.Joined, Identity: "ada"}, ended(1000))
	job := f.job(Output{Format: FragmentedHLS, Path: "all.m3u8", Directory: "taken/s3cret", PublicURL: "https://cdn.example.org/s3cret"})
	require.NoError(t, os.MkdirAll(f.path("taken"), 0o700))
	require.NoError(t, os.Symlink(t.TempDir(), f.path("taken/s3cret")))
	_, err := Run(t.Context(), job, nil)
	require.ErrorContains(t, err, "taken/{redacted}")
	require.NotContains(t, err.Error(), "s3cret")
}

func TestAQuietTimelineDoesNotGrowInMemory(t *testing.T) {
	var l legReader
	all := []timeline.Event{began(0), {Type: timeline.Joined, Identity: "ada"}, {Type: timeline.Joined, Identity: "bob"}}
	for at := int64(500); at < 600_000; at += 500 {
		if all = append(all, timeline.Event{At: at, Type: timeline.Alive}); at%100_000 <= 500 {
			all = append(all, timeline.Event{At: at, Type: timeline.Speaking, Speakers: []string{"ada", "bob"}[at%1000/500:][:1]})
		}
	}
	for _, e := range all {
		l.add(e)
	}
	require.Less(t, len(l.events), 80)
	o := scene.Options{Canvas: testSize}
	require.Equal(t, scene.Direct([][]timeline.Event{all}, o), scene.Direct([][]timeline.Event{l.events}, o))
}
