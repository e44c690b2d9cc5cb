package compose

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// probe returns the values that ffprobe shows for some entries of a file's streams of a kind, "v" or "a".
func probe(t *testing.T, name, kind, entries string) []string {
	t.Helper()
	out, err := exec.Command(testneed.Program(t, "ffprobe"), "-v", "error", "-select_streams", kind, "-show_entries", entries, "-of", "default=nw=1:nk=1", name).Output()
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

func keyframesOf(t *testing.T, name string) (frames []int) {
	for i, flags := range probe(t, name, "v", "packet=flags") {
		if strings.HasPrefix(flags, "K") {
			frames = append(frames, i)
		}
	}
	return frames
}

// listen decodes a channel of a file at 48 kHz.
func listen(t *testing.T, name string, channel int) (f film) {
	for pcm := ffmpegOutput(t, "-i", name, "-vn", "-ar", "48000", "-f", "s16le", "pipe:1"); len(pcm) >= 4; pcm = pcm[4:] {
		f.sound = append(f.sound, float64(int16(binary.LittleEndian.Uint16(pcm[2*channel:])))/fullScale)
	}
	return f
}

// shortCall lasts four seconds. The camera runs from the start, and the microphone from one second on.
func shortCall(t *testing.T) *fixture {
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 1000, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", ended(4000))
	return f
}

func mustRun(t *testing.T, job Job) []Result {
	t.Helper()
	results, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	for _, r := range results {
		require.Empty(t, r.Error)
	}
	return results
}

func TestEncodingOptions(t *testing.T) {
	t.Parallel()
	f := shortCall(t)
	job := f.job(Output{Format: MP4, Path: "aac.mp4"}, Output{Format: MP4, Path: "opus.mp4", Opus: true}, Output{Format: MP3, Path: "a.mp3"},
		Output{Format: WebM, Path: "a.webm"}, Output{Format: OGG, Path: "a.ogg"})
	job.KeyframeSeconds, job.Profile, job.SampleRate = 1.3, "high", 44100
	mustRun(t, job)
	for name, want := range map[string]string{"aac.mp4": "aac 44100", "opus.mp4": "opus 48000", "a.mp3": "mp3 44100"} {
		assert.Equal(t, strings.Fields(want), probe(t, f.path(name), "a", "stream=codec_name,sample_rate"), name)
		sound := listen(t, f.path(name), 0)
		slack := 10 * ms
		if name == "a.mp3" { // it has the encoder's delay as silence at its start
			slack += 25 * ms
		}
		assert.InDelta(t, time.Second, sound.onset(0), float64(slack), name)
		assert.InDelta(t, targetLevel, sound.level(3*time.Second, 3900*ms), 0.015, name)
	}
	for _, name := range []string{"aac.mp4", "opus.mp4", "a.webm"} {
		assert.Equal(t, []int{0, 13, 26, 39}, keyframesOf(t, f.path(name)), name)
	}
	assert.Equal(t, []string{"High"}, probe(t, f.path("aac.mp4"), "v", "stream=profile"))
	assert.InDelta(t, rampAt(3*time.Second), play(t, f.path("opus.mp4"), true, false).brightness(3*time.Second, 50, 20), 1.5)
	ogg, err := os.ReadFile(f.path("a.ogg"))
	require.NoError(t, err)
	_, head, _ := bytes.Cut(ogg, []byte("OpusHead"))
	assert.EqualValues(t, 44100, binary.LittleEndian.Uint32(head[4:]), "the input sample rate of RFC 7845 §5.1")
}

func TestProfileAndQuality(t *testing.T) {
	t.Parallel()
	f := shortCall(t)
	var sizes [][2]int64
	for _, c := range []struct {
		profile, want string
		quality       int
	}{{"", "Constrained Baseline", 51}, {"main", "Main", 5}} {
		job := f.job(Output{Format: MP4, Path: fmt.Sprint(c.quality, ".mp4")}, Output{Format: WebM, Path: fmt.Sprint(c.quality, ".webm")})
		job.VideoOnly, job.Profile, job.VideoQuality = true, c.profile, c.quality
		results := mustRun(t, job)
		require.Equal(t, []string{c.want}, probe(t, results[0].Location, "v", "stream=profile"))
		sizes = append(sizes, [2]int64{results[0].Size, results[1].Size})
	}
	assert.Less(t, 3*sizes[0][0], 2*sizes[1][0], "H.264")
	assert.Less(t, 5*sizes[0][1], 4*sizes[1][1], "VP8")
}

func TestSegmentsAndImagesHaveTheirSuffixes(t *testing.T) {
	t.Parallel()
	f := shortCall(t)
	job := f.job(Output{Format: HLS, Path: "out/p.m3u8", SegmentSeconds: 3, Suffix: TimeSuffix},
		Output{Format: JPEG, Path: "out/count", ImageSeconds: 1},
		Output{Format: JPEG, Path: "out/time", ImageSeconds: 2, Suffix: TimeSuffix, ImageWidth: 64, ImageHeight: 64},
		Output{Format: JPEG, Path: "out/last", ImageSeconds: 1, Suffix: NoSuffix, ImageWidth: 160})
	job.KeyframeSeconds, job.SampleRate = 2, 16000
	results := mustRun(t, job)
	entries, err := os.ReadDir(f.path("out"))
	require.NoError(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	require.Equal(t, []string{
		"count_00000.jpeg", "count_00001.jpeg", "count_00002.jpeg", "last.jpeg", "p.m3u8", "p_20231114221320000.ts", "p_20231114221323000.ts",
		"time_20231114221321000.jpeg", "time_20231114221323000.jpeg",
	}, names)
	require.Equal(t, 3, results[1].Segments)
	assert.Equal(t, []int{0, 15, 30}, keyframesOf(t, results[0].Location), "each segment begins with a keyframe")
	assert.Equal(t, "16000", probe(t, results[0].Location, "a", "stream=sample_rate")[0])
	for name, want := range map[string]struct {
		size image.Point
		at   time.Duration
	}{
		"count_00001.jpeg": {testSize, 2 * time.Second}, "last.jpeg": {image.Pt(160, 90), 3 * time.Second},
		"time_20231114221321000.jpeg": {image.Pt(64, 64), time.Second},
	} {
		picture := readJPEG(t, f.path("out/"+name))
		require.Equal(t, want.size, picture.Bounds().Size(), name)
		assert.InDelta(t, (rampAt(want.at)-16)*255/219, grayAt(picture, want.size.Div(2)), 3, name)
		if want.size.X == want.size.Y {
			assert.InDelta(t, 0, grayAt(picture, image.Pt(32, 2)), 3, "a bar above a wider picture")
		}
	}
}

func readJPEG(t *testing.T, name string) image.Image {
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	picture, err := jpeg.Decode(bytes.NewReader(data))
	require.NoError(t, err)
	return picture
}

func grayAt(picture image.Image, p image.Point) float64 {
	return float64(color.GrayModel.Convert(picture.At(p.X, p.Y)).(color.Gray).Y)
}

func TestImagesAlone(t *testing.T) {
	t.Parallel()
	f := shortCall(t)
	job := f.job(Output{Format: JPEG, Path: "p", ImageSeconds: 2})
	job.Framerate = 30
	require.Equal(t, 2, mustRun(t, job)[0].Segments)
	assert.InDelta(t, (rampAt(3*time.Second)-16)*255/219, grayAt(readJPEG(t, f.path("p_00001.jpeg")), testSize.Div(2)), 3)
}

func TestSoundsHaveTheirChannels(t *testing.T) {
	t.Parallel()
	f, tone := newFixture(t), clipOf(t, "tone").between(0, time.Second)
	f.events("001-a", began(0))
	for i, channel := range []timeline.Channel{timeline.RightChannel, timeline.LeftChannel, ""} {
		e := fileEvent(int64(1000*i), fmt.Sprint("p", i), timeline.Microphone, fmt.Sprint(i, ".webm"))
		e.Channel = channel
		f.events("001-a", e)
		f.append("001-a", e.File, tone.bytes(t))
	}
	f.events("001-a", ended(3000))
	for alternate, want := range map[bool][2]string{false: {"-xx", "x-x"}, true: {"x-x", "-x-"}} {
		job := f.job(Output{Format: MP4, Path: fmt.Sprint(alternate, ".mp4")})
		job.AudioOnly, job.AlternateChannels = true, alternate
		name := mustRun(t, job)[0].Location
		for channel := range 2 {
			sound := listen(t, name, channel)
			for i, heard := range want[channel] {
				level := map[rune]float64{'x': targetLevel}[heard]
				assert.InDelta(t, level, sound.level(time.Duration(1000*i+500)*ms, time.Duration(1000*i+900)*ms), 0.015, "%v: channel %d at %d s", alternate, channel, i)
			}
		}
	}
}

// The work is kept up to a time at which a keyframe is due, and resampled sound joins there without a seam.
func TestOptionsOutlastAnInterruption(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", clipOf(t, "ramp"))
	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	f.events("001-a", timeline.Event{At: 10_500, Type: timeline.Alive})
	job := f.job(Output{Format: MP4, Path: "out.mp4"}, Output{Format: MP3, Path: "out.mp3"}, Output{Format: JPEG, Path: "p", ImageSeconds: 1})
	job.WorkDir, job.Live, job.KeyframeSeconds, job.SampleRate = f.path("work"), true, 0.8, 22050
	ctx, interrupt := context.WithTimeout(t.Context(), testneed.Patience)
	defer interrupt()
	_, err := Run(ctx, job, func(Progress) {
		least := int64(math.MaxInt64)
		for codec, enough := range map[string]int64{"h264": 62, "aac": 135, "mp3": 240} { // six seconds and a little
			log, err := openPacketLog(filepath.Join(job.WorkDir, workPrefix+codec))
			require.NoError(t, err)
			packets, _ := log.scan(func(int64, []byte) bool { return true })
			least = min(least, packets-enough)
			require.NoError(t, log.file.Close())
		}
		if least >= 0 {
			interrupt()
		}
	})
	require.ErrorIs(t, err, context.Canceled)

	f.events("001-a", ended(10_500))
	job.Live = false
	var done []time.Duration
	results, err := Run(t.Context(), job, func(p Progress) { done = append(done, p.Done) })
	require.NoError(t, err)
	require.GreaterOrEqual(t, done[0], 2*time.Second)
	require.Equal(t, []int{0, 8, 16, 24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 104}, keyframesOf(t, results[0].Location))
	for _, r := range results[:2] {
		sound := listen(t, r.Location, 0)
		for at := 3900 * ms; at < 4100*ms; at += 25 * ms {
			assert.InDelta(t, targetLevel, sound.level(at, at+25*ms), 0.01, "%s at %v", r.Path, at)
		}
		assert.Less(t, sound.roughness(3900*ms, 4100*ms), 0.003, "no click in %s", r.Path)
	}
	require.Equal(t, 10, results[2].Segments)
	for i := range 6 {
		picture := readJPEG(t, f.path(fmt.Sprintf("p_%05d.jpeg", i)))
		assert.InDelta(t, (rampAt(time.Duration(i+1)*time.Second)-16)*255/219, grayAt(picture, testSize.Div(2)), 3, i)
	}
}
