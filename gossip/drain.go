package gossip

import (
	"context"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"
)

const announcementsAtOnce = 32

// announceDrain syncs with each other ephemeral member. A scale-in stops several at once, and each must know which, or it leaves its only copies
// with them. A broadcast can miss a member.
func (g *Gossip) announceDrain(ctx context.Context, m *memberlist.Memberlist) {
	var all errgroup.Group
	all.SetLimit(announcementsAtOnce)
	for _, n := range g.Members() {
		if n.Ephemeral && n.ID != g.self.Load().ID && ctx.Err() == nil {
			all.Go(func() error {
				g.tryJoin(ctx, m, caller{n.ID, n.MeshAddr})
				return nil
			})
		}
	}
	_ = all.Wait() // There are no errors.
}
