package testnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"
)

// ErrAddrInUse is wrapped by the error of Listen if the address is in use.
var ErrAddrInUse = errors.New("address in use")

// Switch is a network in memory. Every IP address is a host with any number of ports. Links apply between hosts, separately for
// each direction. It is safe for concurrent use.
type Switch struct {
	seed  uint64
	sched *scheduler

	mu        sync.Mutex
	endpoints map[netip.AddrPort]*Endpoint // guarded by mu
	listeners map[netip.AddrPort]*listener // guarded by mu
	fallback  Link                         // guarded by mu
	links     map[direction]Link           // guarded by mu; overrides fallback
	paths     map[direction]*path          // guarded by mu
	blocked   map[direction]struct{}       // guarded by mu
	side      map[netip.Addr]int           // guarded by mu; nil without a partition
	nats      map[netip.Addr]NAT           // guarded by mu; by the host behind it
	behind    map[netip.Addr]netip.Addr    // guarded by mu; that host by the public address
	nextPort  uint16                       // guarded by mu
	closed    bool                         // guarded by mu
}

type direction struct{ from, to netip.Addr }

// NewSwitch creates a network without delay or loss. Callers must call Close.
func NewSwitch(seed uint64) *Switch {
	s := &Switch{
		seed:      seed,
		endpoints: make(map[netip.AddrPort]*Endpoint),
		listeners: make(map[netip.AddrPort]*listener),
		links:     make(map[direction]Link),
		paths:     make(map[direction]*path),
		blocked:   make(map[direction]struct{}),
		nats:      make(map[netip.Addr]NAT),
		behind:    make(map[netip.Addr]netip.Addr),
		nextPort:  49152,
	}
	s.sched = newScheduler(s.arrive)
	return s
}

// Listen adds an endpoint at addr. Port 0 selects a free port. The error wraps ErrAddrInUse, or is net.ErrClosed.
func (s *Switch) Listen(addr netip.AddrPort) (*Endpoint, error) { return s.listen(addr, nil) }

// listen is Listen for an endpoint that belongs to a life, which is set before Close can find the endpoint.
func (s *Switch) listen(addr netip.AddrPort, l *life) (*Endpoint, error) {
	addr = canonical(addr)
	if !addr.Addr().IsValid() || addr.Addr().IsUnspecified() {
		return nil, fmt.Errorf("testnet: listen %s: a host of a Switch needs a specific address", addr)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, net.ErrClosed
	}
	if addr.Port() == 0 {
		for range 16384 {
			try := netip.AddrPortFrom(addr.Addr(), s.nextPortLocked())
			if _, taken := s.endpoints[try]; !taken {
				addr = try
				break
			}
		}
	}
	if _, taken := s.endpoints[addr]; taken || addr.Port() == 0 {
		return nil, fmt.Errorf("testnet: listen %s: %w", addr, ErrAddrInUse)
	}
	e := newEndpoint(s, addr)
	e.life = l
	s.endpoints[addr] = e
	return e, nil
}

// SetDefault sets the link between all hosts without a link of their own.
func (s *Switch) SetDefault(l Link) error {
	if err := l.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fallback = l
	for d, p := range s.paths {
		if _, own := s.links[d]; !own {
			p.shaper.Set(l)
		}
	}
	return nil
}

// Set sets the link from one host to another, in this direction only. Packets in flight keep their arrival times.
func (s *Switch) Set(from, to netip.Addr, l Link) error {
	if err := l.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := direction{from.Unmap(), to.Unmap()}
	s.links[d] = l
	if p, ok := s.paths[d]; ok {
		p.shaper.Set(l)
	}
	return nil
}

// SetPair is Set in both directions.
func (s *Switch) SetPair(a, b netip.Addr, l Link) error {
	if err := s.Set(a, b, l); err != nil {
		return err
	}
	return s.Set(b, a, l)
}

// Block drops all packets from one host to another, in this direction only, including those in flight.
func (s *Switch) Block(from, to netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked[direction{from.Unmap(), to.Unmap()}] = struct{}{}
}

// Unblock ends Block.
func (s *Switch) Unblock(from, to netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.blocked, direction{from.Unmap(), to.Unmap()})
}

// Partition splits the network: packets, including those in flight, pass only between hosts of the same group. Hosts that are not
// listed form another group. It replaces an earlier Partition.
func (s *Switch) Partition(groups ...[]netip.Addr) {
	side := make(map[netip.Addr]int)
	for i, g := range groups {
		for _, a := range g {
			side[a.Unmap()] = i + 1
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.side = side
}

// Heal ends every Partition and Block.
func (s *Switch) Heal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.side = nil
	clear(s.blocked)
}

// Stats returns the counters for the whole network.
func (s *Switch) Stats() (sum Stats) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.paths {
		sum = sum.Add(p.stats())
	}
	return sum
}

// LinkStats returns the counters for packets from one host to another, in this direction only.
func (s *Switch) LinkStats(from, to netip.Addr) Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, ok := s.paths[direction{from.Unmap(), to.Unmap()}]; ok {
		return p.stats()
	}
	return Stats{}
}

// LinkBytes returns the payload of all packets that one host has sent to another.
func (s *Switch) LinkBytes(from, to netip.Addr) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, ok := s.paths[direction{from.Unmap(), to.Unmap()}]; ok {
		return p.bytes
	}
	return 0
}

// Wait returns how long a packet sent now from one host to another would wait for Link.Rate.
func (s *Switch) Wait(from, to netip.Addr) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, ok := s.paths[direction{from.Unmap(), to.Unmap()}]; ok {
		return p.shaper.Wait(time.Now())
	}
	return 0
}

// Close closes all endpoints and drops packets in flight. It is idempotent.
func (s *Switch) Close() error {
	s.mu.Lock()
	s.closed = true
	all := make([]*Endpoint, 0, len(s.endpoints))
	for _, e := range s.endpoints {
		all = append(all, e)
	}
	s.mu.Unlock()
	for _, e := range all {
		_ = e.Close() // never fails
	}
	s.sched.close()
	return nil
}

// send is called by endpoints. It copies b.
func (s *Switch) send(from *Endpoint, to netip.AddrPort, b []byte) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	source, host, passes := s.translateLocked(from.addr.Addr(), to.Addr())
	d := direction{from.addr.Addr(), host}
	p := s.pathLocked(d)
	p.bytes += uint64(len(b))
	if !passes || s.cutLocked(d) {
		p.blocked.Add(1)
		return
	}
	due, v := p.shaper.Packet(now, len(b))
	if v != Pass {
		p.refuse(v)
		return
	}
	packet := newDatagram(p, b)
	packet.from, packet.to, packet.sender = from.addr, netip.AddrPortFrom(host, to.Port()), from.local
	if source != from.addr.Addr() {
		packet.sender = net.UDPAddrFromAddrPort(netip.AddrPortFrom(source, from.addr.Port()))
	}
	// Added under the lock, because concurrent packets in one direction must be queued in order of their due times.
	if !s.sched.add(due, packet) {
		p.overflow.Add(1)
	}
}

func (s *Switch) arrive(d *datagram) {
	s.mu.Lock()
	cut := s.cutLocked(direction{d.from.Addr(), d.to.Addr()})
	e := s.endpoints[d.to]
	s.mu.Unlock()
	p := d.path
	switch {
	case cut:
		p.blocked.Add(1)
	case e == nil:
		p.unreachable.Add(1)
	case !e.push(d):
		p.overflow.Add(1)
	default:
		p.passed.Add(1)
		return
	}
	d.release()
}

// nextPortLocked returns the dynamic ports (RFC 6335 §6) in turn.
func (s *Switch) nextPortLocked() uint16 {
	port := s.nextPort
	s.nextPort = max(port+1, 49152)
	return port
}

func (s *Switch) pathLocked(d direction) *path {
	p, ok := s.paths[d]
	if !ok {
		l, own := s.links[d]
		if !own {
			l = s.fallback
		}
		p = &path{shaper: NewShaper(l, s.seed, hashPair(d.from, d.to))}
		s.paths[d] = p
	}
	return p
}

func (s *Switch) cutLocked(d direction) bool {
	if _, ok := s.blocked[d]; ok {
		return true
	}
	return s.side != nil && s.side[d.from] != s.side[d.to]
}

func (s *Switch) leave(e *Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.endpoints[e.addr] == e {
		delete(s.endpoints, e.addr)
	}
}
