package media

import (
	"time"

	"github.com/meridian-sfu/meridian/sfu/media/loss"
)

// This file has a client show pictures later while it keeps missing packets. Browsers wait for about as long as whole pictures are late, so each
// retransmission stops the picture. A call between regions has delay enough, so losses between nodes count only if their repair is so late
// that the picture freezes. A room's own playout delay is never changed.

const (
	repairPlayout = 120 * time.Millisecond // two retransmissions on a short path, and about as long as browsers then hold back sound
	playoutUp     = 30 * time.Millisecond  // each change stops or skips the picture for as long
	playoutDown   = 10 * time.Millisecond
	playoutEvery  = 250 * time.Millisecond // between two changes, at least
	playoutFor    = 30 * time.Second       // after the client has stopped losing packets

	freezeTicks = 130 * 90 // a packet that is this far behind the newest one, at video's 90 kHz, has frozen the picture (webrtc-stats, freezeCount)
)

// repairDelay is the least playout delay of a stream. It is guarded by the sender's mutex.
type repairDelay struct {
	gaps      loss.Gaps     // times of the latest losses
	until     time.Duration // 0 if the client has never kept losing packets
	frozeAt   time.Duration // when a packet last came too late
	changedAt time.Duration
	least     time.Duration
}

// noteLoss records that the client misses a packet. It asks again for the same ones for a while, which counts once. With nack, the packet may have been
// lost anywhere on its way.
func (s *Sender) noteLoss(nack bool, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := &s.repairDelay
	if _, local := s.media.Producer().(*Receiver); nack && !local || now-d.gaps.Latest() < playoutEvery {
		return
	}
	if d.gaps.Note(now); d.gaps.Losing(now) {
		d.until = now + playoutFor
	}
}

// noteLate records a packet of an earlier picture, which is so many ticks of the clock behind the newest. One freeze alone changes nothing.
func (d *repairDelay) noteLate(ticks int32, now time.Duration) {
	if ticks < freezeTicks || now-d.frozeAt < playoutEvery {
		return
	}
	if d.frozeAt != 0 && now-d.frozeAt < loss.LosingFor {
		d.until = now + playoutFor
	}
	d.frozeAt = now
}

// advance moves the delay a step towards its goal.
func (d *repairDelay) advance(now time.Duration) {
	if now-d.changedAt < playoutEvery {
		return
	}
	if d.changedAt = now; now < d.until {
		d.least = min(d.least+playoutUp, repairPlayout)
	} else {
		d.least = max(d.least-playoutDown, 0)
	}
}

// updatePlayout puts the delay into the packets. A browser keeps the latest value that it got, so 0 is sent, too. Without RTX headers must not change,
// see stageRetransmission. The worker calls it.
func (s *Sender) updatePlayout(now time.Duration) {
	b := s.bound.Load()
	if b == nil || b.PlayoutID == 0 || b.RTXSSRC == 0 || s.nackedAt.Load() == 0 {
		return
	}
	s.mu.Lock()
	d := &s.repairDelay
	d.advance(now)
	used, least := d.until != 0, d.least
	s.mu.Unlock()
	if x := (PlayoutExtension{b.PlayoutID, PlayoutDelay{least, browserMaxPlayout}.Encode()}); used && x != b.Playout {
		next := *b
		next.Playout = x
		s.bound.CompareAndSwap(b, &next) // fails if the stream was renegotiated; the next tick repeats it
	}
}
