package wan

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// MaxHosts is the largest number of hosts in a Topology.
const MaxHosts = 250

// Topology describes a network for Up.
type Topology struct {
	Hosts []string // names of 1 to 32 letters, digits and dashes, each unique
	Links []Pair   // between hosts, each pair once

	// Addresses are the hosts' IPv4 addresses. They may be public ones, since no packet leaves the network. Default: 10.77.0.1 and
	// so on.
	Addresses map[string]netip.Addr

	Default testnet.Link  // link in both directions between hosts without a Pair
	Tick    time.Duration // shortest time between two passes of the router, 100 µs to 100 ms; 0: DefaultTick
	MTU     int           // bytes of an IP packet, 576 to 2000; 0: 1500
	Seed    uint64        // seed of losses and jitter
}

// Pair is the path between two hosts: There from A to B, Back from B to A.
type Pair struct {
	A, B        string
	There, Back testnet.Link
}

// DefaultTick balances the router's cost under traffic, one wake-up per tick, against its error, up to two ticks per packet.
const DefaultTick = time.Millisecond

// Both returns a Pair with the same link in both directions.
func Both(a, b string, l testnet.Link) Pair { return Pair{A: a, B: b, There: l, Back: l} }

var hostName = regexp.MustCompile(`^[A-Za-z0-9-]{1,32}$`)

// Validate returns all problems of t, joined.
func (t Topology) Validate() error {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf("wan: "+format, args...)) }
	if len(t.Hosts) == 0 || len(t.Hosts) > MaxHosts {
		fail("%d hosts: want 1 to %d", len(t.Hosts), MaxHosts)
	}
	known := make(map[string]bool)
	for _, h := range t.Hosts {
		if !hostName.MatchString(h) {
			fail("host %q: a name is 1 to 32 letters, digits and dashes", h)
		}
		if known[h] {
			fail("host %q: named twice", h)
		}
		known[h] = true
	}
	owner := make(map[netip.Addr]string)
	for i, h := range t.Hosts {
		a, ok := t.Addresses[h]
		if !ok {
			a = netip.AddrFrom4(defaultAddr(i))
		}
		if !a.Is4() || !a.IsGlobalUnicast() {
			fail("host %q: %v is no IPv4 address of a host", h, a)
		}
		if o, taken := owner[a]; taken {
			fail("hosts %q and %q: both have %v", o, h, a)
		}
		owner[a] = h
	}
	for h := range t.Addresses {
		if !known[h] {
			fail("address of %q: no host of this topology", h)
		}
	}
	seen := make(map[[2]string]bool)
	for _, p := range t.Links {
		switch {
		case !known[p.A] || !known[p.B] || p.A == p.B:
			fail("link %q–%q: not two hosts of this topology", p.A, p.B)
		case seen[[2]string{p.A, p.B}]:
			fail("link %q–%q: named twice", p.A, p.B)
		}
		seen[[2]string{p.A, p.B}], seen[[2]string{p.B, p.A}] = true, true
		errs = append(errs, p.There.Validate(), p.Back.Validate())
	}
	errs = append(errs, t.Default.Validate())
	if t.Tick != 0 && (t.Tick < 100*time.Microsecond || t.Tick > 100*time.Millisecond) {
		fail("tick %v: want 100 µs to 100 ms", t.Tick)
	}
	if t.MTU != 0 && (t.MTU < 576 || t.MTU > maxPacket) {
		fail("MTU %d: want 576 to %d", t.MTU, maxPacket)
	}
	return errors.Join(errs...)
}
