package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file selects the encoding that a sender sends, and requests the keyframes for it.

// keyframeRetry is the time after which a missing keyframe is requested again.
const keyframeRetry = 500 * time.Millisecond

// manySubscribers is the number of local subscribers to a source from which on a single subscriber that needs another encoding
// gets no keyframe for itself. It continues with its current encoding, or with fewer frames of it, until the next
// keyframe for new subscribers, 5 s at most. Otherwise a few subscribers with changing bandwidth would cause keyframes
// for everybody.
const manySubscribers = 16

// resizeAfter is how long a client must want another encoding before a keyframe is requested for it. While a page
// changes its layout or a new estimate settles, the wish changes several times a second, and the keyframes would fill a
// narrow path.
const resizeAfter = time.Second

// hasManySubscribers reports whether the source has many subscribers here, or several new ones.
func (s *Sender) hasManySubscribers(now time.Duration) bool {
	return s.input.Load().media.Subscribers() >= manySubscribers || s.input.Load().media.Rushed(now)
}

// retarget selects the encoding again, updates the demand on the source, and requests a keyframe for a switch if
// needed. It reports whether the sender waits for a keyframe.
func (s *Sender) retarget(now time.Duration) (waiting bool) {
	s.demand.Lock()
	defer s.demand.Unlock()
	if !s.active.Load() {
		return false
	}
	few := !s.hasManySubscribers(now)
	s.mu.Lock()
	if w, due := s.choice.hiding.Due(now); due {
		s.choice.Want(w, now)
	}
	s.restIfUnwantedLocked(now)
	s.choice.Allow(s.input.Load().media.Available(), now)
	target, all := s.choice.Target(now)
	if target != s.rewriter.Target() {
		s.rewriter.SetTarget(target)
		s.choice.askedAt = 0
	}
	current := s.rewriter.Current()
	waiting = target != layers.NoEncoding && target != current
	down := waiting && current != layers.NoEncoding && target < current && current > s.choice.Limit.Encoding
	settled := waiting && now-s.choice.GoalSince >= resizeAfter                                              // also if there is no picture yet
	gone := waiting && current != layers.NoEncoding && !s.input.Load().media.Available().Has(uint8(current)) // the publisher no longer sends it
	bursty := s.down.bandwidth.bursty.Load()                                                                 // Such a client loses its picture often, for which an audience must not pay.
	stopped := bursty && current == layers.NoEncoding                                                        // It gets no replay.
	urgent := few && (down || settled || stopped) || s.replays.pictureDropped && (few || !bursty) || gone
	ask := waiting && s.kind == mesh.Video && (s.choice.askedAt == 0 || now-s.choice.askedAt >= keyframeRetry) &&
		s.down.bandwidth.window() == bwe.Wide && !s.blockedByReplaysLocked() && !s.input.Load().media.Stream(uint8(target)).CanReplay(now, s.replayLimitLocked(now))
	if ask {
		s.choice.askedAt = now
	}
	if target != layers.NoEncoding && s.kind == mesh.Video {
		s.choice.passing = s.choice.AllowedLayers(target, s.input.Load().media.Stream(uint8(target)).Structure())
		pass := s.choice.passing
		if down {
			pass.Temporal = 0 // reduce the frame rate until the smaller picture arrives
		}
		s.choice.gate.Want(pass)
	}
	var demand rtpstream.Demand
	first := layers.NoEncoding
	if waiting && current == layers.NoEncoding {
		first = s.choice.SmallestAvailable()
	}
	for _, e := range [...]int{target, current, s.choice.Allowed(), s.replays.bridgeEncoding - 1, first} {
		if e != layers.NoEncoding && target != layers.NoEncoding {
			demand = demand.With(uint8(e), s.choice.passing)
		}
	}
	if best := s.choice.Allowed(); best != layers.NoEncoding && target != layers.NoEncoding && !s.choice.Available.Has(uint8(best)) {
		for e := target + 1; e < best; e++ { // encodings on probation need demand, or the publisher would stop them
			demand = demand.With(uint8(e), s.choice.passing)
		}
	}
	if all {
		demand = rtpstream.UpTo(1<<len(s.choice.Sides)-1, s.choice.passing)
	}
	s.mu.Unlock()
	if demand != s.demand.latest { // avoids contention for the source's lock
		s.demand.latest = demand
		s.input.Load().sub.SetDemand(demand)
	}
	if ask {
		why := rtpstream.KeyframeForJoin
		if urgent { // the current picture is too large, has had the wrong size for long, or is missing
			why = rtpstream.KeyframeForRepair
		}
		s.input.Load().sub.RequestKeyframe(uint8(target), why)
	}
	return waiting
}

// isHiding reports whether a request to hide the source is waiting.
func (s *Sender) isHiding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.hiding.At != 0
}
