package media

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file replays cached packets. A client gets its first picture, or replaces a lost one, without a new keyframe
// from the publisher: it receives all packets since the latest keyframe, and decodes them at once
// (rtpstream.Rewriter.Replay).

// replayBytes is the maximum size of a replay: 1.8 s at 1.7 Mbit/s, and everything that is cached of slower encodings.
const replayBytes = 384 << 10

// Reaction to a PLI or FIR, by the time since the latest replay.
const (
	maxReplayFlight = 500 * time.Millisecond // ignored for this time at most: it was sent before the replay arrived
	replayLeaveTime = 200 * time.Millisecond // the same, in addition to the round-trip time
	replayPatience  = 2 * time.Second        // another replay, replayTries at most, as the first may have been lost
	replayTries     = 2
	slowKeyframe    = time.Second // ignored during a keyframe that takes longer to leave
)

// Classification of a client's keyframe requests. A client that has sent NACKs since its latest keyframe really has
// losses; its requests count as repairs, lossBurst at once and one per lossGap in the long run. Other clients may have
// a permanent problem, such as a missing decryption key. Their requests count as repairs once per repairPatience, and
// otherwise as those of new subscribers, so that they do not cause keyframes for everybody. The same applies to new
// subscribers of a source with many subscribers.
const (
	lossBurst      = 10
	lossGap        = 2 * time.Second
	repairPatience = 5 * time.Second
)

// How long a replay may take to leave over a narrow path. If it would take longer, a keyframe is requested instead,
// which is a fraction of the size.
const (
	replayOnSwitch    = 200 * time.Millisecond  // to switch encodings: the current picture would jump back
	replayOnRepair    = 500 * time.Millisecond  // to replace a lost or dropped picture
	replayOnJoin      = 1500 * time.Millisecond // for new subscribers, whose keyframe requests are throttled most
	replayAnywayAfter = time.Second             // then the replay is sent regardless of its size
)

// replayState is the state of a sender's replays and keyframe requests. It is guarded by the sender's mutex.
type replayState struct {
	bridgeEncoding   int           // encoding sent until the target's keyframe arrives, plus one; 0 is none
	pictureLost      bool          // the client lost its picture
	pictureDropped   bool          // the picture was too large for the path and dropped; there is no other yet
	replayedAt       time.Duration // when the latest replay began; 0 is never
	tries            int           // replays, each within replayPatience of the previous one
	joiningUntil     time.Duration // until then its keyframe requests count as those of a new subscriber
	joinedAt         time.Duration // when it joined
	keyArrival       time.Duration // when the latest keyframe that was sent had arrived
	keyTimestamp     uint32        // of that keyframe
	keyframeAt       time.Duration // when the latest keyframe was sent
	keyframeUntil    time.Duration // when its latest packet was sent
	repairsPaidUntil time.Duration // rate limit of requests for lost pictures, one per lossGap
	newer            newerKeyframe
	droppedFirst     atomic.Bool // the client may have dropped the first picture, and has not requested a keyframe since
}

// begin records that the client joins.
func (x *replayState) begin(now time.Duration) { x.joinedAt, x.joiningUntil = now, now+repairPatience }

// noteReplay records that a replay begins.
func (x *replayState) noteReplay(now time.Duration) {
	if x.replayedAt == 0 || now-x.replayedAt >= replayPatience {
		x.tries = 0
	}
	x.tries++
	x.replayedAt = now
}

// exhausted reports whether replays did not help.
func (x *replayState) exhausted(now time.Duration) bool {
	return x.tries >= replayTries && now-x.replayedAt < replayPatience
}

// awaitsKeyframe reports whether a slow keyframe was still on its way when the client sent a request. A browser sends one after 3 s without a
// frame, and another keyframe would take as long.
func (x *replayState) awaitsKeyframe(now, flight time.Duration) bool {
	return x.keyframeUntil-x.keyframeAt > slowKeyframe && now-x.keyframeUntil < flight
}

// keyframeReason classifies a keyframe request of the client. missed is the time of its latest NACK; many says that the
// source has many subscribers.
func (x *replayState) keyframeReason(now, missed time.Duration, many bool) rtpstream.KeyframeReason {
	lossy := missed > x.keyframeAt && (!many || now >= x.joinedAt+repairPatience)
	if lossy && x.repairsPaidUntil-now <= (lossBurst-1)*lossGap {
		x.repairsPaidUntil = max(x.repairsPaidUntil, now) + lossGap
		return rtpstream.KeyframeForRepair
	}
	if now < x.joiningUntil {
		return rtpstream.KeyframeForJoin
	}
	x.joiningUntil = now + repairPatience
	return rtpstream.KeyframeForRepair
}

// recoverPicture handles the loss of a picture. The client gets a replay, or a smaller encoding until the next
// keyframe.
func (s *Sender) recoverPicture(now time.Duration) {
	s.mu.Lock()
	encoding := s.rewriter.Current()
	flight := maxReplayFlight
	if s.rtt > 0 {
		flight = min(flight, s.rtt+replayLeaveTime)
	}
	early := !s.replays.droppedFirst.Swap(false) && s.replays.replayedAt != 0 && now-s.replays.replayedAt < flight
	if encoding == layers.NoEncoding || early || s.replays.awaitsKeyframe(now, flight) || s.rewriter.Target() == layers.NoEncoding {
		s.mu.Unlock()
		return
	}
	kept := layers.NoEncoding
	if !s.replays.exhausted(now) {
		kept = s.replayable(encoding, s.down.replayRoom(replayOnRepair), now)
	}
	s.replays.pictureLost = kept != layers.NoEncoding
	why := rtpstream.KeyframeForJoin
	if kept != encoding {
		why = s.replays.keyframeReason(now, time.Duration(s.nackedAt.Load()), s.hasManySubscribers(now))
	}
	s.mu.Unlock()
	if kept != layers.NoEncoding {
		s.down.wake()
	}
	if kept != encoding {
		s.input.Load().sub.RequestKeyframe(uint8(encoding), why)
	}
}

// replayLimitLocked returns the maximum bytes of a replay that begins now.
func (s *Sender) replayLimitLocked(now time.Duration) int {
	switch {
	case s.down.bandwidth.bursty.Load() && s.total.Packets > 0 && !s.hasManySubscribers(now):
		return 0 // A keyframe is smaller, and has nothing old.
	case s.rewriter.Current() != layers.NoEncoding:
		return s.down.replayRoom(replayOnSwitch)
	case now-s.choice.GoalSince >= replayAnywayAfter:
		return replayBytes
	case s.replays.pictureDropped:
		return s.down.replayRoom(replayOnRepair)
	}
	return s.down.replayRoom(replayOnJoin)
}

// blockedByReplaysLocked reports whether a switch to a larger encoding should wait for replays of other sources, which
// leave at the same pace. The smaller encoding continues meanwhile.
func (s *Sender) blockedByReplaysLocked() bool {
	current := s.rewriter.Current()
	return current != layers.NoEncoding && s.rewriter.Target() > current && s.down.backlogBytes.Load() > 0 && s.down.bandwidth.pace.Load() > 0
}

// replayRoom returns how many bytes of another replay leave within d, after those that are waiting. Without this limit,
// a dozen sources that switch up at once would fill a narrow path for seconds.
func (g *Downlink) replayRoom(d time.Duration) int {
	pace := g.lastingPace()
	if pace == 0 {
		return replayBytes
	}
	return min(replayBytes, max(0, int(pace*d.Milliseconds()/8000-g.backlogBytes.Load())))
}

// replayable returns the best encoding up to e that can be replayed with at most the given bytes, or NoEncoding.
func (s *Sender) replayable(e, maxBytes int, now time.Duration) int {
	for ; e >= 0; e-- {
		if s.input.Load().media.Stream(uint8(e)).CanReplay(now, maxBytes) {
			return e
		}
	}
	return layers.NoEncoding
}

// replayIfNeeded starts a replay if the client waits for a keyframe or lost its picture, and reports whether it did. If
// the target cannot be replayed, a client without a picture starts with a smaller encoding.
func (s *Sender) replayIfNeeded(now time.Duration, waiting bool, buf *scratch) bool {
	s.mu.Lock()
	target, current, lost, maxBytes := s.rewriter.Target(), s.rewriter.Current(), s.replays.pictureLost, s.replayLimitLocked(now)
	s.replays.pictureLost = false
	waiting = waiting && !s.blockedByReplaysLocked()
	s.mu.Unlock()
	if lost {
		maxBytes = s.down.replayRoom(replayOnRepair)
	}
	switch {
	case waiting && s.replay(target, maxBytes, now, buf):
		return true
	case waiting && current == layers.NoEncoding:
		return s.replaySmaller(target, maxBytes, now, buf)
	case lost && current != layers.NoEncoding:
		return s.replay(current, maxBytes, now, buf) || s.replaySmaller(current, maxBytes, now, buf)
	}
	return false
}

// replaySmaller replays the best encoding below e that can be replayed.
func (s *Sender) replaySmaller(e, maxBytes int, now time.Duration, buf *scratch) bool {
	if e = s.replayable(e-1, maxBytes, now); e == layers.NoEncoding {
		return false
	}
	s.setBridge(e + 1)
	s.retarget(now) // demand for the packets after the replay
	done := s.replay(e, maxBytes, now, buf)
	s.setBridge(0)
	return done
}

func (s *Sender) setBridge(e int) {
	s.mu.Lock()
	s.replays.bridgeEncoding = e
	s.mu.Unlock()
}

// maxPictureDelay is how long an encoding that exceeds the limit may wait in the pacer before it is dropped.
const maxPictureDelay = 200 * time.Millisecond

// dropLatePicture stops an encoding that exceeds the client's bandwidth and is late already, so that the smaller one
// need not wait behind it. It also stops a replay that leaves more slowly than expected. The worker calls it.
func (s *Sender) dropLatePicture(now time.Duration) {
	late, left := s.down.pacer.isLate(now, maxPictureDelay), s.backlog.bytes()
	if !late && left == 0 {
		return
	}
	stuck := left > replayLimit(s.down.lastingPace(), replayOnRepair)
	s.mu.Lock()
	defer s.mu.Unlock()
	stuck = stuck && now-s.replays.replayedAt > replayAnywayAfter
	if stuck {
		s.backlog.clear()
	}
	if current := s.rewriter.Current(); current != layers.NoEncoding && (stuck || late && current > s.choice.Limit.Encoding) {
		s.dropPictureLocked(now)
	}
}

// dropPictureLocked stops the picture until a replay or a keyframe.
func (s *Sender) dropPictureLocked(now time.Duration) {
	s.rewriter.SetTarget(layers.NoEncoding)
	s.choice.RestartPatience(now)
	s.replays.pictureDropped = true
}

// replay sends the packets of an encoding since its latest keyframe, and continues with the encoding. It returns false
// if there are none, or more than the given bytes. The source must already know the demand for the encoding.
func (s *Sender) replay(encoding, maxBytes int, now time.Duration, buf *scratch) bool {
	if s.bound.Load() == nil || now < s.down.videoFrom || s.down.pacer.held {
		return false
	}
	packets := s.input.Load().media.Stream(uint8(encoding)).Replay(now, maxBytes, nil)
	if len(packets) == 0 {
		return false
	}
	s.mu.Lock()
	if s.repeatsStalledLocked(packets[len(packets)-1].Arrival, now) {
		s.mu.Unlock()
		for _, p := range packets {
			p.Release()
		}
		return false
	}
	s.rewriter.Replay(packets)
	s.choice.gate.Open(s.choice.passing)
	s.replays.pictureDropped = false
	s.replays.noteReplay(now)
	s.mu.Unlock()
	s.backlog.begin(packets, &s.down.backlogBytes)
	s.metrics.replays.Inc()
	if s.sendBacklog(backlogFirst, now, buf) {
		s.down.addBacklogged(s)
	}
	s.down.wake() // sends a sender report for the new timestamps
	return true
}

// stalledAfter is the time without a packet after which a stream counts as stalled.
const stalledAfter = 300 * time.Millisecond

// repeatsStalledLocked reports whether a paused picture would resume with nothing but old frames: its stream has stalled, and the client was sent
// it until then. Chromium takes such frames for delay, and holds back the next live ones for seconds.
func (s *Sender) repeatsStalledLocked(newest, now time.Duration) bool {
	return s.rewriter.Current() == layers.NoEncoding && s.total.Packets > 0 && now-newest > stalledAfter && newest-s.sentAt < stalledAfter
}

// Replays are sent in small portions, as a burst could overflow the client's socket or a queue on the path. 10 packets
// in 5 ms are about 20 Mbit/s.
const (
	backlogFirst = 32 // packets at once
	backlogStep  = 10 // packets each backlogTick, in addition to those that arrived meanwhile
	backlogTick  = 5 * time.Millisecond
)

// backlog has the remaining packets of a replay, and the new ones behind them. Owned by the goroutine that serves the
// downlink.
type backlog struct {
	packets []*rtpstream.Packet // retained
	arrived int                 // new packets since the last portion
	total   *atomic.Int64       // bytes in all backlogs of the downlink
}

// begin replaces the backlog.
func (b *backlog) begin(packets []*rtpstream.Packet, all *atomic.Int64) {
	b.clear()
	b.packets, b.total = packets, all
	all.Add(int64(b.bytes()))
}

func (b *backlog) clear() {
	if b.packets != nil {
		b.total.Add(-int64(b.bytes()))
	}
	for _, p := range b.packets {
		p.Release()
	}
	*b = backlog{}
}

// bytes returns the size of all payloads.
func (b *backlog) bytes() (n int) {
	for _, p := range b.packets {
		n += len(p.Payload())
	}
	return n
}

// pushBehind reports whether a packet must wait for the replay of its encoding. If so, it retains and queues the packet.
func (b *backlog) pushBehind(p *rtpstream.Packet) bool {
	if len(b.packets) == 0 || b.packets[0].Stream != p.Stream {
		return false
	}
	b.packets = append(b.packets, p.Retain())
	b.total.Add(int64(len(p.Payload())))
	b.arrived++
	return true
}

// sendBacklog sends a portion of the backlog, and reports whether packets remain.
func (s *Sender) sendBacklog(packets int, now time.Duration, buf *scratch) bool {
	b := &s.backlog
	for n := packets + b.arrived; n > 0 && len(b.packets) > 0 && s.down.pacer.ready(); n-- {
		p := b.packets[0]
		b.packets[0], b.packets = nil, b.packets[1:]
		b.total.Add(-int64(len(p.Payload())))
		s.forward(p, now, buf) // may begin another replay
		p.Release()
	}
	b.arrived = 0
	if len(b.packets) == 0 {
		b.packets = nil
	}
	return b.packets != nil
}

// This file shortens a replay (replay.go) that leaves slowly. A new keyframe is much smaller than the rest of the
// replay, and makes it unnecessary.

// newerKeyframe is a keyframe that waits behind a replay.
type newerKeyframe struct {
	stream *rtpstream.Stream // nil if there is none
	extSeq uint64            // of its first packet
}

// requestNewerKeyframe requests a keyframe when a replay begins that does not leave at once. It does not if the source
// has many subscribers, as each new one would cause a keyframe.
func (s *Sender) requestNewerKeyframe() {
	if s.hasManySubscribers(s.down.forwarder.Now()) {
		return
	}
	s.mu.Lock()
	current := s.rewriter.Current()
	s.mu.Unlock()
	if current != layers.NoEncoding {
		s.input.Load().sub.RequestKeyframe(uint8(current), rtpstream.KeyframeForJoin)
	}
}

// noteNewerKeyframe records a packet that waits behind the replay, if it begins a keyframe.
func (s *Sender) noteNewerKeyframe(p *rtpstream.Packet) {
	if !p.Keyframe {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replays.newer.stream != p.Stream || p.ExtSeq > s.replays.newer.extSeq {
		s.replays.newer = newerKeyframe{p.Stream, p.ExtSeq}
	}
}

// supersedes reports whether a packet need not be sent because the keyframe follows. A picture that was partly sent is
// completed.
func (n *newerKeyframe) supersedes(p *rtpstream.Packet, r *rtpstream.Rewriter) bool {
	return n.stream == p.Stream && p.ExtSeq < n.extSeq && !r.Continues(p)
}
