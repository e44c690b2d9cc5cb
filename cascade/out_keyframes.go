package cascade

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Timing of keyframes and of requests to the source.
const (
	servedKeyframeGap = 100 * time.Millisecond // minimum time between two requests for the same keyframe
	repairKeyframeGap = time.Second            // minimum time between requests because of drops on this node
)

// keyframeRequests says when a flow asked the source for keyframes of one encoding. Times are of the type time.Duration.
type keyframeRequests struct {
	joinAt   atomic.Int64  // latest request for a join
	repairAt atomic.Int64  // latest request after a loss
	mendedAt time.Duration // latest request because of Keyframes.broken or awaited; ticker only
}

// serveKeyframeRequest passes a keyframe request of the peer to the source, unless a keyframe is already on its way.
func (f *outFlow) serveKeyframeRequest(e uint8, why rtpstream.KeyframeReason, now time.Duration) {
	if sent := time.Duration(f.Keyframes[e].SentAt.Load()); sent != 0 && now-sent < f.link.roundTrip() {
		return // if that one does not help, the peer asks again
	}
	f.requestKeyframe(e, why, now)
}

// requestKeyframe asks the source for a keyframe, unless it did so within servedKeyframeGap.
func (f *outFlow) requestKeyframe(e uint8, why rtpstream.KeyframeReason, now time.Duration) {
	latest := &f.requests[e].joinAt
	if why == rtpstream.KeyframeForRepair { // a repair does not wait because of a join
		latest = &f.requests[e].repairAt
	}
	if last := time.Duration(latest.Load()); last != 0 && now-last < servedKeyframeGap {
		return
	}
	latest.Store(int64(now))
	f.sub.RequestKeyframe(e, why)
}

// requestRepairKeyframes requests keyframes after drops on this node and for new spatial layers, at most one per
// repairKeyframeGap. Where repair on the link failed, it requests them at once.
func (f *outFlow) requestRepairKeyframes(now time.Duration) {
	for e := range f.Keyframes {
		k, r := &f.Keyframes[e], &f.requests[e]
		if k.Frozen.Swap(false) {
			f.requestKeyframe(uint8(e), rtpstream.KeyframeForRepair, now)
		}
		broken := k.Broken.Load()
		if !broken && !k.Awaited.Load() || (r.mendedAt != 0 && now-r.mendedAt < repairKeyframeGap) {
			continue
		}
		k.Broken.Store(false)
		k.Awaited.Store(false)
		r.mendedAt = now
		why := rtpstream.KeyframeForJoin
		if broken {
			why = rtpstream.KeyframeForRepair
		}
		f.sub.RequestKeyframe(uint8(e), why)
	}
}
