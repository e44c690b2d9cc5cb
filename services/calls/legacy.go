package calls

import (
	"context"
	"errors"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file carries the placement of the database to and from nodes of release 0.3, in the messages of the default project.

// AskPlacement implements db.Legacy.
func (ms *messenger) AskPlacement(ctx context.Context) error {
	members := ms.cluster.MemberIDs()
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, node := range members {
		wg.Go(func() {
			defer ms.cluster.Watch(node)()
			for node != ms.self && !ms.cluster.Gone(node) {
				a, err := ms.ask(ctx, node, new(request))
				if err == nil {
					ms.db.LearnFrom(a.Placement)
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
func (ms *messenger) TellPlacement() { ms.tellLastRelease(false, ms.cluster.Others()...) }

// tellLastRelease sends the placement to some nodes. With compare they answer in kind.
func (ms *messenger) tellLastRelease(compare bool, nodes ...mesh.NodeID) {
	if !ms.db.Raft().Mixed() {
		return
	}
	n := &notice{Placement: ms.db.Placement(), Compare: compare}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, node := range nodes {
		ms.sendLocked(node, n)
	}
}
