package sender

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// Limits of repair that is sent before the peer requests anything.
const (
	copyQueue               = 512
	copyMinLoss             = fec.MinLoss
	minCopyGap              = 4 * time.Millisecond  // how far behind a retransmission its copy leaves where losses come in bursts …
	maxCopyGap              = 12 * time.Millisecond // … and where packets are few
	copyGapPackets          = 8                     // packets that should lie between the two
	copyGapWindow           = 41 * time.Millisecond // about the time in which the packets of a window are sent
	retransmissionCopyQueue = 512
	ageEvery                = 250 * time.Millisecond
)

// repair decides how a link repairs losses before the peer reports them: with parity and with copies of audio.
// It is guarded by Sender.mu.
type repair struct {
	pool                 rtpstream.Pool
	path                 fec.PathLoss
	ladder               *fec.Ladder // parity that the path needs; nil if none
	copying              bool        // audio is sent more than once
	copier               fec.Copier
	round                time.Duration // latest call of adapt
	bursts               bool          // losses come in bursts: retransmissions are sent twice
	announcedDue         time.Duration // latest result of due: if something is due earlier, the ticker has to wake up
	slide                fec.SlidingEncoder
	copies               [fec.MaxCopies]rtpstream.Ring[sendCopy] // the oldest first
	retransmissionCopies rtpstream.Ring[sendCopy]                // copies of retransmissions, the oldest first
}

// sendCopy is a packet that is sent once more.
type sendCopy struct {
	seq uint64
	due time.Duration
}

func newRepair() repair {
	return repair{copies: newCopyQueues(), retransmissionCopies: rtpstream.NewRing[sendCopy](retransmissionCopyQueue)}
}

// AdaptRepair plans the repair for what is known of the path. It plans parity if features has FEATURE_FEC. It returns
// the loss to expect. It is called by one goroutine only.
func (s *Sender) AdaptRepair(rtt time.Duration, loss, burst float64, features uint32, now time.Duration) float64 {
	s.mu.Lock()
	r := &s.repair
	copying := min(loss, s.rate.repairLoss()) > copyMinLoss
	loss, burst = r.path.Update(loss, burst, s.next-1, now)
	loss = min(loss, s.rate.repairLoss())
	doubted, burst := r.path.AtStart(loss, burst, s.cache.budget.Unused(), now)
	doubted = min(doubted, s.rate.repairLoss())
	ladder := r.ladder
	s.mu.Unlock()
	plan := fec.Plan{}
	if features&uint32(cascadepb.Feature_FEATURE_FEC) != 0 {
		plan = fec.PlanFor(rtt, doubted, burst)
	}
	if !ladder.Fits(plan) {
		ladder = fec.NewLadder(plan) // this takes half a millisecond
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.budget.Round(s.repairRoom() / 8 * min(now-r.round, time.Second).Seconds())
	r.round = now
	perByte := s.cache.budget.PerMediaByte()
	r.slide.SetPerMediaByte(perByte, rtt)
	r.ladder = ladder
	r.slide.Follow(ladder)
	r.bursts = plan.Bursty() > 0
	r.copying = copying
	r.copier.Plan(perByte, plan, r.slide.Planned)
	return loss
}

// ExpectLoss sets the loss that an earlier link to the same peer had.
func (s *Sender) ExpectLoss(path fec.Plan) { s.repair.path.Known = path }

// Loss returns the loss of the path, if it is known.
func (s *Sender) Loss(now time.Duration) (path fec.Plan, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.repair.path.Mean(now)
}

// addRepair adds a packet that is sent to the parity, and schedules copies of audio. s.mu is held.
func (s *Sender) addRepair(it *item, now time.Duration) {
	r := &s.repair
	r.copier.Count(it.class == wire.ClassAudio, len(it.rtp()))
	switch {
	case !r.copying || it.flow.Duplicate.Load():
	case it.class == wire.ClassAudio:
		r.copy(it, now)
	default:
		r.slide.CountCopies(0, len(it.rtp()))
	}
	s.sendRepair(now)
	if r.slide.Wanted() { // no symbol that leaves earlier can cover this packet
		h := it.header()
		r.slide.Add(it.seq, &h, it.rtp(), now)
	}
	s.wakeIfDue(now)
}

// wakeIfDue wakes the ticker if something is due before it would run. s.mu is held.
func (s *Sender) wakeIfDue(now time.Duration) {
	if due := s.dueLocked(now); due < s.repair.announcedDue {
		s.repair.announcedDue = due
		s.Wake()
	}
}

// sendRepair sends parity and copies that are due. s.mu is held.
func (s *Sender) sendRepair(now time.Duration) {
	r := &s.repair
	r.slide.SavedShare = s.cache.budget.SavedShare()
	s.sendSlidingSymbols(now)
	for i := range r.copies {
		s.repeatDue(&r.copies[i], fec.AudioCopy, &s.stats.Copies, now)
	}
	s.repeatDue(&r.retransmissionCopies, fec.RetransmissionCopy, &s.stats.Retransmissions, now)
}

// sendSlidingSymbols sends the symbols of the sliding window that are due.
func (s *Sender) sendSlidingSymbols(now time.Duration) {
	r := &s.repair
	if !r.slide.Wanted() {
		return
	}
	for r.slide.Ready(now) && s.room(now, false) && s.pace.Ready(now, false) {
		h, symbol, ok := r.slide.Symbol(now)
		if !ok {
			continue
		}
		pkt := r.pool.Get()
		it := item{pkt: pkt, half: halfParity, class: wire.ClassRest, queued: now}
		it.size = len(wire.AppendParity(pkt.Buffer()[:0], h, symbol))
		if !s.cache.budget.Take(fec.Parity, it.size) {
			pkt.Release()
			continue
		}
		s.stats.Parity.Add(1)
		s.put(it, nil, now)
	}
}

// repeatDue sends the copies of packets that are due.
func (s *Sender) repeatDue(q *rtpstream.Ring[sendCopy], kind fec.Kind, count *atomic.Uint64, now time.Duration) {
	for q.Len() > 0 && q.Peek().due <= now {
		it, ok := s.cache.copyOf(q.Pop().seq)
		switch {
		case !ok:
		case !s.room(now, false) || !s.pace.Ready(now, true) || !s.cache.budget.Take(kind, len(it.rtp())):
			it.pkt.Release()
		default:
			count.Add(1)
			s.put(it, it.avoid, now)
		}
	}
}

// put queues repair on a lane, if possible not on avoid. There must be room.
func (s *Sender) put(it item, avoid *Lane, now time.Duration) {
	s.stats.Overhead.Add(uint64(len(it.rtp())))
	s.pace.Spend(len(it.rtp()) + wire.MaxHeaderBytes)
	l := s.pick(now, avoid, false)
	s.enqueue(it, l)
}

// Due returns when repair, or a packet that waits for the pacer, is due; or never.
func (s *Sender) Due(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repair.announcedDue = s.dueLocked(now)
	return s.repair.announcedDue
}

func (s *Sender) dueLocked(now time.Duration) time.Duration {
	r := &s.repair
	due, paced := never, time.Duration(0)
	if s.rate.on {
		due = min(due, s.rate.ctl.Due(), s.markDue())
	}
	if !s.pace.Ready(now, false) {
		paced = s.pace.Due(now)
		if !s.sched.empty() || s.rate.on && s.rate.ctl.Pads() {
			due = min(due, paced)
		}
	}
	if at := r.slide.Due(); at < never {
		due = min(due, max(at, paced))
	}
	for i := range r.copies {
		if q := &r.copies[i]; q.Len() > 0 {
			due = min(due, q.Peek().due)
		}
	}
	if r.retransmissionCopies.Len() > 0 {
		due = min(due, r.retransmissionCopies.Peek().due)
	}
	return due
}

func (r *repair) clear() {
	r.copies, r.retransmissionCopies = newCopyQueues(), rtpstream.NewRing[sendCopy](retransmissionCopyQueue)
}

// copyGap returns how far behind a retransmission its copy leaves, so that one burst of losses does not take both.
func (r *repair) copyGap() time.Duration {
	return min(max(copyGapPackets*copyGapWindow/time.Duration(max(r.slide.Planned, 1)), minCopyGap), maxCopyGap)
}
