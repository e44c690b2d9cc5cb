package calls

import (
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file passes the changes of calls to the parts that follow them.

var _ callObserver = (*Service)(nil)

func (s *Service) callChangedLocked(e *entry, first bool) {
	v := e.version
	if e.record == nil || !sameCall(&v.Record, e.record) {
		s.applyLocked(e, &v.Record, s.clock.Now())
	}
	if first { // The first version may have come by way of a third node.
		if other := s.board.opposite(e.record); other != nil {
			s.replicas.records.Reply(e.node(), other.record.ID)
		}
	}
	if v.Stored || e.record.Outcome == call.Merged {
		s.replicas.noteStoredLocked(v.ID)
	}
	for n := range v.Invitations {
		if p := s.users.people[v.Invitations[n].User]; p != nil {
			s.users.reviewCallLocked(p, e)
		}
	}
}

// applyLocked makes r the record of its call, and tells the devices on this node.
func (s *Service) applyLocked(e *entry, r *call.Record, now time.Time) {
	old := s.board.put(e, r)
	for n := range r.Invitations {
		i := &r.Invitations[n]
		var was *call.Invitation
		if old != nil {
			was = old.Of(i.User)
		}
		if i.User != "" && i.By != "" && (was == nil || was.Round != i.Round) && now.Sub(i.RangAt) < time.Minute {
			s.limits.rings.Take(i.By, 1, time.Now())
		}
		if p := s.users.people[i.User]; p != nil {
			s.delivery.deliverLocked(p, e, old)
		}
	}
	if len(e.measured) > 0 {
		s.quality.followMetersLocked(e, old)
	}
	if e.node() == s.self {
		if s.history.add(r.ID); s.sendsWebhooks() {
			s.board.unsure[r.ID] = e
		}
	}
	s.push.pushLocked(e)
}

func (s *Service) callDroppedLocked(e *entry) {
	s.history.calls.Delete(e.record.ID)
	if e.record.State == call.Ended {
		return
	}
	for n := range e.record.Invitations {
		if p := s.users.people[e.record.Invitations[n].User]; p != nil {
			s.users.showPresenceLocked(p)
		}
	}
}

func (s *Service) callOrphanedLocked(v *version) { s.decider.inheritLocked(v) }
