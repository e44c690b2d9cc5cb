package pipeline

import (
	"cmp"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const (
	// keyframeJitter is how late the input's keyframe may be before it is no longer waited for.
	keyframeJitter = 100 * time.Millisecond
	// maxBridgeDelay is how soon ffmpeg must return a frame for a bridge to take over. The other viewers' video stands still for as long.
	maxBridgeDelay = 150 * time.Millisecond

	// A bridge that lags hurts all viewers. So unless ffmpeg catches up at this multiple of real time, apart from its start, it has to answer
	// some probes in a row.
	catchUpSpeed = 4
	ffmpegStart  = 300 * time.Millisecond
	trialProbes  = 15
)

var errBridgeSlow = errors.New("ffmpeg cannot keep up")

// bridge is the state of an ffmpeg that transcodes until the input's next keyframe. Until it has caught up, it encodes only probes.
//
//	input   K P P P P P P P P P P P P K P
//	ffmpeg  · · · · ? · ? K P P P P P        · decoded only   ? probe
//	viewers K P P P P P P K P P P P P K P
type bridge struct {
	backlog       time.Duration // that precedes the first probe; 0 after its answer
	since         time.Duration // when ffmpeg got the probe, or the keyframe
	probing       bool
	before, after int // frames that ffmpeg had to decode for the probe, and has got since
	due           int // probes that it must still answer in time

	active bool          // the input's frames are not sent
	first  time.Duration // stamp of its keyframe
	held   []picture     // the input's frames until that arrives, with which the viewers can still go on
}

// passes reports whether a frame from ffmpeg is for the viewers, and otherwise takes it as the answer to a probe.
func (b *bridge) passes(o output, now time.Duration) bool {
	if b.active {
		if o.stamp >= b.first {
			b.held = nil
		}
		return b.held == nil
	}
	took := now - b.since
	inTime := min(took, took*time.Duration(b.after+1)/time.Duration(b.before)) <= maxBridgeDelay
	switch {
	case b.backlog > 0 && took > ffmpegStart+b.backlog/catchUpSpeed, !inTime && b.due > 1:
		b.due = trialProbes
	case inTime:
		b.due--
	}
	b.probing, b.backlog = false, 0
	return false
}

// bridges starts or feeds a bridge if a viewer needs one, and reports whether it takes care of the frame.
func (v *video) bridges(p picture) (bool, error) {
	b := v.bridge
	switch {
	case b == nil:
		due := v.latest + v.longest - p.pts
		if v.ask == nil && !v.noBridge && v.gates.Pending() && (due > keyframeInterval || due < -keyframeJitter) {
			return false, v.beginBridge(p)
		}
		return false, nil
	case v.converter.behind(v.now), b.held != nil && v.now-b.since > 2*maxBridgeDelay:
		err := v.endBridge(errBridgeSlow)
		return !v.decodable, err
	case b.active:
		if b.held != nil {
			b.held = append(b.held, p)
		}
	case b.due == 0:
		v.base -= keyframeInterval // The gap in the stamps makes this frame a keyframe.
		b.active, b.since, b.first, b.held, v.owed = true, v.now, videoStamp(p.pts-v.base, true), []picture{p}, nil
	case b.probing:
		b.after++
		v.feed(p, false)
		return false, nil
	default:
		b.probing, b.since, b.before, b.after = true, v.now, 1, 0
	}
	v.feed(p, true)
	return b.active, nil
}

func (v *video) beginBridge(p picture) error {
	if len(v.gop) == 0 {
		return v.endBridge(errors.New("the last one is too long ago"))
	}
	if err := v.reserve(); err != nil {
		return v.endBridge(err)
	}
	layer := Layer{}.resized(max(2, p.size.Width&^1), max(2, p.size.Height&^1))
	layer.Bitrate = min(max(v.meter.bitrate, layer.Bitrate/2), maxLayerBitrate)
	frameRate := min(max(1, cmp.Or(v.meter.frameRate, defaultFrameRate)), maxFrameRate)
	v.start(encoding{codec: p.codec, layers: v.options.withinCeiling([]Layer{layer}), frameRate: frameRate, bridge: true})
	v.bridge = &bridge{backlog: max(1, p.pts-v.latest), since: v.now, probing: true, before: len(v.gop), due: 1}
	for i, past := range v.gop {
		v.feed(past, i == len(v.gop)-1)
	}
	return nil
}

// endBridge gives up until the next keyframe. Viewers who have got the bridge's frames cannot decode the input's before that.
func (v *video) endBridge(why error) error {
	v.notice("viewers wait for the next keyframe, because none can be made for them (%v): set the encoder's keyframe interval to 1 s", why)
	if b := v.bridge; b != nil && b.active && b.held == nil {
		v.decodable = false
	}
	v.noBridge = true
	return v.dropBridge()
}

// dropBridge stops a bridge, if there is one, and sends the frames that it has held up.
func (v *video) dropBridge() error {
	b := cmp.Or(v.bridge, &bridge{})
	v.stop()
	for _, p := range b.held {
		if err := v.track.write(0, p.pts, p.data, rtpstream.NoAudioLevel); err != nil {
			return err
		}
	}
	return nil
}
