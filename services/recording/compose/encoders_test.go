package compose

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// reorderedRamp returns 3 s with runs of three B-frames. The brightness is 30 at first, and grows by 60 in a second.
func reorderedRamp(t *testing.T, rate int, encoder string) clip {
	name := t.TempDir() + "/clip.mkv"
	graph := fmt.Sprintf("color=s=64x36:r=%d:d=3,geq=lum=30+60*T+0.5:cb=128:cr=128", rate)
	ffmpegOutput(t, append(append([]string{"-f", "lavfi", "-i", graph}, strings.Fields(encoder)...), name)...)
	c := readClip(t, name)
	require.Less(t, c.frames[2].At, c.frames[1].At)
	return c
}

func TestBFramesAreShownInTheirOrder(t *testing.T) {
	const (
		x264 = "-c:v libx264 -qp 4 -bf 3 -x264-params b-adapt=0:scenecut=0:repeat-headers=1:threads=1"
		x265 = "-c:v libx265 -x265-params log-level=error:qp=4:bframes=3:b-adapt=0:scenecut=0:repeat-headers=1:pools=none"
	)
	for name, c := range map[string]struct {
		rate    int
		encoder string
	}{"H.264": {testRate, x264}, "H.264 faster than the output": {3 * testRate, x264}, "H.265": {testRate, x265}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, ramp := newFixture(t), reorderedRamp(t, c.rate, c.encoder)
			f.events("001-a", began(0))
			f.source("001-a", 0, "ada", timeline.Camera, "v.mkv", ramp)
			f.events("001-a", ended(3000))
			results, err := Run(t.Context(), f.job(Output{Format: MP4, Path: "all.mp4"}, Output{Format: Original, Path: "ada.mp4"}, Output{Format: Original, Path: "ada.mkv"}), nil)
			require.NoError(t, err)
			assert.Empty(t, results[0].Warnings)
			film := play(t, results[0].Location, true, false)
			for at := time.Duration(0); at < 3*time.Second; at += time.Second / testRate {
				assert.InDelta(t, 30+60*at.Seconds(), film.brightness(at, 50, 30), 3.5, "at %v", at)
			}
			assert.Equal(t, ramp.frames, readClip(t, results[2].Location).frames)
			assert.InDelta(t, 3*time.Second, results[1].Duration, float64(101*ms))
			// At a constant rate, a picture with a wrong time would be dropped or repeated.
			luma := ffmpegOutput(t, "-i", results[1].Location, "-r", fmt.Sprint(c.rate), "-vf", "extractplanes=y", "-f", "rawvideo", "pipe:1")
			require.Len(t, luma, 3*c.rate*64*36)
			for i := range 3 * c.rate {
				assert.InDelta(t, 30+60*i/c.rate, luma[i*64*36], 1, "picture %d of the track", i)
			}
		})
	}
}

func TestBurstOfSoundLosesNothing(t *testing.T) {
	var written []track.Frame
	sound := gapless{codec: track.Opus, write: func(f track.Frame) error { written = append(written, f); return nil }}
	packet := []byte{0x78, 1, 2}
	for i := range 25 {
		require.NoError(t, sound.add(t.Context(), track.Frame{At: time.Duration(i) * ms, Data: packet}))
	}
	require.Len(t, written, 25)
	require.NoError(t, sound.add(t.Context(), track.Frame{At: time.Second, Data: packet}))
	require.Equal(t, track.Frame{At: time.Second, Keyframe: true, Data: packet}, written[len(written)-1])
}

// A player lays packets end to end, so each gap needs packets of its own (RFC 7845 §4.1).
func TestOriginalKeepsSilences(t *testing.T) {
	t.Parallel()
	tone := clipOf(t, "tone")
	dtx := clip{info: tone.info}.then(0, tone.between(0, time.Second))
	for at := 1400 * ms; at < 8*time.Second; at += 400 * ms {
		dtx.frames = append(dtx.frames, track.Frame{At: at, Data: []byte{0xf8, 0xff, 0xfe}})
	}
	lossy := clip{info: tone.info}
	for i, frame := range tone.between(0, 2*time.Second).frames {
		if i%5 != 2 {
			lossy.frames = append(lossy.frames, frame)
		}
	}
	phone := clipOf(t, "phone").between(0, time.Second)

	// Both begin muted, and are muted from 9 s to 15 s and for the last seconds.
	f := newFixture(t)
	f.events("001-a", began(0))
	f.source("001-a", 1000, "ada", timeline.Microphone, "a.webm", dtx.then(14*time.Second, lossy))
	f.source("001-a", 1000, "bob", timeline.Microphone, "b.mkv", phone.then(14*time.Second, phone))
	f.events("001-a", ended(20000))
	outputs := []Output{{Format: Original, Path: "bob.mkv", Source: "TR_bobmicrophone"}}
	for _, ext := range []string{".ogg", ".webm", ".mp4", ".mkv"} {
		outputs = append(outputs, Output{Format: Original, Path: "ada" + ext, Source: "TR_adamicrophone"})
	}
	results, err := Run(t.Context(), f.job(outputs...), nil)
	require.NoError(t, err)
	for _, r := range results {
		assert.InDelta(t, 20*time.Second, r.Duration, float64(20*ms), r.Path)
		decoders := []string{"opus", "libopus"}
		if r.Path == "bob.mkv" {
			decoders = []string{"pcm_mulaw"}
		}
		for _, decoder := range decoders {
			pcm, err := exec.CommandContext(t.Context(), testneed.Program(t, "ffmpeg"), "-v", "error", "-xerror", "-c:a", decoder, "-i", r.Location, "-ar", "8000", "-f", "u8", "pipe:1").Output()
			require.NoError(t, err, r.Path)
			heard := func(from, to int) bool { return len(bytes.Trim(pcm[from*8:to*8], "\x7f\x80\x81")) > 0 }
			if assert.InDelta(t, 20*8000, len(pcm), 160, "%s by %s", r.Path, decoder) {
				assert.Equal(t, []bool{false, true, false, true, false}, []bool{heard(0, 980), heard(980, 1040), heard(2500, 14980), heard(14980, 15040), heard(17500, 19900)},
					"%s by %s", r.Path, decoder)
			}
		}
	}
}
