package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	updateEvery    = time.Second
	introduceEvery = time.Second
	// conflictWindow is the age up to which a node stops if another process uses its ID. An older one only logs the conflict: a new
	// process with a copied certificate must not end a working node.
	conflictWindow = 30 * time.Second
)

// Run joins the mesh and tracks its members until ctx ends. Then it announces the departure (at most Config.LeaveTimeout) and
// returns after its last goroutine. The mesh network must run during all this time. Run returns nil after ctx ended, or
// ErrNameConflict if another live process with its ID is found soon after the start. It may be called only once.
func (g *Gossip) Run(ctx context.Context) error {
	if g.ran.Swap(true) {
		return errors.New("gossip: Run may be called once")
	}
	mc := g.cfg.memberlist()
	mc.Name = string(g.self.Load().ID)
	mc.Transport = g.transport
	mc.LogOutput, mc.Logger = nil, newLogBridge(g.log)
	d := delegate{g}
	mc.Delegate, mc.Events, mc.Alive, mc.Conflict, mc.Ping = d, d, d, d, g.coords
	mc.DisableTcpPingsForNode = g.hasMoved
	if g.cfg.tune != nil {
		g.cfg.tune(mc)
	}
	g.transport.open(g.self.Load().MeshAddr)
	m, err := memberlist.Create(mc)
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: start: %w", err), g.transport.Shutdown())
	}
	g.list.Store(m)

	inner, stop := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { g.join(inner, m) })
	wg.Go(func() { g.reconnect(inner, m) })
	wg.Go(func() { g.follow(inner) })
	wg.Go(func() { g.savePeers(inner) })
	wg.Go(func() { g.update(inner, m) })
	wg.Go(func() { g.events.run(inner) })
	wg.Go(func() {
		if err := g.watchIDConflicts(inner, m); err != nil {
			stop(err)
		}
	})
	<-inner.Done()
	cause := context.Cause(inner)
	stop(nil)
	if !errors.Is(cause, ErrNameConflict) { // the announcement would be taken for the other process's
		g.leave(m, mc.GossipInterval)
	}
	g.list.Store(nil)
	err = m.Shutdown()
	wg.Wait()
	if errors.Is(cause, ErrNameConflict) {
		return cause
	}
	return err
}

// leave announces the departure of this node to everyone, then leaves memberlist.
func (g *Gossip) leave(m *memberlist.Memberlist, gossipInterval time.Duration) {
	if g.count() == 1 {
		return
	}
	deadline := time.Now().Add(g.cfg.LeaveTimeout)
	bye := notice{g.self.Load().ID}
	g.notices.QueueBroadcast(bye)
	for _, n := range g.Members() { // memberlist's own list is modified concurrently
		if n.ID != bye.id {
			to := memberlist.Address{Addr: n.MeshAddr.String(), Name: string(n.ID)}
			_ = m.SendToAddress(to, bye.Message()) // only queues the message
		}
	}
	time.Sleep(min(gossipInterval, g.cfg.LeaveTimeout/4)) // the announcement must arrive before the departure
	if err := m.Leave(time.Until(deadline)); err != nil {
		g.log.Debug("the departure may not have reached every node", "err", err)
	}
}

// update publishes changed metadata of this node, at most once per updateEvery.
func (g *Gossip) update(ctx context.Context, m *memberlist.Memberlist) {
	pause := time.NewTimer(0)
	defer pause.Stop()
	var announcing sync.WaitGroup
	defer announcing.Wait()
	for draining := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		select {
		case <-ctx.Done():
			return
		case <-g.dirty:
		}
		self := g.self.Load()
		_ = m.UpdateNode(time.Millisecond) // the only error is not having waited; the broadcast is sent anyway
		if self.Ephemeral && self.Draining && !draining {
			announcing.Go(func() { g.announceDrain(ctx, m) })
		}
		draining = self.Draining
		pause.Reset(updateEvery)
	}
}

// watchIDConflicts checks addresses that claim this node's ID.
//
// If none answers, the claim stems from an earlier process of this node, which others still consider alive. Then this node contacts
// members until they have its new address, which they would otherwise learn only by chance.
func (g *Gossip) watchIDConflicts(ctx context.Context, m *memberlist.Memberlist) error {
	started := time.Now()
	for {
		var at netip.AddrPort
		select {
		case <-ctx.Done():
			return nil
		case at = <-g.idConflicts:
		}
		dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
		twin := g.transport.conflictAt(dialCtx, at)
		cancel()
		if !twin {
			g.log.Debug("an outdated or own address claims this node's ID", "addr", at)
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(introduceEvery):
			}
			g.introduce(m)
			continue
		}
		if g.metrics.conflicts.Inc(); g.claims.logged.IsNew("twin", at.String()) {
			g.log.Error("another live process uses this node's ID: issue a certificate of its own to it", "node", g.self.Load().ID, "addr", at)
		}
		if time.Since(started) < conflictWindow {
			return fmt.Errorf("gossip: %w: %s answers at %s", ErrNameConflict, g.self.Load().ID, at)
		}
	}
}

// introduce exchanges membership lists with one member. If that member still has another address for our ID, watchIDConflicts runs
// again.
func (g *Gossip) introduce(m *memberlist.Memberlist) {
	self := g.self.Load().ID
	others := slices.DeleteFunc(g.Members(), func(n mesh.NodeInfo) bool { return n.ID == self })
	if len(others) == 0 {
		return
	}
	to := others[rand.IntN(len(others))]
	if _, err := m.Join([]string{to.MeshAddr.String()}); err != nil {
		g.log.Debug("member not reachable", "node", to.ID, "err", err)
	}
}
