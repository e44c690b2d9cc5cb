package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// join adds the service of calls to the cluster.
func (s *Service) join() {
	s.peers.service = s.cluster.Service("calls", limits)
	s.addMethods()
	s.cluster.Subscribe(s.projects.noteChange)
}

// addMethods adds what each project has of its own.
func (s *Service) addMethods() {
	s.replicas.records = cluster.NewRecords(s.peers.service, "calls", s.replicas.recordsConfig())
	s.peers.notices = cluster.NewFeed(s.peers.service, "notices", cluster.FeedConfig[notice]{
		Messages: maxPeoplePerNode, Bytes: 512 << 20, Gather: 10 * time.Millisecond, Resync: s.follower.resync, Lost: s.follower.lost,
		Receive: func(_ context.Context, peer mesh.NodeID, n *notice) { s.takeNotice(peer, n) },
	})
	s.peers.asking = cluster.NewMethod(s.peers.service, "ask", 2*db.OpenTimeout, s.answer)
}

func (s *Service) takeNotice(peer mesh.NodeID, n *notice) {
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
		s.users.takeInterestLocked(peer, n.Interest)
	}
	for _, u := range n.Users {
		s.users.takeUserLocked(peer, u)
	}
	if n.Moved != nil && s.users.admitLocked(peer, n.Moved.ID) != nil { // This node may not know yet that it is a home.
		s.users.takeUserLocked(peer, n.Moved)
	}
	if n.State != nil {
		s.follower.takeStateLocked(peer, n.State)
	}
	if n.Room != nil {
		s.rooms.passRoomNewsLocked(n.Room)
	}
}

func (s *Service) answer(ctx context.Context, peer mesh.NodeID, r *request) (*answer, error) {
	a := new(answer)
	var err error
	switch {
	case r.Command != nil:
		if a.Decision, _ = s.decider.execute(*r.Command); r.Command.Verb == erase && a.Decision.Record != nil {
			s.replicas.awaitHolders(ctx, r.Command.Call)
		}
	case r.Erase != "":
		*a, err = s.eraser.forget(ctx, r.Erase)
	case r.Logged != nil:
		a.Unlogged = !s.decider.hasLogged(ctx, r.Logged)
	case r.Refusal != nil:
		s.mu.Lock()
		s.rooms.passRoomNewsLocked(r.Refusal)
		s.mu.Unlock()
	case r.Query != nil:
		a.States = s.users.answerQuery(peer, r.Query)
	case r.Changed != nil:
		s.users.passChange(ctx, peer, r.Changed)
	case r.Repeat != nil:
		a.Decision, a.Taken = s.repeats.answerRepeat(peer, r.Repeat)
	case r.Crossing != nil:
		a.Crossed = s.dialer.answerCrossing(r.Crossing)
	}
	if err != nil {
		a.Problem = err.Error()
	}
	return a, nil
}
