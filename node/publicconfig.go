package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
)

// This file has what the configuration says about the node's public address.

const (
	// publicHost stands for the public address in HTTPConfig.ClientURL.
	publicHost = "{public}"
	// maxSTUNServers bounds the requests that a node sends every few seconds.
	maxSTUNServers = 16
)

// findsAddress reports whether the node looks for its public address.
func (c *Config) findsAddress() bool { return c.Mesh.PublicPort != 0 || len(c.Media.STUNServers) > 0 }

// onlySTUN reports whether the node looks for its public address only because it has STUN servers. That address then takes the place of the
// machine's own, and the node does not start without it.
func (c *Config) onlySTUN() bool { return c.Mesh.PublicPort == 0 && len(c.Media.STUNServers) > 0 }

// offersFound reports whether clients get the addresses that the node finds.
func (c *Config) offersFound() bool {
	return len(c.Media.STUNServers) > 0 || c.Mesh.PublicPort != 0 && len(c.Media.Addresses) == 0
}

// finder returns the configuration of package publicaddr.
func (c *Config) finder() publicaddr.Config {
	fc := publicaddr.Config{Servers: c.Media.STUNServers, OnlySTUN: c.onlySTUN()}
	if c.Mesh.PublicPort != 0 {
		fc.File = filepath.Join(c.DataDir, "public-address")
	}
	return fc
}

// at returns the configuration of a node that has these public addresses for good.
func (c *Config) at(found []netip.Addr) Config {
	d := c.withURLs()
	if c.offersFound() {
		sc := d.sfu()
		sc.Public, sc.HideOwn = func() []netip.Addr { return found }, c.onlySTUN()
		offer, _ := sc.Offer() // The list is empty after an error, which New and MediaOffer then report.
		d.Media.Addresses, d.Media.Exclude = offer.Addresses, nil
	}
	if d.Mesh.PublicPort != 0 {
		d.Mesh.Advertise = netip.AddrPortFrom(found[0], d.Mesh.PublicPort)
	}
	d.HTTP.ClientURL, d.Mesh.PublicPort, d.Media.STUNServers = d.HTTP.clientURLAt(found[0]), 0, nil
	return d
}

// ExamineAddress finds the public address as far as that is possible beside the node: that of a running node in its data folder, otherwise from
// the STUN servers. It returns the configuration with that address in place of the keys that have it found, or else as it is. A finding with
// api.FindingProblem means that the node would not start.
func ExamineAddress(ctx context.Context, cfg Config, running bool) (Config, []api.Finding) {
	fc := cfg.finder()
	asks := len(fc.Servers) > 0 && (cfg.onlySTUN() || !running)
	if asks {
		fc.OnlySTUN, fc.File = true, "" // Nothing can be tested here, and nothing is stored.
	} else if !running {
		return cfg, nil // Examine asks the other nodes.
	}
	finder, err := publicaddr.New(fc, publicaddr.Deps{Dial: cfg.dialer()}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err == nil && asks {
		err = finder.First(ctx)
	}
	o := examination{}
	switch {
	case err != nil && cfg.onlySTUN():
		o.add("addresses", api.FindingProblem, "%v", err)
		return cfg, o.findings
	case err != nil:
		o.add("addresses", api.FindingWarning, "%v", err)
		return cfg, o.findings
	case len(finder.IPs()) == 0:
		return cfg, nil
	case !cfg.onlySTUN() && !mesh.IsPublic(finder.IPs()[0]):
		o.add("addresses", api.FindingWarning, "media.stun_servers report %s, which cannot be the public address: name servers outside your network", finder.IPs()[0])
		return cfg, o.findings
	case !running: // A running node describes its address itself.
		o.findings = addressFindings(finder.Addresses(), finder.Problem())
	}
	return cfg.at(finder.IPs()), o.findings
}

// validatePublicAddress checks a configuration that withURLs has completed.
func (c *Config) validatePublicAddress() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	for _, server := range c.Media.STUNServers {
		host, port, err := net.SplitHostPort(server)
		if number, notNumber := strconv.Atoi(port); err != nil || host == "" || port == "" || notNumber == nil && (number < 1 || number > 65535) {
			bad("media.stun_servers: %q is not a host and port: write it as stun.example.org:3478", server)
		}
	}
	if len(c.Media.STUNServers) > maxSTUNServers {
		bad("media.stun_servers: at most %d are possible, and two or three are enough", maxSTUNServers)
	}
	if c.onlySTUN() && len(c.Media.Exclude) > 0 {
		bad("media.exclude: media.stun_servers already sets the addresses offered to clients: give one of the two")
	}
	if c.Mesh.PublicPort != 0 && c.Mesh.Listen.Addr().IsLoopback() {
		bad("mesh.advertise: no public address leads to %s: set mesh.listen to 0.0.0.0:%d", c.Mesh.Listen, c.Mesh.Listen.Port())
	}
	before, after, public := strings.Cut(c.HTTP.ClientURL, publicHost)
	switch {
	case !public:
	case !strings.HasSuffix(before, "://") || after != "" && after[0] != ':' && after[0] != '/':
		bad("http.url: %s must be the whole host: write it as ws://%s:7880", publicHost, publicHost)
	case !c.findsAddress():
		bad("http.url: the node does not look for the address of %s: set mesh.advertise: public, or media.stun_servers", publicHost)
	case c.HTTP.TLS.On():
		bad("http.url: no certificate fits an address that changes: set dns.zone and leave http.url out, which gives the node a name that follows its address")
	}
	return errors.Join(errs...)
}

// ownAddress returns the address of this machine that stands in for the public one while that is not known.
func (c *Config) ownAddress() netip.Addr {
	if listen := c.Mesh.Listen.Addr().Unmap(); !listen.IsUnspecified() {
		return listen
	}
	if c.Host != nil {
		return c.Host.Addr()
	}
	sc := c.sfu()
	sc.Advertised, sc.Listen, sc.IncludeLoopback = nil, nil, false
	offer, _ := sc.Offer() // A machine without a network has only loopback.
	if len(offer.Addresses) == 0 {
		return anyLoopbackPort.Addr()
	}
	return offer.Addresses[max(0, slices.IndexFunc(offer.Addresses, netip.Addr.Is4))]
}
