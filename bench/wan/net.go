package wan

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Net is a running network. All methods may be called concurrently.
type Net struct {
	hosts  []*Host
	index  map[string]int
	router *router
	once   sync.Once
	closed error // result of Close
}

// Up creates the network of t and starts its router. It first removes what crashed runs left. The error says what is wrong with t
// (Validate), what this machine lacks (Available), or which command failed; then nothing is left behind.
func Up(t Topology) (*Net, error) {
	if err := t.Validate(); err != nil {
		return nil, err
	}
	if err := Available(); err != nil {
		return nil, err
	}
	if err := netns.Sweep(); err != nil {
		return nil, err
	}
	if t.MTU == 0 {
		t.MTU = 1500
	}
	if t.Tick == 0 {
		t.Tick = DefaultTick
	}
	n := &Net{index: make(map[string]int)}
	var devices []int
	at := make(map[[4]byte]int, len(t.Hosts))
	for i, name := range t.Hosts {
		addr, ok := t.Addresses[name]
		if !ok {
			addr = netip.AddrFrom4(defaultAddr(i))
		}
		at[addr.As4()] = i
		space, err := netns.New(name)
		fd := -1
		if err == nil {
			h := &Host{name: name, space: space}
			h.addr.Store(&addr)
			n.hosts = append(n.hosts, h)
			n.index[name] = i
			fd, err = h.attach(t.MTU)
		}
		if fd >= 0 {
			devices = append(devices, fd)
		}
		if err != nil {
			for _, fd := range devices {
				_ = closeDevice(fd)
			}
			return nil, errors.Join(err, n.remove())
		}
	}
	r, err := newRouter(devices, at, t.Tick, func(from, to int) *testnet.Shaper {
		return testnet.NewShaper(t.Default, t.Seed, uint64(from)<<32|uint64(to)) // #nosec G115 -- small and positive
	})
	if err != nil {
		return nil, errors.Join(err, n.remove())
	}
	n.router = r
	for _, p := range t.Links {
		_ = n.Set(p.A, p.B, p.There) // both were validated
		_ = n.Set(p.B, p.A, p.Back)
	}
	return n, nil
}

// Host returns the host with this name, or nil.
func (n *Net) Host(name string) *Host {
	if i, ok := n.index[name]; ok {
		return n.hosts[i]
	}
	return nil
}

// Hosts returns all hosts in the order of the Topology.
func (n *Net) Hosts() []*Host { return slices.Clone(n.hosts) }

// Set changes the link from one host to another, in this direction only. Packets in flight keep their delivery times. If l is
// invalid or a host unknown, Set returns an error and changes nothing.
func (n *Net) Set(from, to string, l testnet.Link) error {
	if err := l.Validate(); err != nil {
		return err
	}
	return n.with(from, to, func(p *path) { p.shaper.Set(l) })
}

// SetPair calls Set for both directions.
func (n *Net) SetPair(a, b string, l testnet.Link) error {
	return errors.Join(n.Set(a, b, l), n.Set(b, a, l))
}

// Block drops all packets from one host to another, in this direction only, also those in flight.
func (n *Net) Block(from, to string) error {
	return n.with(from, to, func(p *path) { p.blocked = true })
}

// Unblock ends Block.
func (n *Net) Unblock(from, to string) error {
	return n.with(from, to, func(p *path) { p.blocked = false })
}

// Partition splits the network: packets, also those in flight, pass only between hosts of the same group. Hosts without a group
// form one more. Partition replaces an earlier one.
func (n *Net) Partition(groups ...[]string) error {
	side := make([]int, len(n.hosts))
	for g, names := range groups {
		for _, name := range names {
			i, ok := n.index[name]
			if !ok {
				return fmt.Errorf("wan: no host %q", name)
			}
			side[i] = g + 1
		}
	}
	n.router.each(func(from, to int, p *path) { p.cut = side[from] != side[to] })
	return nil
}

// Heal ends every Partition and Block.
func (n *Net) Heal() {
	n.router.each(func(_, _ int, p *path) { p.cut, p.blocked = false, false })
}

// Readdress gives a host another address, as when a phone changes its network. Packets to the former one are dropped without an answer.
// It must not be called concurrently for one host.
func (n *Net) Readdress(host string, addr netip.Addr) error {
	i, ok := n.index[host]
	if !ok || !addr.Is4() {
		return fmt.Errorf("wan: no host %q, or no IPv4 address: %v", host, addr)
	}
	h := n.hosts[i]
	former := h.Addr()
	n.router.mu.Lock()
	_, taken := n.router.hosts[addr.As4()]
	if !taken {
		delete(n.router.hosts, former.As4())
		n.router.hosts[addr.As4()] = i
	}
	n.router.mu.Unlock()
	if taken {
		return fmt.Errorf("wan: a host has the address %v already", addr)
	}
	h.addr.Store(&addr)
	return h.space.IP(fmt.Sprintf(`addr add %[2]s/32 dev %[1]s
route replace default dev %[1]s src %[2]s
addr del %[3]s/32 dev %[1]s`, Device, addr, former))
}

// Stats counts packets sent so far from one host to another, in this direction only.
func (n *Net) Stats(from, to string) (s testnet.Stats) {
	_ = n.with(from, to, func(p *path) { s = p.stats })
	return s
}

// Bytes counts the bytes of IP packets sent so far from one host to another, in this direction only, lost ones included.
func (n *Net) Bytes(from, to string) (sum int64) {
	_ = n.with(from, to, func(p *path) { sum = p.bytes })
	return sum
}

// Tap passes each IP packet that is sent from now on to see, lost ones included. see must be quick, and must neither keep the packet nor call n.
// It is not called again once Tap(nil) has returned.
func (n *Net) Tap(see func(from, to *Host, ip []byte)) {
	n.router.mu.Lock()
	defer n.router.mu.Unlock()
	if n.router.tap = nil; see != nil {
		n.router.tap = func(from, to int, ip []byte) { see(n.hosts[from], n.hosts[to], ip) }
	}
}

// Queued returns how long it takes until the packets that wait between two hosts have left.
func (n *Net) Queued(from, to string) (wait time.Duration) {
	_ = n.with(from, to, func(p *path) { wait = p.shaper.Wait(time.Now()) })
	return wait
}

// Unrouted counts packets without a host as destination, IPv6 and multicast.
func (n *Net) Unrouted() uint64 { return n.router.unrouted.Load() }

// CPU returns the processor time of the router's thread. It includes the kernel's work for its reads and writes, and so the
// receiving host's protocol stack up to the socket.
func (n *Net) CPU() time.Duration { return time.Duration(n.router.cpu.Load()) }

// Close kills the processes in the hosts, stops the router and removes the hosts. It is idempotent.
func (n *Net) Close() error {
	n.once.Do(func() {
		for _, h := range n.hosts {
			h.space.Kill()
		}
		n.router.close()
		n.closed = n.remove()
	})
	return n.closed
}

// remove deletes the namespaces of all hosts created so far.
func (n *Net) remove() error {
	var errs []error
	for _, h := range n.hosts {
		errs = append(errs, h.space.Close())
	}
	return errors.Join(errs...)
}

func (n *Net) with(from, to string, f func(*path)) error {
	i, ok := n.index[from]
	if !ok {
		return fmt.Errorf("wan: no host %q", from)
	}
	j, ok := n.index[to]
	if !ok {
		return fmt.Errorf("wan: no host %q", to)
	}
	n.router.mu.Lock()
	defer n.router.mu.Unlock()
	f(n.router.path(i, j))
	return nil
}
