package gossip

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// memberlist refuses a live member at another address. So it keeps the address with which the member's process has started, the listed address, and a
// member that has moved announces its present one in its metadata. Nodes that know the member use that once its certificate has answered there,
// so metadata that a third member has forged does not take it from them. A node to which the member is new, or has failed, has no address that is known
// to work. It uses the announced one at once, and its first probe tests that, as it does a listed address.
//
// The transport sends to the present address what memberlist sends to the listed one. Such a packet names the listed address:
//
//	+-----+-------------------------+----------+---------------------+
//	| 201 | address, as IPv6 (16)   | port (2) | memberlist's packet |
//	+-----+-------------------------+----------+---------------------+
//
// A later process of the member that is listed elsewhere drops it. Otherwise the former process would seem to answer forever, and block its name.
const (
	forwardedType  = 201
	forwardedBytes = 1 + 16 + 2

	followTimeout  = 3 * time.Second // for reaching a member at the address that it announces
	maxFollowPause = 15 * time.Second
	followsAtOnce  = 16
)

// location has the addresses of a member besides the one in use.
type location struct {
	listed, announced netip.AddrPort
	next              time.Time     // The announced address is not tried before.
	pause             time.Duration // time since the attempt before
}

// Move changes the address at which other nodes reach this one.
func (g *Gossip) Move(to netip.AddrPort) error {
	if !reachable(to) {
		return fmt.Errorf("gossip: other nodes cannot reach %s", to)
	}
	return g.changeSelf(func(self *mesh.NodeInfo) { self.MeshAddr = to })
}

// Moved reports whether this node has another address than when Run was called.
func (g *Gossip) Moved() bool {
	listed := g.transport.listed.Load()
	return listed != nil && *listed != g.self.Load().MeshAddr
}

func reachable(a netip.AddrPort) bool {
	return a.IsValid() && !a.Addr().IsUnspecified() && a.Port() != 0
}

// locate notes the addresses of a member, and returns the one to use. The caller holds changing.
func (g *Gossip) locate(id mesh.NodeID, listed, announced netip.AddrPort) netip.AddrPort {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.locations[id]
	m, known := g.members[id]
	if !known || l.listed != listed || m.MeshAddr == announced {
		g.locations[id] = location{listed: listed, announced: announced}
		return announced
	}
	l.announced = announced
	g.locations[id] = l
	wait.Wake(g.moves)
	return m.MeshAddr
}

// forwarding returns the present address of a member that has moved, if addr is its listed one.
func (g *Gossip) forwarding(id mesh.NodeID, addr netip.AddrPort) (netip.AddrPort, bool) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	m, known := g.members[id]
	return m.MeshAddr, known && g.locations[id].listed == addr && m.MeshAddr != addr
}

// hasMoved reports whether a member is reached at another address than its listed one. memberlist must not probe it by a stream, which names no address.
func (g *Gossip) hasMoved(name string) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	m, known := g.members[mesh.NodeID(name)]
	return known && m.MeshAddr != g.locations[m.ID].listed
}

// follow tries the new addresses that members announce, until ctx ends.
func (g *Gossip) follow(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.moves:
		}
		due, pending := g.dueMoves(time.Now())
		var wg sync.WaitGroup
		for _, c := range due {
			wg.Go(func() { g.tryMove(ctx, c) })
		}
		wg.Wait()
		if pending && wait.For(ctx, updateEvery/2) {
			wait.Wake(g.moves)
		}
	}
}

// dueMoves returns the announced addresses to try now, and whether any is not in use yet.
func (g *Gossip) dueMoves(now time.Time) (due []caller, pending bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, l := range g.locations {
		if m, known := g.members[id]; !known || m.MeshAddr == l.announced {
			continue
		}
		if pending = true; now.Before(l.next) || len(due) == followsAtOnce {
			continue
		}
		l.pause = min(max(2*l.pause, time.Second), maxFollowPause)
		l.next = now.Add(l.pause)
		g.locations[id], due = l, append(due, caller{id, l.announced})
	}
	return due, pending
}

// tryMove uses a member's announced address if the member answers there.
func (g *Gossip) tryMove(ctx context.Context, c caller) {
	short, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	if _, err := g.transport.connect(short, c.id, c.addr); err != nil {
		if ctx.Err() == nil && g.claims.logged.IsNew("move", string(c.id), c.addr.String()) {
			g.log.Warn("a member does not answer at the new address that it announces, so the former is kept", "node", c.id, "addr", c.addr, "err", err)
		}
		return
	}
	g.changing.Lock()
	defer g.changing.Unlock()
	g.mu.Lock()
	m, known := g.members[c.id]
	l := g.locations[c.id]
	if known = known && l.announced == c.addr; known {
		g.locations[c.id] = location{listed: l.listed, announced: l.announced}
	}
	g.mu.Unlock()
	if known {
		g.log.Info("mesh member moved", "node", c.id, "addr", c.addr, "former", m.MeshAddr)
		m.MeshAddr = c.addr
		g.admit(m, Updated)
	}
}

// appendForwarded appends the header of a packet for the process that is listed at an address.
func appendForwarded(b []byte, listed netip.AddrPort) []byte {
	ip := listed.Addr().As16()
	return append(append(append(b, forwardedType), ip[:]...), byte(listed.Port()>>8), byte(listed.Port()))
}

// unwrapForwarded returns memberlist's packet in a datagram, or nothing if that is for another process.
func unwrapForwarded(b []byte, listed netip.AddrPort) []byte {
	if len(b) == 0 || b[0] != forwardedType {
		return b
	}
	if packet, ours := bytes.CutPrefix(b, appendForwarded(make([]byte, 0, forwardedBytes), listed)); ours {
		return packet
	}
	return nil
}
