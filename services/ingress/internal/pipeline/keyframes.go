package pipeline

import (
	"cmp"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// keyframes is what is known of the input's keyframes, and of the need for one. The input is asked if it can be; otherwise a bridge makes one.
type keyframes struct {
	ask   func() // nil if the input cannot be asked
	gates rtpstream.KeyframeGates

	latest   time.Duration // PTS
	longest  time.Duration // of the recent intervals; 0 before the first keyframe
	noBridge bool          // one has failed since the latest keyframe
}

// request takes a viewer's request.
func (v *video) request(why rtpstream.KeyframeReason) {
	if v.reason == "" {
		v.gates.Request(0, why, v.now)
		v.askIfDue()
	}
}

func (v *video) askIfDue() {
	if v.ask != nil && v.gates.Due(v.now, 1) != 0 {
		v.ask()
	}
}

func (v *video) awaitKeyframe() {
	if v.lostAt = cmp.Or(v.lostAt, v.now); v.now-v.lostAt > maxWait && v.track == nil {
		v.notice("the video has had no keyframe yet: set the encoder's keyframe interval to 1 or 2 s")
	}
	v.gop = nil
	v.gates.Request(0, rtpstream.KeyframeForRepair, v.now)
	v.askIfDue()
}

// remember keeps the frames from which ffmpeg can reach the present.
func (v *video) remember(p picture) {
	v.gopBytes += len(p.data)
	switch {
	case p.key:
		if v.longest != 0 {
			v.longest = max(v.longest*3/4, p.pts-v.latest) // Changes of scene make some intervals short.
		}
		v.latest, v.longest, v.noBridge, v.lostAt = p.pts, max(v.longest, keyframeInterval), false, 0
		v.gop, v.gopBytes = []picture{p}, len(p.data)
		v.gates.Arrived(0)
	case v.ask != nil || len(v.gop) == 0 || len(v.gop) >= maxHeldFrames || v.gopBytes > maxHeldBytes:
		v.gop = nil
		v.askIfDue()
	default:
		v.gop = append(v.gop, p)
	}
}
