package calls

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file passes the messages of other nodes to the parts.

var _ receiver = (*Service)(nil)

func (s *Service) takeNotice(from mesh.NodeID, n *notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range n.Receipts {
		s.delivery.takeReceiptLocked(r)
	}
	for _, id := range n.Stored {
		s.replicas.noteStoredLocked(id)
	}
	for _, m := range n.Measured {
		s.quality.keepLocked(s.board.calls[m.Call], m, false)
	}
	if n.Leftover.valid() {
		s.recovery.adoptLeftoverLocked(n.Leftover)
	}
	if n.Interest != nil {
		s.users.takeInterestLocked(from, n.Interest)
	}
	for _, u := range n.Users {
		s.users.takeUserLocked(from, u)
	}
	// This node may not know yet that it is a shard node.
	if n.Moved != nil && s.users.admitLocked(from, n.Moved.ID) != nil {
		s.users.takeUserLocked(from, n.Moved)
	}
	if n.State != nil {
		s.users.takeStateLocked(from, n.State)
	}
	if n.Room != nil {
		s.rooms.passRoomNewsLocked(n.Room)
	}
}

func (s *Service) answer(ctx context.Context, from mesh.NodeID, r *request) (*answer, error) {
	<-s.built
	a := new(answer)
	var err error
	switch {
	case r.Command != nil:
		if a.Decision, _ = s.decider.execute(*r.Command); r.Command.Verb == erase && a.Decision.Record != nil {
			s.replicas.awaitHolders(ctx, r.Command.Call)
		}
	case r.Erase != "":
		*a, err = s.forget(ctx, r.Erase)
	case r.Logged != nil:
		a.Unlogged = !s.decider.hasLogged(ctx, r.Logged)
	case r.Refusal != nil:
		s.mu.Lock()
		s.rooms.passRoomNewsLocked(r.Refusal)
		s.mu.Unlock()
	case r.Query != nil:
		a.States = s.users.answerQuery(from, r.Query)
	case r.Changed != nil:
		s.users.passChange(ctx, from, r.Changed)
	case r.Repeat != nil:
		a.Decision, a.Taken = s.repeats.answerRepeat(from, r.Repeat)
	case r.Crossing != nil:
		a.Crossed = s.dialer.answerCrossing(r.Crossing)
	}
	if err != nil {
		a.Problem = err.Error()
	}
	return a, nil
}

func (s *Service) resync(node mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users.resyncLocked(node)
}

func (s *Service) lost(node mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users.lostLocked(node)
}
