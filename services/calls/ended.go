package calls

import (
	"time"

	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file says which tokens of users have ended before their expiry. Every request asks, so nothing here waits for
// another node or the database.

// ErasedSince reports whether a user was erased after a token was issued, or within its second.
func (s *Service) ErasedSince(id string, issued time.Time) bool {
	erased := s.db.deny.view().entry(s.keyOf(id)).Erased
	return erased != 0 && !issued.IsZero() && issued.UnixMilli() <= erased
}

// MayBeErasedSince reports whether a token is older than an erasure for which the deny list has had no room, and which
// may be its user's.
func (s *Service) MayBeErasedSince(id string, issued time.Time) bool {
	forgotten := s.db.deny.view().shards[s.keyOf(id).Shard()].Forgotten()
	return forgotten != 0 && !issued.IsZero() && issued.UnixMilli() <= forgotten
}

// TokenEnded reports whether a device that used a token was signed out. If the deny list cannot tell, the settings in
// this node's memory do, which has those of every user with an inbox here.
func (s *Service) TokenEnded(id string, token user.TokenID, issued time.Time) bool {
	k := s.keyOf(id)
	if s.db.deny.view().entry(k).EndsTokens(k, issued) {
		return true
	}
	if answer := s.db.deny.check(k, k.Token(token)); answer != denylist.Unknown {
		return answer == denylist.Denied
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.users.people[id]
	return p != nil && p.user != nil && p.user.Ended(token, issued)
}

// WasSignedOut reports whether the deny list has a sign-out of a device. It may have signed in again since.
func (s *Service) WasSignedOut(id, device string) bool {
	k := s.keyOf(id)
	return s.db.deny.view().entry(k).SignsOut(k, device)
}
