package transport

import (
	"net/netip"
	"slices"
	"sync"
)

// iceSessions has the ICE sessions of all clients, by the node's user name fragment.
//
// An offered address need not be a local one: behind a NAT it belongs to the NAT. Each muxConn of a session stands for
// one offered address. It receives the packets that arrive at a local address, which is learned from the first of them.
type iceSessions struct {
	newPath func(offered netip.Addr, client netip.AddrPort) (Path, error) // returns the path to a client that has not sent anything yet

	mu     sync.RWMutex
	byName map[string]*iceSession // guarded by mu
}

type iceSession struct {
	conns     []*muxConn
	byAddress map[netip.Addr]*muxConn // by our addresses that the client was answered from
}

func newICESessions(reach func(offered netip.Addr, client netip.AddrPort) (Path, error)) *iceSessions {
	return &iceSessions{newPath: reach, byName: map[string]*iceSession{}}
}

func (x *iceSessions) newConn(name string, offered netip.Addr, port int, to *Conn) *muxConn {
	c := &muxConn{sessions: x, name: name, offered: offered, port: port, to: to, wake: make(chan struct{}, 1), done: make(chan struct{})}
	x.mu.Lock()
	defer x.mu.Unlock()
	s := x.byName[name]
	if s == nil {
		s = &iceSession{byAddress: map[netip.Addr]*muxConn{}}
		x.byName[name] = s
	}
	s.conns = append(s.conns, c)
	return c
}

// conn returns the connection of a session that receives packets at a local address, or nil.
func (x *iceSessions) conn(name string, at netip.Addr) *muxConn {
	x.mu.RLock()
	defer x.mu.RUnlock()
	s := x.byName[name]
	if s == nil {
		return nil
	}
	if c := s.byAddress[at]; c != nil {
		return c
	}
	var first, free *muxConn
	for _, c := range s.conns {
		switch {
		case c.offered == at:
			return c
		case c.offered.Is4() != at.Is4():
			continue
		case first == nil:
			first = c
		}
		if free == nil && !s.hasAddress(c) {
			free = c
		}
	}
	if free != nil {
		return free
	}
	return first
}

// hasAddress reports whether a connection has a local address.
func (s *iceSession) hasAddress(c *muxConn) bool {
	for _, other := range s.byAddress {
		if other == c {
			return true
		}
	}
	return false
}

// claim assigns the local address of a path to a connection, unless another one has it.
func (x *iceSessions) claim(c *muxConn, p Path) {
	if p.socket.relay != nil {
		return // relayed clients name the offered address itself
	}
	at := p.socket.local(p.local)
	x.mu.Lock()
	defer x.mu.Unlock()
	if s := x.byName[c.name]; s != nil && s.byAddress[at] == nil {
		s.byAddress[at] = c
	}
}

// path returns the current path between a client and an offered address.
func (x *iceSessions) path(name string, offered netip.Addr, client netip.AddrPort) (p Path, ok bool) {
	x.mu.RLock()
	var c *muxConn
	if s := x.byName[name]; s != nil {
		if i := slices.IndexFunc(s.conns, func(c *muxConn) bool { return c.offered == offered }); i >= 0 {
			c = s.conns[i]
		}
	}
	x.mu.RUnlock()
	if c == nil {
		return Path{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.currentPath(client)
}

// removeConn removes a connection that closes.
func (x *iceSessions) removeConn(c *muxConn) {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := x.byName[c.name]
	if s == nil {
		return
	}
	s.conns = slices.DeleteFunc(s.conns, func(other *muxConn) bool { return other == c })
	for at, other := range s.byAddress {
		if other == c {
			delete(s.byAddress, at)
		}
	}
	if len(s.conns) == 0 {
		delete(x.byName, c.name)
	}
}

// remove ends a session. It accepts no new addresses of the client.
func (x *iceSessions) remove(name string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.byName, name)
}
