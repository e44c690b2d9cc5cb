package node

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"github.com/meridian-sfu/meridian/sfu"
)

// MediaOffer returns the addresses of this machine that are currently offered to clients for media, and the reasons for omitting the others. If
// there are none, it fails, as New would; the error names media.addresses.
func (c *Config) MediaOffer() (sfu.Offer, error) {
	o, err := c.sfu().Offer()
	if err != nil {
		return o, fmt.Errorf("media.addresses: %w", err)
	}
	return o, nil
}

// sfu returns the configuration of package sfu.
func (c *Config) sfu() sfu.Config {
	sc := sfu.DefaultConfig()
	sc.UDPPort, sc.TCPPort = c.Media.UDPPort, c.Media.TCPPort
	sc.Advertised, sc.Exclude, sc.IncludeLoopback = c.Media.Addresses, c.Media.Exclude, c.Media.IncludeLoopback
	sc.Codecs, sc.MaxEndpoints = c.Media.Codecs, cmp.Or(c.Media.MaxClients, sc.MaxEndpoints)
	if c.Media.TCPPort == 0 {
		sc.TCPPort = -1 // 0 would select a random port, which firewalls block
	}
	if addr := c.HTTP.Listen.Addr(); c.Media.IncludeLoopback && addr.IsLoopback() {
		sc.Listen = []netip.Addr{addr} // for development: media stays on this machine too
	}
	return sc
}

func (c *MediaConfig) validate() error {
	var errs []error
	for _, p := range []struct {
		key  string
		port int
	}{{"media.udp_port", c.UDPPort}, {"media.tcp_port", c.TCPPort}} {
		if p.port < 0 || p.port > 65535 {
			errs = append(errs, fmt.Errorf("%s: %d is no port", p.key, p.port))
		}
	}
	for _, a := range c.Addresses {
		if a.Is6() && a.IsLinkLocalUnicast() {
			errs = append(errs, fmt.Errorf("media.addresses: %s is valid on one link only, and browsers ignore it: name another address", a))
			continue
		}
		if !a.IsValid() || a.IsUnspecified() || a.IsMulticast() {
			errs = append(errs, fmt.Errorf("media.addresses: clients cannot reach %s: name the addresses that they can reach, or none to offer all addresses of this machine", a))
		}
	}
	for _, x := range c.Exclude {
		if err := sfu.CheckExclude(x); err != nil {
			errs = append(errs, fmt.Errorf("media.exclude: %w", err))
		}
	}
	if len(c.Exclude) > 0 && len(c.Addresses) > 0 {
		errs = append(errs, errors.New("media.exclude: media.addresses already sets the addresses offered to clients: give one of the two"))
	}
	return errors.Join(errs...)
}
