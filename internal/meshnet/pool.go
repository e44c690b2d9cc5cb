package meshnet

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// pool holds the control connections by peer. A connection serves both sides, whichever opened it, so a peer is dialled only if
// there is none. The newest connection is preferred, because older ones may be left over from before a restart of the peer.
type pool struct {
	n *Network

	mu    sync.Mutex
	conns map[mesh.NodeID][]*Conn  // guarded by mu; oldest first, limited by Surplus
	dials map[mesh.NodeID]*dialing // guarded by mu
}

// dialing is a dial that any number of callers wait for.
type dialing struct {
	began time.Time     // of the latest attempt; guarded by pool.mu
	done  chan struct{} // closed after conn or err is set
	conn  *Conn
	err   error
}

func newPool(n *Network) *pool {
	return &pool{n: n, conns: make(map[mesh.NodeID][]*Conn), dials: make(map[mesh.NodeID]*dialing)}
}

// get returns a live control connection with peer, and dials if there is none. ctx limits the wait of this caller only.
func (p *pool) get(ctx context.Context, peer mesh.NodeID) (*Conn, error) {
	at, _ := p.n.resolve(peer)
	p.mu.Lock()
	if c := p.liveLocked(peer, at); c != nil {
		p.mu.Unlock()
		return c, nil
	}
	d, ok := p.dials[peer]
	if !ok {
		d = &dialing{began: time.Now(), done: make(chan struct{})}
		if !p.n.spawn(func() { p.dial(peer, d) }) {
			p.mu.Unlock()
			return nil, ErrClosed
		}
		p.dials[peer] = d
	}
	p.mu.Unlock()
	select {
	case <-d.done:
		return d.conn, d.err
	case <-ctx.Done():
		return nil, connError(ctx.Err())
	}
}

// liveLocked returns the newest live connection. A connection that this node dialled to a different address than the peer's current
// one belongs to an earlier process of the peer, even if QUIC has not noticed yet. A connection that the peer dialled may come
// through a NAT.
func (p *pool) liveLocked(peer mesh.NodeID, at netip.AddrPort) *Conn {
	for _, c := range slices.Backward(p.conns[peer]) {
		if c.alive() && c.trusted() && (c.Incoming() || !at.IsValid() || peer == p.n.id || c.RemoteAddr() == at) {
			return c
		}
	}
	return nil
}

// dial runs in its own goroutine. It ends within the handshake timeout, or with the network.
func (p *pool) dial(peer mesh.NodeID, d *dialing) {
	c, err := p.connect(peer)
	if err == nil {
		p.add(c)
		if !p.n.spawn(func() { p.n.serveControl(c) }) {
			_ = c.Close(CodeShutdown, "node stops")
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settleLocked(peer, d, c, err)
}

// settleLocked ends the wait for a dial, unless that has happened. A connection that the peer has dialled meanwhile ends it too.
func (p *pool) settleLocked(peer mesh.NodeID, d *dialing, c *Conn, err error) {
	if d != nil && p.dials[peer] == d {
		delete(p.dials, peer)
		d.conn, d.err = c, err
		close(d.done)
	}
}

func (p *pool) connect(peer mesh.NodeID) (*Conn, error) {
	addr := p.n.selfAddr()
	if peer != p.n.id {
		var ok bool
		if addr, ok = p.n.resolve(peer); !ok {
			return nil, ErrUnknownNode
		}
	}
	patience := p.n.cfg.HandshakeTimeout
	if p.doubts(peer) { // a new attempt is faster than waiting for retransmissions that back off
		patience = min(patience, doubtfulDial)
	}
	ctx, cancel := context.WithTimeout(p.n.ctx, patience)
	defer cancel()
	return p.n.Dial(ctx, addr, peer, ALPNControl)
}

// doubt excludes the current connections with a peer until a packet arrives on them. It asks for one, so that they are soon trusted or closed.
func (p *pool) doubt(peer mesh.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns[peer] {
		c.trustedFrom.Store(c.qc.ConnectionStats().PacketsReceived + 1)
		p.n.provoke(c)
	}
	if d := p.dials[peer]; d != nil && time.Since(d.began) >= redialAfter {
		d.began = time.Now()
		p.n.spawn(func() { p.dial(peer, d) })
	}
}

// doubts reports whether there are connections with a peer, but none that is trusted.
func (p *pool) doubts(peer mesh.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.conns[peer]
	return len(list) > 0 && !slices.ContainsFunc(list, (*Conn).trusted)
}

// add makes c available to OpenService. A surplus connection is closed, so that a peer cannot accumulate
// them. The older ones are tested, because the peer may have dialled after giving them up.
func (p *pool) add(c *Conn) {
	p.mu.Lock()
	for _, older := range p.conns[c.peer] {
		p.n.provoke(older)
	}
	p.settleLocked(c.peer, p.dials[c.peer], c, nil)
	p.conns[c.peer] = append(p.conns[c.peer], c)
	evicted := Surplus(p.conns[c.peer], func(c *Conn) bool { return c.services.Load() > 0 })
	p.conns[c.peer] = slices.DeleteFunc(p.conns[c.peer], func(o *Conn) bool { return o == evicted })
	p.mu.Unlock()
	if evicted != nil {
		_ = evicted.Close(CodeBusy, "too many control connections")
	}
}

func (p *pool) remove(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := slices.DeleteFunc(p.conns[c.peer], func(o *Conn) bool { return o == c })
	if len(list) == 0 {
		delete(p.conns, c.peer)
		return
	}
	p.conns[c.peer] = list
}
