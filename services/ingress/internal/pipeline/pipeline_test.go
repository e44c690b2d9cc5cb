package pipeline

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func size(width, height uint32) videoheader.Size {
	return videoheader.Size{Width: width, Height: height}
}

// all runs subtests at once, however few cores there are: they mostly wait for their media.
func all[C any](t *testing.T, cases map[string]C, run func(*testing.T, C)) {
	done, limit := make(chan struct{}), make(chan struct{}, 5)
	for name, c := range cases {
		go func() {
			limit <- struct{}{}
			defer func() { done <- <-limit }()
			t.Run(name, func(t *testing.T) { run(t, c) })
		}()
	}
	for range cases {
		<-done
	}
}

func TestPipelineDecidesFromTheStream(t *testing.T) {
	t.Parallel()
	type stream struct {
		video   frame.Codec
		encoder string
		audio   frame.Codec
		options Options
		reason  string
		out     frame.Codec
	}
	all(t, map[string]stream{
		"H.264 High": {frame.H264, plainH264, frame.AAC, Options{}, "", frame.H264},
		"VP8":        {frame.VP8, "-c:v libvpx -auto-alt-ref 0 -crf 4 -qmax 8", frame.Opus, Options{}, "", frame.VP8},
		"VP9":        {frame.VP9, "-c:v libvpx-vp9 -deadline realtime -crf 4 -qmax 8", frame.MP3, Options{}, "", frame.VP9},
		"AV1":        {frame.AV1, "-c:v libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -crf 4", frame.PCMA, Options{}, "", frame.AV1},
		"OBS":        {frame.H264, obsH264, frame.AAC, Options{}, "B-frames", frame.H264},
		"H.265":      {frame.H265, "-c:v libx265 -preset ultrafast -x265-params log-level=none:qp=10", frame.PCMU, Options{}, "H.265", frame.H264},
		"4:2:2":      {frame.H264, "-c:v libx264 -bf 0 -pix_fmt yuv422p10", frame.Opus, Options{}, "4:2:2", frame.H264},
		"interlaced": {frame.H264, plainH264 + " -flags +ildct", frame.AAC, Options{Audio: AudioOptions{Channels: 1, FEC: true}}, "interlaced", frame.H264},
		"only VP8":   {frame.H264, plainH264, frame.AAC, Options{Codecs: []string{"video/vp8", "audio/opus"}}, "does not allow video/H264", frame.VP8},
		"only H.264": {frame.AV1, "-c:v libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -crf 4", frame.AAC, Options{Codecs: []string{"video/h264", "audio/opus"}}, "AV1", frame.H264},
	}, func(t *testing.T, c stream) {
		in := newEncoder(videoClip(t, c.video, "160x96", 1, c.encoder), audioClip(t, c.audio))
		r := start(t, in, c.options)
		r.awaitMore(mesh.Video, periodFrames)
		// Opus that passes through does not wait for ffmpeg, whose first level may be that of a beep or of a pause.
		r.await("the levels of a beep and of a pause", func() bool {
			packets := r.latest(mesh.Audio).layers[0]
			return slices.ContainsFunc(packets[min(30, len(packets)):], func(p seen) bool { return p.level < 15 }) &&
				slices.ContainsFunc(packets, func(p seen) bool { return p.level > 60 && p.level <= silence })
		})
		require.Equal(t, c.reason != "", r.places.Load() == 1)
		require.NoError(t, r.end(in))

		video, audio := r.latest(mesh.Video), r.latest(mesh.Audio)
		require.Len(t, r.tracks, 2)
		require.EqualValues(t, c.out, video.source.MIMEType)
		require.Equal(t, []videoheader.Size{size(160, 96)}, video.sizes(t, 0))
		requireInStep(t, video.videoOrigins(t, video.layers[0]), audio.audioOrigins(t))
		require.Equal(t, video.source.StreamName, audio.source.StreamName)

		s := r.state
		require.True(t, s.Publishing)
		require.Equal(t, []string{video.media.Info.ID, audio.media.Info.ID}, []string{string(s.Tracks[0].ID), string(s.Tracks[1].ID)})
		require.Contains(t, s.Video.Transcoded, c.reason)
		require.Equal(t, c.reason == "", s.Video.Transcoded == "")
		require.Equal(t, c.audio == frame.Opus, s.Audio.Transcoded == "")
		require.Equal(t, []frame.Codec{c.video, c.audio}, []frame.Codec{s.Video.Codec, s.Audio.Codec})
		require.Equal(t, size(160, 96), size(s.Video.Width, s.Video.Height))
		require.InDelta(t, 30, s.Video.FrameRate, 0.5)
		require.Positive(t, min(s.Video.Bitrate, s.Audio.Bitrate))
	})
}

// stepped is an input that has a frame only when the test gives it one.
type stepped struct {
	*encoder
	frames chan frame.Frame
	asked  atomic.Int32
}

func (s *stepped) Read() (frame.Frame, error) {
	select {
	case f := <-s.frames:
		return f, nil
	case <-s.closed:
		return frame.Frame{}, os.ErrClosed
	}
}

func (s *stepped) RequestKeyframe() { s.asked.Add(1) }

func TestPassedFramesWaitForNothing(t *testing.T) {
	t.Parallel()
	c := videoClip(t, frame.H264, "160x90", 1, plainH264)
	in := &stepped{encoder: newEncoder(c), frames: make(chan frame.Frame)}
	r := start(t, in, Options{})
	in.frames <- c.frames[5]
	r.await("a request for the first keyframe", func() bool { return in.asked.Load() == 1 })
	for i, f := range c.frames {
		in.frames <- f
		r.await("the frame", func() bool { return len(r.latest(mesh.Video).layers[0]) == i+1 })
	}
	r.await("the viewer's request", func() bool {
		r.tracks[0].subscription.RequestKeyframe(0, rtpstream.KeyframeForJoin)
		return in.asked.Load() >= 2
	})
	require.Zero(t, r.places.Load(), "an input that can be asked needs no bridge")
	require.ErrorIs(t, r.end(in), os.ErrClosed)
	for i, p := range r.tracks[0].pictures(t, r.tracks[0].layers[0]) {
		units := c.frames[i].Units
		require.True(t, bytes.HasSuffix(p.data, units[len(units)-1]), "frame %d is unchanged", i)
	}
}

func TestLayersFollowTheResolution(t *testing.T) {
	t.Parallel()
	in, upright := newEncoder(videoClip(t, frame.H264, "160x90", 2, plainH264)), videoClip(t, frame.H264, "96x128", 2, plainH264)
	// A new size replaces ffmpeg, so each size lasts until it has been seen, however slow the machine is.
	var turn atomic.Bool
	turned := false
	in.change = func(f *frame.Frame, _ time.Duration) bool {
		i := (in.sent[0] - 1) % len(upright.frames)
		if turned = turned || i == 0 && turn.Load(); turned {
			f.Units = slices.Clone(upright.frames[i].Units)
		}
		return true
	}
	r := start(t, in, Options{Video: VideoOptions{FrameRate: 15, Layers: []Layer{{80, 46, 0}, {640, 360, 0}, {40, 24, 0}}}})
	awaitSizes := func(n int) {
		for layer := range 3 {
			r.await("a size in each layer", func() bool { return len(r.latest(mesh.Video).sizes(t, layer)) >= n })
		}
	}
	awaitSizes(1)
	turn.Store(true)
	r.awaitNotice("the resolution changed from 160x90 to 96x128")
	awaitSizes(2)
	require.NoError(t, r.end(in))
	require.Len(t, r.tracks, 1)
	w := r.tracks[0]
	for layer, want := range [][]videoheader.Size{{size(40, 22), size(24, 32)}, {size(80, 44), size(46, 60)}, {size(160, 90), size(96, 128)}} {
		require.Equal(t, want, w.sizes(t, layer))
		require.Equal(t, want[0], size(w.source.Encodings[layer].Width, w.source.Encodings[layer].Height))
		frames := w.layers[layer]
		requireInStep(t, w.videoOrigins(t, frames))
		require.LessOrEqual(t, float64(len(frames)), 15*(frames[len(frames)-1].wall-frames[0].wall).Seconds()+5)
		var key time.Duration
		for _, f := range frames {
			if f.key {
				key = f.wall
			}
			require.LessOrEqual(t, f.wall-key, keyframeInterval)
		}
	}
}

func TestBFramesInMidStream(t *testing.T) {
	t.Parallel()
	// Without an SPS that announces them, the slices tell.
	late := videoClip(t, frame.H264, "160x90", 2, obsH264)
	var reader pictureReader
	for _, f := range late.frames[:4] {
		p, err := reader.read(frame.H264, frame.Frame{Units: f.Units[len(f.Units)-1:]})
		require.NoError(t, err)
		require.Equal(t, f.PTS < f.DTS || f.PTS == f.DTS && f.PTS > 0, p.unplayable == reasonBFrames)
	}

	in := newEncoder(videoClip(t, frame.H264, "160x90", 1, plainH264).then(late))
	r := start(t, in, Options{})
	r.await("transcoding", func() bool { return r.state.Video.Transcoded == reasonBFrames })
	r.awaitMore(mesh.Video, 20)
	require.NoError(t, r.end(in))
	require.Len(t, r.tracks, 1, "one layer before and after")
	requireInStep(t, r.tracks[0].videoOrigins(t, r.tracks[0].layers[0]))
}

func TestBridgeMakesAKeyframe(t *testing.T) {
	t.Parallel()
	all(t, map[string]clip{
		"H.264": videoClip(t, frame.H264, "160x90", 3, plainH264),
		"VP8":   videoClip(t, frame.VP8, "160x90", 3, "-c:v libvpx -auto-alt-ref 0 -crf 4 -qmax 8"),
		"VP9":   videoClip(t, frame.VP9, "160x90", 3, "-c:v libvpx-vp9 -deadline realtime -crf 4 -qmax 8"),
	}, func(t *testing.T, c clip) {
		in := newEncoder(c)
		r := start(t, in, Options{})
		r.awaitMore(mesh.Video, 10)
		require.Zero(t, r.places.Load())
		made := -1
		r.await("a keyframe between the input's", func() bool {
			w := r.tracks[0]
			w.subscription.RequestKeyframe(0, rtpstream.KeyframeForJoin)
			made = slices.IndexFunc(w.layers[0], func(f seen) bool {
				since := f.wall - w.layers[0][0].wall
				return f.key && (since-since.Round(c.length)).Abs() > 10*time.Millisecond
			})
			return made > 0
		})
		r.await("the bridge's end", func() bool { return !r.state.Video.Bridging && r.places.Load() == 0 })
		r.awaitMore(mesh.Video, 5)
		require.NoError(t, r.end(in))
		require.Empty(t, r.state.Video.Transcoded)
		require.Len(t, r.tracks, 1)
		w := r.tracks[0]
		requireInStep(t, w.videoOrigins(t, w.layers[0]), w.videoOrigins(t, w.layers[0][made:]))
		for i := 1; i <= made; i++ {
			require.InDelta(t, time.Second/30, w.layers[0][i].wall-w.layers[0][i-1].wall, float64(3*time.Millisecond), "no frame is missing before the bridge")
		}
	})
}

var errFull = errors.New("the node transcodes 2 streams already")

func noPlace() (func(), error) { return nil, errFull }

func TestPassedVideoGoesOnWithoutABridge(t *testing.T) {
	t.Parallel()
	in := newEncoder(videoClip(t, frame.H264, "160x90", 2, plainH264))
	r := start(t, in, Options{Place: noPlace})
	r.awaitMore(mesh.Video, 1)
	r.requestKeyframe()
	r.awaitNotice("viewers wait for the next keyframe, because none can be made for them (the node transcodes 2")
	r.awaitMore(mesh.Video, 5)
	require.NoError(t, r.end(in))
	requireInStep(t, r.tracks[0].videoOrigins(t, r.tracks[0].layers[0]))
}

func TestTracksStayInStep(t *testing.T) {
	t.Parallel()
	type mishap struct {
		encoder, notice string
		change          func(*frame.Frame, time.Duration) bool
	}
	jump := func(by time.Duration) func(*frame.Frame, time.Duration) bool {
		return func(f *frame.Frame, at time.Duration) bool {
			if at >= period {
				f.PTS, f.DTS = f.PTS+by, f.DTS+by
			}
			return true
		}
	}
	all(t, map[string]mishap{
		"jump ahead": {plainH264, "jumped by +3600 s", jump(time.Hour)},
		"jump back":  {obsH264, "jumped by -3600 s", jump(-time.Hour)},
		"late audio": {obsH264, "", func(f *frame.Frame, at time.Duration) bool { return !f.Audio || at > period }},
		"late video": {plainH264, "", func(f *frame.Frame, at time.Duration) bool { return f.Audio || at > period/2 }},
		"audio gaps": {plainH264, "", func(f *frame.Frame, at time.Duration) bool {
			return !f.Audio || at%period < 1100*time.Millisecond || at < period && at > 1300*time.Millisecond
		}},
	}, func(t *testing.T, c mishap) {
		in := newEncoder(videoClip(t, frame.H264, "160x90", 1, c.encoder), audioClip(t, frame.AAC))
		in.change = c.change
		r := start(t, in, Options{})
		r.awaitNotice(c.notice)
		settled := func(f seen) bool { return f.wall > 3*period }
		r.await("video after the mishap", func() bool { return slices.ContainsFunc(r.latest(mesh.Video).layers[0], settled) })
		r.await("a beep after the mishap", func() bool {
			return slices.ContainsFunc(r.latest(mesh.Audio).layers[0], func(p seen) bool { return p.wall > 3*period+beepAt && p.level < 15 })
		})
		require.NoError(t, r.end(in))
		video := r.latest(mesh.Video)
		pictures, beeps := video.videoOrigins(t, video.layers[0]), r.latest(mesh.Audio).audioOrigins(t)
		requireInStep(t, pictures[slices.IndexFunc(video.layers[0], settled):], beeps[len(beeps)-1:])
		require.Less(t, video.layers[0][len(video.layers[0])-1].wall, r.Now()+maxStep)
	})
}

func TestLongSilenceIsThinnedOut(t *testing.T) {
	t.Parallel()
	quiet := clip{format: frame.Format{Audio: frame.PCMU}, length: packetTime, frames: []frame.Frame{{Audio: true, Units: [][]byte{bytes.Repeat([]byte{0xff}, 160)}}}}
	all(t, map[string]bool{"DTX": false, "without": true}, func(t *testing.T, disabled bool) {
		in := newEncoder(quiet)
		r := start(t, in, Options{Audio: AudioOptions{DisableDTX: disabled}})
		var late []seen
		r.await("packets in the silence", func() bool {
			packets := r.latest(mesh.Audio).layers[0]
			late = slices.DeleteFunc(slices.Clone(packets), func(p seen) bool { return p.wall < packets[0].wall+dtxAfter+dtxInterval })
			return len(late) >= 2
		})
		require.Equal(t, disabled, late[1].wall-late[0].wall < dtxInterval)
		require.EqualValues(t, silence, late[0].level)
	})
}

func TestPipelineNamesWhyItEnds(t *testing.T) {
	t.Parallel()
	plain, obs := videoClip(t, frame.H264, "160x90", 1, plainH264), videoClip(t, frame.H264, "160x90", 1, obsH264)
	unknown, surround := plain, audioClip(t, frame.Opus)
	unknown.format.Video, surround.format.Channels = "video/MPV", 6
	for _, c := range []struct {
		clip    clip
		options Options
		is      error
		text    string
	}{
		{obs, Options{Place: noPlace}, errFull, "needs transcoding (it has B-frames)"},
		{unknown, Options{}, frame.ErrCodec, "video/MPV"},
		{surround, Options{}, frame.ErrCodec, "6 channels"},
		{plain, Options{Codecs: []string{"video/av1"}}, frame.ErrCodec, "neither H.264 nor VP8"},
		{audioClip(t, frame.AAC), Options{Codecs: []string{"video/h264"}}, frame.ErrCodec, "does not allow Opus"},
	} {
		err := start(t, newEncoder(c.clip), c.options).wait()
		require.ErrorIs(t, err, c.is)
		require.ErrorContains(t, err, c.text)
	}

	r := start(t, newEncoder(plain), Options{})
	r.awaitMore(mesh.Video, 1)
	r.tracks[0].media.Close()
	require.ErrorIs(t, r.wait(), ErrUnpublished)

	plain.frames = plain.frames[1:]
	in := newEncoder(plain)
	r = start(t, in, Options{})
	r.awaitNotice("no keyframe yet")
	require.ErrorIs(t, r.end(in), frame.ErrSilent)
}

func TestPipelineWithoutFFmpeg(t *testing.T) {
	plain, obs, aac, opus := videoClip(t, frame.H264, "160x90", 1, plainH264), videoClip(t, frame.H264, "160x90", 1, obsH264), audioClip(t, frame.AAC), audioClip(t, frame.Opus)
	t.Setenv("PATH", t.TempDir())
	require.ErrorIs(t, start(t, newEncoder(obs), Options{}).wait(), ffmpeg.ErrMissing)
	require.ErrorIs(t, start(t, newEncoder(plain, aac), Options{}).wait(), ffmpeg.ErrMissing)
	in := newEncoder(plain, opus)
	r := start(t, in, Options{})
	r.awaitMore(mesh.Audio, 10)
	r.awaitMore(mesh.Video, 10)
	require.NoError(t, r.end(in))
}

// noteProcesses puts an ffmpeg on PATH that notes its process ID. The function returns those of the encoders of a codec.
func noteProcesses(t *testing.T) func(encoder string) []int {
	if runtime.GOOS == "windows" {
		t.Skip("needs a shell")
	}
	program, err := exec.LookPath("ffmpeg")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ffmpeg"), fmt.Appendf(nil, "#!/bin/sh\necho $$ \"$*\" >>%q/started\nexec %q \"$@\"\n", dir, program), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func(encoder string) (ids []int) {
		started, _ := os.ReadFile(filepath.Join(dir, "started"))
		for line := range strings.Lines(string(started)) {
			if id, _ := strconv.Atoi(strings.Fields(line)[0]); strings.Contains(line, encoder) {
				ids = append(ids, id)
			}
		}
		return ids
	}
}

func TestCrashedFFmpegStartsAgain(t *testing.T) {
	in := newEncoder(videoClip(t, frame.H264, "160x90", 1, obsH264), audioClip(t, frame.AAC))
	processes := noteProcesses(t)
	r := start(t, in, Options{})
	kill := func(encoder string, number int) {
		r.await("a process", func() bool { return len(processes(encoder)) == number })
		p, err := os.FindProcess(processes(encoder)[number-1])
		require.NoError(t, err)
		require.NoError(t, p.Kill())
	}
	r.awaitMore(mesh.Video, 5)
	r.awaitMore(mesh.Audio, 5)
	kill("libx264", 1)
	kill("libopus", 1)
	r.awaitNotice("ffmpeg ended while it transcoded the video, and was started again (ffmpeg: signal: killed")
	r.awaitNotice("ffmpeg ended while it decoded the audio")
	r.awaitMore(mesh.Video, 20)
	r.awaitMore(mesh.Audio, 120)
	for number := 2; number <= maxCrashes; number++ {
		kill("libopus", number)
	}
	require.ErrorContains(t, r.wait(), "ffmpeg ended 5 times within two minutes")
	require.Len(t, r.tracks, 2)
	video := r.latest(mesh.Video)
	requireInStep(t, video.videoOrigins(t, video.layers[0]), r.latest(mesh.Audio).audioOrigins(t))
}

func TestSlowFFmpegCostsFramesNotDelay(t *testing.T) {
	in := newEncoder(videoClip(t, frame.H264, "160x90", 1, obsH264))
	filler := append(append([]byte{12}, bytes.Repeat([]byte{0xff}, 1<<20)...), 0x80)
	var heavy atomic.Bool
	in.change = func(f *frame.Frame, _ time.Duration) bool {
		if heavy.Load() {
			f.Units = append(f.Units, filler)
		}
		return true
	}
	processes := noteProcesses(t)
	r := start(t, in, Options{})
	r.awaitMore(mesh.Video, 5)
	id := processes("libx264")[0]
	require.NoError(t, osprocess.Pause(id, true))
	heavy.Store(true)
	paused := r.Now()
	r.awaitNotice("ffmpeg cannot keep up")
	r.await("more than ffmpeg may have waiting", func() bool { return r.Now() > paused+2*time.Second })
	heavy.Store(false)
	resumed := r.Now()
	require.NoError(t, osprocess.Pause(id, false))
	r.await("the present", func() bool {
		return slices.ContainsFunc(r.tracks[0].layers[0], func(f seen) bool { return f.wall > resumed })
	})
	require.NoError(t, r.end(in))
	w := r.tracks[0]
	late := slices.DeleteFunc(slices.Clone(w.layers[0]), func(f seen) bool { return f.wall < paused || f.wall > resumed })
	require.Less(t, float64(len(late)), 20*(resumed-paused).Seconds(), "of 30 frames a second")
	requireInStep(t, w.videoOrigins(t, w.layers[0]))
}
