package pipeline

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// The test stands in for ffmpeg and the clock.
func TestBridgeSparesTheOtherViewers(t *testing.T) {
	c := videoClip(t, frame.H264, "160x90", 5, plainH264).then(videoClip(t, frame.H264, "160x90", 1, plainH264))
	const step, asked = time.Second / 30, 60
	for name, ffmpeg := range map[string]struct {
		catchUp, probe, keyframe int // frames that pass before it answers
		keyframeAt               int // the first keyframe after the start; the input has one at 240
	}{
		"fast":                {5, 0, 0, asked + 6},
		"slow to catch up":    {40, 0, 0, asked + 41 + trialProbes},
		"slow":                {40, 6, 0, 240},
		"stalls at the start": {5, 0, 30, 240},
		"too late":            {160, 0, 8, 240},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // No process starts.
			r := &room{t: t}
			p := &pipeline{ctx: ctx, member: r}
			defer p.wg.Wait()
			v := &p.video
			v.pipeline = p
			type answer struct {
				output
				at int
			}
			var answers []answer
			keyframeAt := 0
			for i, f := range c.frames {
				if p.now = time.Duration(i) * step; i == asked {
					v.request(rtpstream.KeyframeForJoin)
				}
				require.NoError(t, v.write(frame.H264, f))
				for v.converter != nil && len(v.converter.blocks) > 0 {
					if b := <-v.converter.blocks; b.stamp == videoStamp(b.stamp, true) {
						wait := ffmpeg.probe
						if i == asked {
							wait = ffmpeg.catchUp
						} else if v.bridge.active {
							wait = ffmpeg.keyframe
						}
						answers = append(answers, answer{output{from: v.converter, stamp: b.stamp, data: []byte{0x67, 0}}, i + wait})
					}
				}
				for ; len(answers) > 0 && answers[0].at <= i; answers = answers[1:] {
					require.NoError(t, p.converted(answers[0].output))
				}
			}
			frames := r.tracks[0].layers[0]
			require.Len(t, frames, len(c.frames), "the viewers miss no frame")
			for i := len(frames) - 1; i > 0; i-- {
				if frames[i].key {
					keyframeAt = i
				}
			}
			require.Equal(t, ffmpeg.keyframeAt, keyframeAt)
		})
	}
}
