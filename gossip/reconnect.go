package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

const (
	reconnectFor     = 24 * time.Hour  // since the member was last live
	reconnectTimeout = 2 * time.Second // per attempt: a few packets at growing intervals
	reconnectsAtOnce = 4
	// reconnectShare limits attempts in a large mesh: about this many members together contact a departed node per profile.checkGone.
	// Its address may belong to another machine by now.
	reconnectShare = 2
)

// caller is a node that dialled this one.
type caller struct {
	id   mesh.NodeID
	addr netip.AddrPort
}

// noteCaller records a caller that is not a member. The caller knows this node from before a restart, of which this node knows nothing:
// memberlist answers its pings, but does not ask for its identity.
func (g *Gossip) noteCaller(c caller) {
	if _, member := g.Lookup(c.id); member {
		return
	}
	select {
	case g.unknownCallers <- c:
	default:
	}
}

// noteControl lets a node that is alone join whoever sends it requests. If it has lost its key with its disk, it cannot reset the members'
// gossip connections, which outlast its wait to found a mesh. Control connections are dialled anew much sooner.
func (g *Gossip) noteControl(c *meshnet.Conn) {
	if g.count() == 1 {
		g.noteCaller(caller{c.Peer(), c.RemoteAddr()})
	}
}

// reconnect keeps trying to reach members that have left. Such a node may return with an empty disk, know no other node, and start a
// mesh of its own. It also joins unknown callers. It ends with ctx.
func (g *Gossip) reconnect(ctx context.Context, m *memberlist.Memberlist) {
	p := profiles[g.cfg.Profile]
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, reconnectsAtOnce)
	spawn := func(f func()) {
		select {
		case slots <- struct{}{}:
			wg.Go(func() { defer func() { <-slots }(); f() })
		default: // all earlier attempts are still in progress
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-g.unknownCallers:
			pause := p.retryMin
			if len(g.cfg.Seeds) == 0 && g.count() == 1 { // It may be about to found a mesh.
				pause /= 10
			}
			spawn(func() {
				select { // most callers are about to join through this node
				case <-ctx.Done():
					return
				case <-time.After(pause):
				}
				if _, member := g.Lookup(c.id); !member {
					g.tryJoin(ctx, m, c)
				}
			})
		case <-time.After(max(p.checkGone, time.Duration(g.count())*p.checkGone/reconnectShare)):
			gone := slices.DeleteFunc(g.Absent(), func(p Peer) bool { return time.Since(p.Seen) > reconnectFor })
			if len(gone) > 0 {
				p := gone[rand.IntN(len(gone))]
				spawn(func() { g.tryJoin(ctx, m, caller{p.Node, p.Address}) })
			}
		}
	}
}

// tryJoin joins through a node if that answers soon.
func (g *Gossip) tryJoin(ctx context.Context, m *memberlist.Memberlist, c caller) {
	short, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	if _, err := g.transport.connect(short, c.id, c.addr); err != nil {
		return // most departed nodes never return
	}
	if err := g.joinThrough(m, c.addr); err != nil {
		g.log.Debug("member not reachable", "node", c.id, "err", err)
	}
}
