package compose

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	testID   = "EG_test"
	testRate = 10
	ms       = time.Millisecond
)

var testSize = image.Pt(320, 180)

// clip is the frames of a source.
type clip struct {
	info   track.Info
	frames []track.Frame
}

func ffmpegOutput(t testing.TB, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(testneed.Program(t, "ffmpeg"), append([]string{"-v", "warning", "-nostdin", "-threads", "1"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s", &stderr)
	require.Empty(t, stderr.String(), "warnings of ffmpeg")
	return out
}

func readClip(t testing.TB, name string) (c clip) {
	t.Helper()
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	r, err := track.NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	for c.info = r.Info(); ; {
		f, err := r.Next()
		if err != nil {
			require.ErrorIs(t, err, io.EOF)
			return c
		}
		c.frames = append(c.frames, f)
	}
}

// clipRecipes are a filter graph and an encoder each. Pictures are of one brightness, and have one keyframe.
var clipRecipes = map[string][2]string{
	// The brightness of ramp is 30 at its start, and grows by 2 with each frame.
	"ramp":    {"color=s=64x36:r=10:d=8,geq=lum=30+2*N:cb=128:cr=128", "-c:v libvpx -crf 4 -qmax 4 -g 999 -auto-alt-ref 0"},
	"layered": {"color=s=64x36:r=20:d=2,geq=lum=30+4*N:cb=128:cr=128", "-c:v libvpx -deadline realtime -crf 4 -qmax 4 -g 999 " + threeLayers(100)},
	"vp9":     {"color=s=64x36:r=10:d=2,geq=lum=200:cb=128:cr=128", "-c:v libvpx-vp9 -deadline realtime -g 999"},
	"h264":    {"color=s=64x36:r=10:d=2,geq=lum=150:cb=128:cr=128", "-c:v libx264 -preset ultrafast -g 999"},
	"tall":    {"color=s=36x64:r=10:d=2,geq=lum=220:cb=128:cr=128", "-c:v libvpx -g 999 -auto-alt-ref 0"},
	"tone":    {"sine=440:r=48000:d=8", "-c:a libopus -b:a 48k -compression_level 0"},
	"phone":   {"sine=440:r=8000:d=2:samples_per_frame=160", "-c:a pcm_mulaw"},
}

// threeLayers returns libvpx's options for three temporal layers in the order 0, 2, 1, 2, which share the bits as those of a browser do.
func threeLayers(kbps int) string {
	return fmt.Sprintf("-lag-in-frames 0 -auto-alt-ref 0 -error-resilient default -b:v %dk -ts-parameters ts_number_layers=3:"+
		"ts_target_bitrate=%d,%d,%[1]d:ts_rate_decimator=4,2,1:ts_periodicity=4:ts_layer_id=0,2,1,2:ts_layering_mode=3", kbps, kbps*4/10, kbps*6/10)
}

var clips struct {
	sync.Mutex
	made map[string]clip
}

// clipOf returns a clip of clipRecipes. One process makes them all.
func clipOf(t testing.TB, name string) clip {
	t.Helper()
	clips.Lock()
	defer clips.Unlock()
	if clips.made == nil {
		dir, made := t.TempDir(), map[string]clip{}
		var args []string
		for name, recipe := range clipRecipes {
			args = append(append(args, "-filter_complex", recipe[0]+"["+name+"]", "-map", "["+name+"]", "-threads", "1"), strings.Fields(recipe[1])...)
			args = append(args, filepath.Join(dir, name+".mkv"))
		}
		ffmpegOutput(t, append([]string{"-v", "error"}, args...)...)
		for name := range clipRecipes {
			made[name] = readClip(t, filepath.Join(dir, name+".mkv"))
		}
		tone := made["tone"]
		tone.info.CodecPrivate = nil
		for i := range tone.frames {
			tone.frames[i].At = time.Duration(i) * 20 * ms
		}
		made["tone"], clips.made = tone, made
	}
	return clips.made[name]
}

// between returns the frames from one time to another.
func (c clip) between(from, to time.Duration) clip {
	out := clip{info: c.info}
	for _, f := range c.frames {
		if f.At >= from && f.At < to {
			out.frames = append(out.frames, f)
		}
	}
	return out
}

// then appends the frames of another clip, later by a time.
func (c clip) then(later time.Duration, next clip) clip {
	c.frames = append([]track.Frame(nil), c.frames...)
	for _, f := range next.frames {
		f.At += later
		c.frames = append(c.frames, f)
	}
	return c
}

func (c clip) bytes(t testing.TB) []byte {
	var b bytes.Buffer
	w, err := track.NewWriter(&b, c.info)
	require.NoError(t, err)
	for _, f := range c.frames {
		require.NoError(t, w.Write(f))
	}
	require.NoError(t, w.Flush())
	return b.Bytes()
}

// fixture is a recording in a folder.
type fixture struct {
	t    testing.TB
	root string
}

func newFixture(t testing.TB) *fixture { return &fixture{t, t.TempDir()} }

func (f *fixture) path(name string) string { return filepath.Join(f.root, name) }

func (f *fixture) append(leg, name string, data []byte) {
	dir := filepath.Join(f.root, testID, leg)
	require.NoError(f.t, os.MkdirAll(dir, 0o700))
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(f.t, err)
	defer file.Close()
	_, err = file.Write(data)
	require.NoError(f.t, err)
}

func lines(events ...timeline.Event) (b []byte) {
	for _, e := range events {
		b = timeline.Append(b, e)
	}
	return b
}

func (f *fixture) events(leg string, events ...timeline.Event) {
	f.append(leg, timeline.FileName, lines(events...))
}

func fileEvent(at int64, identity string, kind timeline.Kind, name string) timeline.Event {
	return timeline.Event{At: at, Type: timeline.File, Identity: identity, Kind: kind, Source: "TR_" + identity + string(kind), File: name}
}

// source adds a file with its event.
func (f *fixture) source(leg string, at int64, identity string, kind timeline.Kind, name string, c clip) {
	e := fileEvent(at, identity, kind, name)
	e.Encrypted = c.info.Encrypted
	f.events(leg, e)
	f.append(leg, name, c.bytes(f.t))
}

func began(at int64) timeline.Event {
	return timeline.Event{At: at, Type: timeline.Began, Format: timeline.Format, Start: time.Unix(1_700_000_000, 0)}
}
func ended(at int64) timeline.Event { return timeline.Event{At: at, Type: timeline.Ended} }

func (f *fixture) job(outputs ...Output) Job {
	return Job{ID: testID, Store: storage.Config{Folder: f.root}, Width: testSize.X, Height: testSize.Y, Framerate: testRate, Outputs: outputs}
}

// film is a decoded result.
type film struct {
	luma  []byte
	sound []float64 // the left channel at 48 kHz, 1 is full scale
}

// play decodes a file, which must cause no warning.
func play(t *testing.T, name string, video, audio bool) (f film) {
	t.Helper()
	args, pcm := []string{"-i", name}, filepath.Join(t.TempDir(), "pcm")
	if video {
		args = append(args, "-map", "0:v", "-fps_mode", "passthrough", "-vf", "extractplanes=y", "-f", "rawvideo", "pipe:1")
	}
	if audio {
		args = append(args, "-map", "0:a", "-f", "s16le", pcm)
	}
	f.luma = ffmpegOutput(t, args...)
	data, _ := os.ReadFile(pcm)
	for ; len(data) >= 4; data = data[4:] {
		f.sound = append(f.sound, float64(int16(binary.LittleEndian.Uint16(data)))/fullScale)
	}
	return f
}

func (f film) frames() int { return len(f.luma) / (testSize.X * testSize.Y) }

// brightness returns that of a point, in percent of the width and the height.
func (f film) brightness(at time.Duration, x, y int) float64 {
	return float64(f.luma[(int(at*testRate/time.Second)*testSize.Y+y*testSize.Y/100)*testSize.X+x*testSize.X/100])
}

func (f film) level(from, to time.Duration) float64 {
	var sum float64
	samples := f.sound[toSamples(from):toSamples(to)]
	for _, x := range samples {
		sum += x * x
	}
	return math.Sqrt(sum / float64(len(samples)))
}

// onset returns when the first sound after a time begins.
func (f film) onset(after time.Duration) time.Duration {
	for i := toSamples(after); i < int64(len(f.sound)); i++ {
		if math.Abs(f.sound[i]) > 0.03 {
			return fromSamples(i)
		}
	}
	return -1
}

// roughness returns the largest distance of a sample from the tone of 440 Hz that its two predecessors belong to.
func (f film) roughness(from, to time.Duration) (worst float64) {
	for i := toSamples(from); i < toSamples(to); i++ {
		worst = max(worst, math.Abs(f.sound[i]-2*math.Cos(2*math.Pi*440/48000)*f.sound[i-1]+f.sound[i-2]))
	}
	return worst
}
