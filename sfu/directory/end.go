package directory

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file ends rooms. The owner asks every edge whether it still has people in the room. If there are none, the owner deletes the entry in the
// ownership table. Helpers, such as agents, do not keep a room open; they are removed when it ends.

const releaseRetries = 5

// proposal is the owner's request to all edges to confirm the end of the room.
type proposal struct {
	waiting map[mesh.NodeID]bool // edges that have not answered
	until   time.Time
}

// tickEnd ends the room when it has been empty for its timeout and every edge agrees.
func (s *sequencer) tickEnd(now time.Time) {
	if s.releasing {
		return
	}
	s.room.mu.Lock()
	if s.room.peopleLocked(now) {
		s.occupiedAt, s.emptySince, s.proposal = now, now, nil
	}
	s.room.mu.Unlock()
	if s.behind || now.Sub(s.emptySince) < s.timeout() {
		return
	}
	for _, until := range s.seats {
		if now.Before(until) {
			return
		}
	}
	if s.proposal == nil {
		s.proposal = &proposal{waiting: make(map[mesh.NodeID]bool), until: now.Add(2 * s.room.d.cfg.AttachTimeout)}
		for node, e := range s.room.edges {
			if e.attached {
				s.proposal.waiting[node] = true
				s.room.send(node, &pb.Frame{Body: &pb.Frame_EndProposal{EndProposal: &pb.EndProposal{}}})
			}
		}
	}
	for node := range s.proposal.waiting {
		if s.room.edges[node] == nil { // removed after it was dead for Config.EdgeGrace
			delete(s.proposal.waiting, node)
		}
	}
	switch {
	case len(s.proposal.waiting) == 0:
		for node, e := range s.room.edges { // all edges agree; some may have helpers
			if e.attached {
				s.room.send(node, &pb.Frame{Body: &pb.Frame_Ended{Ended: &pb.Ended{Reason: ReasonRoomClosed}}})
			}
		}
		s.release(func() {
			s.room.announcer.finish(ReasonRoomClosed)
			s.room.mu.Lock()
			s.room.ended = !s.room.peopleHereLocked(time.Now())
			s.room.mu.Unlock()
			if !s.room.over() { // a participant joined while the entry was being deleted, and gets a new room
				s.room.entryLost()
				return
			}
			s.room.d.deps.Handler.Ended(s.room.name, ReasonRoomClosed)
			s.room.finish(true)
		})
	case now.After(s.proposal.until):
		s.proposal = nil
	}
}

// timeout returns how long the room stays open without people.
func (s *sequencer) timeout() time.Duration {
	if s.occupiedAt.IsZero() {
		return s.room.meta.EmptyTimeout
	}
	return s.room.meta.DepartureTimeout
}

func (s *sequencer) receiveEndAnswer(peer mesh.NodeID, empty bool) {
	if s.proposal == nil || !s.proposal.waiting[peer] {
		return
	}
	if !empty {
		s.proposal, s.emptySince = nil, time.Now()
		return
	}
	delete(s.proposal.waiting, peer)
	if s.room.roster.Records[peer] == nil { // edges with helpers stay, to receive the end of the room
		delete(s.room.edges, peer)
	}
	s.tickEnd(time.Now())
}

// release deletes the room's entry in the background. Then it runs done in the room's goroutine.
func (s *sequencer) release(done func()) {
	r := s.room // s is reset with the epoch, and must not be read outside the room's goroutine
	s.releasing = true
	epoch := r.claim.owner.Epoch
	started := r.d.spawn(func(ctx context.Context) {
		var err error
		for try := range releaseRetries {
			bounded, cancel := context.WithTimeout(ctx, r.d.cfg.CallTimeout)
			err = r.d.deps.Owners.Release(bounded, r.name, epoch)
			cancel()
			if err == nil || ctx.Err() != nil {
				break
			}
			wait.For(ctx, jitter(min(r.d.cfg.Retry, 100*time.Millisecond<<try)))
		}
		r.post(ctx, func() {
			s.releasing = false
			if err != nil { // the response may have been lost, or another node took over the room
				o, ok := r.d.deps.Owners.Lookup(r.name)
				if ok && o.Epoch != epoch {
					r.follow(o)
					return
				}
				if !ok || o.Epoch != epoch {
					err = nil
				}
			}
			if err != nil { // without quorum the room stays open, so that people can still join
				r.d.log.Warn("ownership of the room not released", "room", r.name, "err", err)
				s.proposal, s.emptySince = nil, time.Now()
				r.announcer.reconcile()
				return
			}
			done()
		})
	})
	s.releasing = started
}

// end ends the room on this edge, because the owner has ended it.
func (r *room) end(reason int32) {
	r.flush()
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	r.d.deps.Handler.Ended(r.name, reason)
	r.finish(true)
}

// rejoined reports whether people joined on this node after it had confirmed the end of the empty room.
func (r *room) rejoined(reason int32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return reason == ReasonRoomClosed && r.peopleHereLocked(time.Now())
}

// endLate handles an end announced by the previous owner, whose entry has already been deleted.
// If the room has a tombstone, endIfDeleted has dealt with it.
func (r *room) endLate(reason int32) {
	switch {
	case r.over(), r.d.arbiter.Deleted(r.claim.released.ID):
	case r.currentRole() == RoleOwner:
		r.dissolve()
	case r.claim.calling: // if the claim in progress succeeds, follow releases the entry again
		r.mu.Lock()
		r.ended = true
		r.mu.Unlock()
		r.d.deps.Handler.Ended(r.name, reason)
	default:
		r.end(reason)
	}
}
