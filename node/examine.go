package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/reachability"
)

const (
	visitTimeout      = 4 * time.Second // for all visits together
	maxVisits         = 6               // other nodes to visit
	clockProblemLimit = 2 * time.Minute // certificates are valid from five minutes before they are issued, so smaller differences are harmless
	clockWarningLimit = 5 * time.Second
	fullPacketBytes   = 1380 // UDP payload that fits every path over Ethernet
)

// examination collects findings about the connections between this node, the others and its clients.
type examination struct{ findings []api.Finding }

func (o *examination) add(check, state, format string, args ...any) {
	o.findings = append(o.findings, api.Finding{Check: check, State: state, Text: fmt.Sprintf(format, args...)})
}

// examine checks whether clients and other nodes can reach this running node.
func (rp *reachabilityProber) examine(ctx context.Context) []api.Finding {
	o := examination{addressFindings(rp.finder.Addresses(), rp.finder.Problem())}
	var seeds []string
	for _, id := range rp.members.witnesses() {
		if info, ok := rp.gossip.Lookup(id); ok {
			seeds = append(seeds, info.MeshAddr.String())
		}
	}
	var reachable []api.Finding
	var wg sync.WaitGroup
	wg.Go(func() { reachable = rp.examineReachability(ctx, rp.members.witnesses(), netip.AddrPort{}) })
	o.reportVisits(visitAll(ctx, rp.cfg.PKI(), seeds))
	wg.Wait()
	return append(o.findings, reachable...)
}

// Examine checks whether clients and other nodes can reach a node that is stopped. It opens the node's ports without joining the mesh, and asks
// the seeds to connect to them.
func Examine(ctx context.Context, cfg Config) []api.Finding {
	o := examination{}
	dir, err := os.MkdirTemp("", "meridian-examine-")
	if err != nil {
		dir, err = os.MkdirTemp(cfg.DataDir, ".meridian-examine-") // for containers without /tmp
	}
	if err != nil {
		o.add("nodes", api.FindingWarning, "no writable folder for temporary files: %v", err)
		return o.findings
	}
	defer func() { _ = os.RemoveAll(dir) }()
	identity := cfg.PKI()
	seeds := slices.DeleteFunc(slices.Clone(cfg.Mesh.Seeds), func(seed string) bool { return cfg.isSelf(ctx, seed) })
	members := visitAll(ctx, identity, seeds)
	o.reportVisits(members)
	found := map[mesh.NodeID]netip.AddrPort{}
	for _, v := range members {
		if v.err == nil {
			found[v.Node] = v.Addr
		}
	}
	switch err := identity.Usable(); {
	case len(found) == 0:
		if cfg.Mesh.PublicPort != 0 && len(cfg.Media.STUNServers) == 0 {
			o.add("addresses", api.FindingWarning, "nobody can tell this node its public address until another node meets it: name STUN servers in media.stun_servers")
		}
		return o.findings
	case err != nil:
		o.add(api.CheckReachability, api.FindingWarning, "not checked: other nodes answer only once this one has its certificate, which it gets at its first start. Run this again after that")
		return o.findings
	}

	listen := cfg.Mesh.Listen
	cfg = cfg.isolated(dir)
	cfg.Mesh.Listen = netip.AddrPortFrom(listen.Addr(), 0)
	a, err := assemble(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		o.add(api.CheckReachability, api.FindingProblem, "%v", err)
		return o.findings
	}
	a.mesh.net.SetResolver(func(id mesh.NodeID) (netip.AddrPort, bool) {
		addr, ok := found[id]
		return addr, ok
	})
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { _ = a.mesh.net.Run(running) })
	wg.Go(func() { _ = a.mesh.cluster.Run(running) })
	a.http.server.Handler = a.mesh.checker // answers reachability checks only, no clients
	wg.Go(func() { _ = a.http.run(running) })
	if pc, err := new(net.ListenConfig).ListenPacket(ctx, "udp", listen.String()); err == nil {
		context.AfterFunc(running, func() { _ = pc.Close() })
		wg.Go(func() { reachability.Answer(pc, a.mesh.checker.Awaits) })
	}
	if cfg.findsAddress() {
		_ = a.mesh.address.finder.First(ctx) // The findings have the problem.
		o.findings = append(o.findings,
			addressFindings(a.mesh.address.finder.Addresses(), a.mesh.address.finder.Problem())...)
	}
	o.findings = append(o.findings,
		a.media.prober.examineReachability(ctx, slices.Collect(maps.Keys(found)), a.names.advertiser.meshAddress())...)
	stop()
	wg.Wait()
	a.closers.close()
	return o.findings
}

// isSelf reports whether a seed is this node itself, because all nodes may have the same list of seeds.
func (c *Config) isSelf(ctx context.Context, seed string) bool {
	host, port, err := net.SplitHostPort(seed)
	if err != nil || port != strconv.Itoa(int(c.Mesh.advertise().Port())) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return err == nil && slices.ContainsFunc(addrs, func(a netip.Addr) bool { return a.Unmap() == c.Mesh.advertise().Addr().Unmap() })
}

// visitResult is the outcome of a visit to another node.
type visitResult struct {
	pki.Member
	seed string
	err  error
}

func visitAll(ctx context.Context, identity pki.Config, seeds []string) []visitResult {
	out := make([]visitResult, min(len(seeds), maxVisits))
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range out {
		wg.Go(func() {
			out[i].seed = seeds[i]
			out[i].Member, out[i].err = identity.Visit(ctx, seeds[i])
		})
	}
	wg.Wait()
	return out
}

// reportVisits turns the results of the visits into findings.
func (o *examination) reportVisits(all []visitResult) {
	there := slices.DeleteFunc(slices.Clone(all), func(v visitResult) bool { return v.err != nil })
	for _, v := range all {
		if v.err == nil {
			continue
		}
		state := api.FindingWarning
		if len(there) == 0 {
			state = api.FindingProblem
		}
		o.add("nodes", state, "%s: %v", v.seed, v.err)
	}
	if len(there) == 0 {
		if len(all) == 0 {
			o.add("nodes", api.FindingWarning, "there is no other node to check whether clients and nodes can reach this one")
		}
		return
	}
	var names []string
	for _, v := range there {
		names = append(names, string(v.Node))
	}
	slices.Sort(names)
	o.add("nodes", api.FindingOK, "reached %s", strings.Join(slices.Compact(names), ", "))

	slices.SortFunc(there, func(a, b visitResult) int { return cmp.Compare(a.ClockAhead, b.ClockAhead) })
	switch off := there[len(there)/2].ClockAhead; { // the median clock counts as correct
	case off.Abs() >= clockProblemLimit:
		o.add("clock", api.FindingProblem, "%s, so certificates and tokens fail: set it (timedatectl set-ntp true)", clockText(off))
	case off.Abs() >= clockWarningLimit:
		o.add("clock", api.FindingWarning, "%s: synchronise it by NTP (timedatectl set-ntp true)", clockText(off))
	default:
		o.add("clock", api.FindingOK, "as on the other nodes")
	}

	narrow := slices.MinFunc(there, func(a, b visitResult) int { return cmp.Compare(a.PathBytes, b.PathBytes) })
	if narrow.PathBytes < fullPacketBytes {
		o.add("mtu", api.FindingWarning, "packets to %s are limited to %d bytes of UDP payload, by a tunnel or by a firewall that drops ICMP 'packet too big'. "+
			"So media takes more and smaller packets than with an MTU of 1500", narrow.Node, narrow.PathBytes)
		return
	}
	o.add("mtu", api.FindingOK, "full packets reach the other nodes")
}

func clockText(off time.Duration) string {
	if off < 0 {
		return fmt.Sprintf("this machine's clock is %s behind that of the other nodes", -off)
	}
	return fmt.Sprintf("this machine's clock is %s ahead of that of the other nodes", off)
}

// examineReachability asks up to two other nodes to test the addresses that clients connect to and, if port is valid, the port for other nodes.
func (rp *reachabilityProber) examineReachability(ctx context.Context, peers []mesh.NodeID, port netip.AddrPort) (out []api.Finding) {
	add := func(check, state, text string) {
		out = append(out, api.Finding{Check: check, State: state, Text: text})
	}
	if len(peers) == 0 {
		return nil
	}
	addresses := rp.clientAddresses()
	peers = peers[:min(len(peers), reachability.Witnesses)]
	found, inward, errs := make([]reachability.Findings, len(peers)), make([]reachability.Findings, len(peers)), make([]error, len(peers))
	var wg sync.WaitGroup
	for i, id := range peers {
		wg.Go(func() { found[i], errs[i] = rp.checker.Ask(ctx, id, addresses) })
		if port.IsValid() {
			wg.Go(func() { inward[i], _ = rp.checker.Ask(ctx, id, reachability.Addresses{UDP: []netip.AddrPort{port}}) })
		}
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil && !slices.Contains(errs, nil) {
		add(api.CheckReachability, api.FindingWarning, fmt.Sprintf("other nodes could not check whether clients can reach this one: %v", err))
		return out
	}
	problems := reachability.Judge(addresses, found...)
	for _, d := range []struct{ transport, open string }{
		{reachability.HTTP, "clients reach " + addresses.URL},
		{reachability.UDP, "media over UDP arrives at " + addressList(addresses.UDP)},
		{reachability.TCP, "media over TCP arrives at " + addressList(addresses.TCP)},
	} {
		problem, tried := problems[d.transport]
		switch {
		case !tried:
		case problem != "":
			add(d.transport, api.FindingProblem, problem)
		default:
			add(d.transport, api.FindingOK, d.open)
		}
	}
	if port.IsValid() {
		problem, tried := reachability.Judge(reachability.Addresses{UDP: []netip.AddrPort{port}}, inward...)[reachability.UDP]
		switch {
		case !tried:
		case problem != "":
			add("mesh", api.FindingProblem, fmt.Sprintf("other nodes cannot reach this one at %s: open UDP port %d in the firewall, or correct mesh.advertise", port, port.Port()))
		default:
			add("mesh", api.FindingOK, "other nodes reach this one at "+port.String())
		}
	}
	return out
}

func addressList(list []netip.AddrPort) string {
	var out []string
	for _, a := range list {
		out = append(out, a.String())
	}
	return strings.Join(out, ", ")
}
