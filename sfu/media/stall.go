package media

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// This file applies a client's congestion window (bwe.Window). Video waits in the pacer while the window is narrow, and is dropped when it is old. It
// begins anew with a keyframe when the window is wide again.

const (
	maxHeld       = 500 * time.Millisecond // for which video waits
	oldRepair     = 700 * time.Millisecond // age from which a keyframe is better than a retransmission
	smallKeyframe = 8000                   // bytes
	tinyVideo     = 150_000                // bits per second of a step that is always worth a try
	scoutEvery    = quickTick / 2
)

// updateWindowLocked reports whether the window has changed.
func (w *bandwidth) updateWindowLocked(now time.Duration) bool {
	w.estimator.Heard(time.Duration(w.heardAt.Load()))
	w.bursty.Store(w.estimator.Bursty())
	w.catchUps.Store(uint32(w.estimator.CatchUps()))
	window := uint32(w.estimator.Window(now))
	return w.windowNow.Swap(window) != window
}

// leftToWindow reports whether video of this rate goes on although it exceeds the estimate. A bursty path may have room again at any moment.
func (w *bandwidth) leftToWindow(rate, estimate bwe.Bitrate) bool {
	return w.bursty.Load() && rate <= max(estimate, tinyVideo)
}

// LatestStall returns the latest time in which the client was heard but received nothing. Both are zero if there was none.
func (g *Downlink) LatestStall() (from, to time.Time) {
	if _, s := g.bandwidth.stats(); s.StalledUntil != 0 {
		return g.forwarder.start.Add(s.StalledFrom), g.forwarder.start.Add(s.StalledUntil)
	}
	return from, to
}

func (w *bandwidth) window() bwe.Window { return bwe.Window(w.windowNow.Load()) }

// advancePacer lets time pass for the pacer.
func (g *Downlink) advancePacer(now time.Duration) {
	g.pacer.advance(g.bandwidth.pace.Load(), g.bandwidth.probing.Load(), now)
	g.pacer.held = g.bandwidth.window() != bwe.Wide
}

// keyframeTime returns how much longer video may wait because it is behind large keyframes. Otherwise that of a shared screen would never
// leave whole.
func (g *Downlink) keyframeTime() time.Duration {
	return 3 * time.Second * time.Duration(8*max(g.keyBytes-smallKeyframe, 0)) / time.Duration(max(lowerRate(g.pacer.pace, g.ceiling.own.Load()), tinyVideo))
}

// noteVideoLocked counts the bytes of keyframes for as long as other packets wait behind them.
func (s *Sender) noteVideoLocked(p *rtpstream.Packet, now time.Duration) {
	if p.Keyframe {
		s.replays.keyframeAt, s.replays.keyArrival, s.replays.keyTimestamp = now, p.Arrival, p.Timestamp
	}
	if p.Timestamp == s.replays.keyTimestamp {
		s.replays.keyframeUntil = now
		s.down.keyBytes += len(p.Payload())
	} else if !s.down.pacer.hasQueued() {
		s.down.keyBytes = 0
	}
}

// dropOldVideo stops the pictures whose packets have waited too long.
func (g *Downlink) dropOldVideo(now time.Duration) {
	if !g.pacer.held && !g.bandwidth.bursty.Load() && (!g.pacer.capped || g.pacer.credit > 0) {
		return
	}
	old := g.pacer.isLate(now, maxHeld+g.keyframeTime())
	for _, s := range g.backlogged {
		s.mu.Lock()
		old = old || g.pacer.held && now-s.replays.replayedAt > maxHeld+g.keyframeTime()
		s.mu.Unlock()
	}
	if old {
		g.dropPictures(now)
	}
}

// scout sends a packet of padding now and then while the window is narrow, because there may be no audio that causes feedback. Beside audio
// it would only take the room that a slow path needs to drain its queue.
func (g *Downlink) scout(now time.Duration, buf *scratch) {
	if now-g.scoutAt < scoutEvery || g.bandwidth.window() != bwe.Closed && g.bandwidth.sentSince(now-scoutEvery) {
		return
	}
	if by, _ := g.paddingSender(); by != nil {
		if !g.bandwidth.probing.Load() {
			g.bandwidth.padding.Store(1)
		}
		by.pad(buf.out)
		g.scoutAt = now
	}
}

// sentSince reports whether a packet that causes feedback has left after a time.
func (w *bandwidth) sentSince(at time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastSentAt > at
}

// admitsAudio reports whether a packet of audio is to be sent now. Without scouts it always is.
func (g *Downlink) admitsAudio(now time.Duration) bool {
	return g.bandwidth.window() != bwe.Closed || now-g.scoutAt > 3*quickTick
}

// skipsRepair reports whether a lost packet is too old for a bursty path. If the client's picture depends on it, that begins anew.
func (s *Sender) skipsRepair(p *rtpstream.Packet) bool {
	now := s.down.forwarder.Now()
	if !s.down.bandwidth.bursty.Load() || now-p.Arrival < oldRepair+s.down.keyframeTime() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kind == mesh.Video && p.Arrival >= s.replays.keyArrival && now-s.replays.keyframeAt > oldRepair {
		s.dropPictureLocked(now)
		s.down.wake()
	}
	return true
}
