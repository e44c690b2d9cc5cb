package localroom

import "github.com/meridian-sfu/meridian/sfu/signal"

// This file applies revocations to sessions that were admitted before this node knew of them.

// RevocationsChanged removes the participants whose token is revoked, and restricts those whose token has lost a grant.
func (g *Registry) RevocationsChanged() {
	for _, r := range g.All() {
		r.post(func() {
			for _, s := range r.sessions {
				s.followRevocations()
			}
		})
	}
}

// followRevocations is also called once the session is in its room, for a revocation that came during its admission.
func (s *Session) followRevocations() {
	deps := &s.room.rooms.deps
	if s.ended || deps.Revoked == nil {
		return
	}
	if deps.Revoked(s.req.Claims) {
		s.leave(signal.LeaveParticipantRemoved)
		return
	}
	// A denial is applied once: the command that gives a permission back can be faster than the record of that.
	if denied := deps.Denied(s.req.Claims); denied != s.req.Denied {
		s.req.Denied, s.req.Claims = denied, s.req.Claims.Without(denied)
		if p := s.record.Permission.Without(denied); p.Lacks() != s.record.Permission.Lacks() {
			s.announceChange(s.permit(p, false))
		}
	}
}
