package pipeline

import (
	"cmp"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// This file gets viewers a keyframe of video that passes through: from the input if it can be asked, and otherwise from a bridge.

const (
	// maxBridgeDelay is how soon ffmpeg must return a frame for a bridge to take over. The other viewers' video stands still for as long.
	maxBridgeDelay = 150 * time.Millisecond
	keyframeJitter = 100 * time.Millisecond
)

var errBridgeSlow = errors.New("ffmpeg cannot keep up")

// keyframes is what is known of the input's keyframes, and of the need for one.
type keyframes struct {
	ask   func() // nil if the input cannot be asked
	gates rtpstream.KeyframeGates

	latest   time.Duration // PTS
	longest  time.Duration // interval; 0 before the first keyframe
	noBridge bool          // one has failed since the latest keyframe
}

// bridge is the state of an ffmpeg that transcodes until the input's next keyframe. Until it has caught up it encodes only probes.
type bridge struct {
	probing  bool
	probedAt time.Duration
	caughtUp bool
	active   bool          // its frames have replaced the input's
	first    time.Duration // their first stamp
}

// passes reports whether a frame from ffmpeg is for the viewers, and otherwise takes it as the answer to a probe.
func (b *bridge) passes(o output, now time.Duration) bool {
	if !b.active {
		b.probing, b.caughtUp = false, now-b.probedAt <= maxBridgeDelay
	}
	return b.active && o.stamp >= b.first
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
			v.longest = max(v.longest, p.pts-v.latest)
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

// bridges starts or feeds a bridge if a viewer needs one, and reports whether it replaces the frame.
func (v *video) bridges(p picture) bool {
	if v.bridge == nil {
		due := v.latest + v.longest - p.pts
		if v.ask == nil && !v.noBridge && v.gates.Pending() && (due > keyframeInterval || due < -keyframeJitter) {
			v.beginBridge(p)
		}
		return false
	}
	b := v.bridge
	switch {
	case v.converter.behind(v.now):
		v.endBridge(errBridgeSlow)
	case b.active:
		v.feed(p, true)
	case b.caughtUp:
		v.base -= keyframeInterval // The gap in the stamps makes this frame a keyframe.
		b.active, b.first, v.owed = true, videoStamp(p.pts-v.base, true), nil
		v.feed(p, true)
	case b.probing:
		v.feed(p, false)
	default:
		b.probing, b.probedAt = true, v.now
		v.feed(p, true)
	}
	return b.active
}

func (v *video) beginBridge(p picture) {
	if len(v.gop) == 0 {
		v.endBridge(errors.New("the last one is too long ago"))
		return
	}
	if err := v.reserve(); err != nil {
		v.endBridge(err)
		return
	}
	layer := Layer{}.resized(max(2, p.size.Width&^1), max(2, p.size.Height&^1))
	layer.Bitrate = min(max(v.meter.bitrate, layer.Bitrate/2), 50e6)
	v.start(encoding{codec: p.codec, layers: v.options.withinCeiling([]Layer{layer}), frameRate: max(1, cmp.Or(v.meter.frameRate, defaultFrameRate)), bridge: true})
	v.bridge = &bridge{probing: true, probedAt: v.now}
	for i, past := range v.gop {
		v.feed(past, i == len(v.gop)-1)
	}
}

// endBridge gives up until the next keyframe. Viewers who have got the bridge's frames cannot decode the input's before that.
func (v *video) endBridge(why error) {
	v.notice("viewers wait for the next keyframe, because none can be made for them (%v): set the encoder's keyframe interval to 1 s", why)
	v.decodable, v.noBridge = v.bridge == nil || !v.bridge.active, true
	v.stop()
}
