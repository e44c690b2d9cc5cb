package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// Config configures the ports for media, and the addresses at which clients are told to find them.
type Config struct {
	// UDPPort is the one port all clients' UDP media uses. 0 picks a free one. Default 0.
	UDPPort int
	// TCPPort is the port for ICE over TCP (RFC 6544, passive). 0 picks a free one, −1 switches it off. Default 0.
	TCPPort int
	// Listen holds the local addresses to bind. Empty binds all current and future addresses of the machine. Default empty.
	Listen []netip.Addr
	// Advertised holds the addresses that clients are told instead of the machine's own, for example those of a NAT.
	// Default empty: the addresses that Offer finds.
	Advertised []netip.Addr
	// Public returns the public addresses that the node has found, which may change. They are offered first. It must not block. Default nil.
	Public func() []netip.Addr
	// HideOwn offers those like Advertised: instead of the machine's own. Default false.
	HideOwn bool
	// Exclude names interfaces (docker0, wg*) and networks (10.8.0.0/16) whose addresses Offer leaves out. Default empty.
	Exclude []string
	// IncludeLoopback offers loopback addresses too: for development on one machine. Default false.
	IncludeLoopback bool
	// Awaits reports whether to answer a STUN binding request that belongs to no client, by its transaction ID. It
	// serves reachability checks of the media port. The goroutines that read the sockets call it. Nil answers none.
	Awaits func(transaction [12]byte) bool
	// UDPConn and TCPListener take the place of the system's sockets, for an emulated network. Listen must hold their
	// address. They are closed like the sockets. Default nil.
	UDPConn     net.PacketConn
	TCPListener net.Listener
}

// Validate returns every problem of the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	bad := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("transport: "+format, args...))
		}
	}
	bad(c.UDPPort >= 0 && c.UDPPort <= 65535, "UDPPort %d is not a port", c.UDPPort)
	bad(c.TCPPort >= -1 && c.TCPPort <= 65535, "TCPPort %d is not a port", c.TCPPort)
	for _, a := range c.Advertised {
		bad(a.IsValid() && !a.IsUnspecified() && !a.IsMulticast(), "Advertised address %s cannot be reached", a)
	}
	for _, x := range c.Exclude {
		if err := CheckExclude(x); err != nil {
			errs = append(errs, fmt.Errorf("transport: Exclude: %w", err))
		}
	}
	for _, a := range c.Listen {
		bad(a.IsValid() && !a.IsUnspecified(), "Listen address %q is not one address", a)
	}
	return errors.Join(errs...)
}
