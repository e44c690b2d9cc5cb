package node

import (
	"errors"
	"fmt"
	"net/netip"
)

// listenPort is a port that the node listens on, according to its configuration.
type listenPort struct {
	key      string
	protocol string
	addr     netip.Addr // unspecified: all addresses
	port     uint16
	media    bool
}

// listenPorts returns all ports the node will bind.
func (c *Config) listenPorts() []listenPort {
	all := netip.IPv6Unspecified()
	media := all // package sfu binds each interface separately
	if c.Media.IncludeLoopback && c.HTTP.Listen.Addr().IsLoopback() {
		media = c.HTTP.Listen.Addr()
	}
	list := []listenPort{
		{"mesh.listen", "UDP", c.Mesh.Listen.Addr(), c.Mesh.Listen.Port(), false},
		{"http.listen", "TCP", c.HTTP.Listen.Addr(), c.HTTP.Listen.Port(), false},
		{"media.udp_port", "UDP", media, uint16(c.Media.UDPPort), true},
		{"media.tcp_port", "TCP", media, uint16(c.Media.TCPPort), true},
	}
	if a := c.HTTP.TLS.Redirect; a.IsValid() {
		list = append(list, listenPort{"http.tls.redirect", "TCP", a.Addr(), a.Port(), false})
	}
	if a := c.DNS.Listen; a.IsValid() {
		list = append(list, listenPort{"dns.listen", "UDP", a.Addr(), a.Port(), false}, listenPort{"dns.listen", "TCP", a.Addr(), a.Port(), false})
	}
	if c.TURN.UDPPort != 0 && c.relays() {
		list = append(list, listenPort{"turn.udp_port", "UDP", c.HTTP.Listen.Addr(), uint16(c.TURN.UDPPort), false})
	}
	for _, p := range []struct {
		key, protocol string
		at            netip.AddrPort
	}{{"ingress.rtmp", "TCP", c.Ingress.RTMP}, {"ingress.rtmps", "TCP", c.Ingress.RTMPS}, {"ingress.srt", "UDP", c.Ingress.SRT}} {
		if p.at.IsValid() {
			list = append(list, listenPort{p.key, p.protocol, p.at.Addr(), p.at.Port(), false})
		}
	}
	return list
}

// portConflicts returns an error for each pair of keys with the same port. Port 0 never conflicts.
func (c *Config) portConflicts() error {
	var errs []error
	ports := c.listenPorts()
	for i, a := range ports {
		for _, b := range ports[:i] {
			overlap := a.addr == b.addr || a.addr.IsUnspecified() || b.addr.IsUnspecified()
			if a.protocol == b.protocol && a.port == b.port && a.port != 0 && overlap {
				errs = append(errs, fmt.Errorf("%s and %s: both ask for %s port %d: change one", b.key, a.key, a.protocol, a.port))
			}
		}
	}
	return errors.Join(errs...)
}
