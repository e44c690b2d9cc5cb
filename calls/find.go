package calls

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file finds a call that this node does not have, by its ID.

const (
	findTimeout = 3 * time.Second // It is longer than it takes to notice that a node is gone.
	findRetry   = 100 * time.Millisecond
)

// find makes this node follow a call, if it exists. It reports false if it has found none and cannot rule out that there is one.
//
// The home of the ID may lack a call while calls move to their new homes, and is then asked again. If patient is set, that also holds for a call
// that may have just started, and on a node that has not joined its mesh yet; and the next home is asked too.
func (s *Service) find(ctx context.Context, id string, patient bool) (sure bool) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	for !s.knows(id) {
		settled := s.isSettled(id, patient)
		found, err := s.records.Find(ctx, id)
		if patient && err == nil && len(found) == 0 {
			found, _ = s.records.Search(ctx, id) // The home has answered, and no other node has to.
		}
		s.mu.Lock()
		for _, v := range found {
			s.takeLocked(s.cluster.Homes(id, 1)[0], v)
		}
		s.mu.Unlock()
		if len(found) > 0 || err == nil && settled && s.isSettled(id, patient) {
			break
		}
		if !wait.For(ctx, findRetry) {
			return false
		}
	}
	return true
}

func (s *Service) knows(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[id] != nil
}

// isSettled reports whether the home of an ID has had the time to get its call.
func (s *Service) isSettled(id string, patient bool) bool {
	if patient && (s.isYoung(id) || !s.deps.Joined()) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.movesLocked(id)
}

// isYoung reports whether an ID was made so recently that the first version of its call may still be on its way.
func (s *Service) isYoung(id string) bool { return s.startedWithin(id, settleAfter) }

func (s *Service) startedWithin(id string, d time.Duration) bool {
	parsed, err := uuid.Parse(id)
	return err == nil && s.clock.Now().Sub(time.Unix(parsed.Time().UnixTime())).Abs() < d
}

// catchUp makes sure that this node has the latest version of a call, unless done returns true for an earlier one. A token or a push can be faster
// than the version that it follows from. It calls done last with what this node knows in the end, and reports false if that may be outdated.
func (s *Service) catchUp(ctx context.Context, id string, patient bool, done func() bool) (sure bool) {
	if done() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	if sure = s.find(ctx, id, patient); done() || !s.knows(id) {
		return sure
	}
	_, err := s.decide(ctx, command{Call: id, Verb: read})
	return done() || err == nil
}
