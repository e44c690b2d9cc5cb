package setup

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nameserver"
)

const lookupTimeout = 10 * time.Second

func (m *machine) records() string {
	kind, address := "A", "<this machine's public address>"
	if m.Address.IsValid() {
		address = m.Address.String()
	}
	if m.Address.Is6() {
		kind = "AAAA"
	}
	return fmt.Sprintf("The mesh needs these DNS records:\n  %-*s  %-4s  %s\n  %s.  NS    %s.\n", len(m.Zone())+1, m.Domain+".", kind, address, m.Zone(), m.Domain)
}

// resolve returns the addresses of the domain, IPv4 first. A loopback address comes from /etc/hosts, on a machine that has this name.
func (m *machine) resolve(ctx context.Context) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_ = run(ctx, "resolvectl", "flush-caches") // systemd-resolved, if it runs, has the answer from before a correction.
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", m.Domain+".")
	if err != nil {
		return nil, cli.UsageError("%s does not resolve (%w): create the records, and run this again when they have spread", m.Domain, err)
	}
	for i := range all {
		all[i] = all[i].Unmap()
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.DeleteFunc(all, netip.Addr.IsLoopback), nil
}

// findAddress takes the public address from the domain, unless it was given.
func (m *machine) findAddress(ctx context.Context) error {
	if m.Address.IsValid() && m.skipChecks {
		return nil
	}
	switch all, err := m.resolve(ctx); {
	case err != nil:
		return err
	case m.Address.IsValid() && len(all) > 0 && !slices.Contains(all, m.Address):
		return cli.UsageError("%s resolves to %s, not to %s: correct the record, or --address", m.Domain, all[0], m.Address)
	case m.Address.IsValid():
		return nil
	case len(all) == 0:
		return cli.UsageError("%s resolves only to a loopback address here, as by /etc/hosts: give this machine's public address with --address", m.Domain)
	case len(all) > 1 && all[0].Is4() == all[1].Is4():
		return cli.UsageError("%s resolves to %v: keep only this machine's record until the others have joined, and put no proxy in front", m.Domain, all)
	default:
		m.Address = all[0]
		return nil
	}
}

// checkDelegation serves the zone for a moment, and looks up a random name in it. That tests both records and the firewall from outside.
func (m *machine) checkDelegation(ctx context.Context) error {
	cfg, nonce := nameserver.DefaultConfig(), strings.ToLower(rand.Text())
	cfg.Listen, cfg.Zone = m.DNSListen(), m.Zone()
	server, err := nameserver.New(cfg, nameserver.Deps{
		Edges: func() []geo.Edge { return nil },
		Place: func(netip.Addr) (geo.Place, bool) { return geo.Place{}, false },
		TXT:   func(string) []string { return []string{nonce} },
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		return cli.UsageError("%w\nthe node needs port 53: stop the program that has it, and run this as root", err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { _ = server.Run(ctx) })
	arrives := func(r *net.Resolver) bool {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		texts, _ := r.LookupTXT(ctx, "_acme-challenge."+nonce+"."+m.Zone()+".")
		return slices.Contains(texts, nonce)
	}
	direct := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, netip.AddrPortFrom(m.Address, 53).String())
	}}
	switch {
	case m.address == "" && !arrives(direct):
		return cli.UsageError("%s resolves to %s, which does not lead to this machine (%s): correct the A record, or open UDP port 53\n"+
			"if that is a NAT without hairpinning, confirm it with --address %[2]s", m.Domain, m.Address, m.Local)
	case !arrives(net.DefaultResolver):
		return cli.UsageError("DNS queries for %s do not reach this machine: check the NS record, and that UDP port 53 is open\n"+
			"if only this machine's resolver is out of date, use --skip-checks", m.Zone())
	}
	return nil
}
