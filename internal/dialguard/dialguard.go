// Package dialguard keeps a connection to a URL that a request has named out of the node's own network. It checks the address that is
// dialed, after the look-up, so a redirect or a name that changes its address gains nothing. [Policy] is the rule.
//
// # Goroutines
//
// None.
package dialguard

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"
)

// ErrPrivate is the refusal of a guard made by Only.
var ErrPrivate = errors.New("it leads to an address that is not public")

// Guard says where connections may go. The zero value allows all.
type Guard struct {
	Check    func(netip.AddrPort) error // returns why an address may not be dialed
	Resolver *net.Resolver              // nil: the system's
	Emulated DialFunc                   // takes the place of the system's network in Dial and Transport; for tests
}

// DialFunc is net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Only returns a guard that refuses what mayReach does not allow. With nil it refuses nothing.
func Only(mayReach func(netip.Addr) bool) Guard {
	if mayReach == nil {
		return Guard{}
	}
	return Guard{Check: func(to netip.AddrPort) error {
		if !mayReach(to.Addr()) {
			return ErrPrivate
		}
		return nil
	}}
}

// Dialer returns a dialer that checks each address before it sends anything there.
func (g Guard) Dialer(timeout time.Duration) *net.Dialer {
	d := &net.Dialer{Timeout: timeout, Resolver: g.Resolver}
	if g.Check != nil {
		d.Control = func(_, address string, _ syscall.RawConn) error {
			to, err := netip.ParseAddrPort(address)
			if err != nil {
				return ErrPrivate
			}
			return g.Check(to)
		}
	}
	return d
}

// Dial returns the function of that dialer.
func (g Guard) Dial(timeout time.Duration) DialFunc {
	d := g.Dialer(timeout)
	if g.Emulated == nil {
		return d.DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if d.Control != nil {
			if err := d.Control(network, address, nil); err != nil {
				return nil, err
			}
		}
		return g.Emulated(ctx, network, address)
	}
}

// Transport returns an HTTP transport with that dialer. It uses no proxy, which would connect for it.
func (g Guard) Transport(timeout time.Duration) *http.Transport {
	return &http.Transport{DialContext: g.Dial(timeout), TLSHandshakeTimeout: timeout}
}
