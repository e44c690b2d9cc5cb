package calls

import (
	"context"
	"errors"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file carries the placement of the database to and from nodes of release fc90cf29, in the messages of the default project.

// AskPlacement implements db.Legacy.
func (s *Service) AskPlacement(ctx context.Context) error {
	members := s.cluster.MemberIDs()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, node := range members {
		wg.Go(func() {
			defer s.cluster.Watch(node)()
			for node != s.self && !s.cluster.Gone(node) {
				a, err := s.ask(ctx, node, new(request))
				if err == nil {
					s.db.LearnFrom(a.Placement)
					return
				}
				if !wait.For(ctx, decideRetry) {
					errs[i] = err
					return
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// TellPlacement implements db.Legacy.
func (s *Service) TellPlacement() { s.tellLastRelease(false, s.cluster.Others()...) }

// tellLastRelease sends the placement to some nodes. With compare they answer in kind.
func (s *Service) tellLastRelease(compare bool, nodes ...mesh.NodeID) {
	if !s.db.Raft().Mixed() {
		return
	}
	n := &notice{Placement: s.db.Placement(), Compare: compare}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range nodes {
		s.sendLocked(node, n)
	}
}
