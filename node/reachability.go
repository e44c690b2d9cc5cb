package node

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/sfu"
)

// addressTestTimeout is how long a node waits for a test packet. Another node needs two round trips and a half to send it.
const addressTestTimeout = 2 * time.Second

// newReachabilityMonitor creates the component that asks other nodes to test whether clients can reach this one.
func (l layers) newReachabilityMonitor() *reachability.Monitor {
	return &reachability.Monitor{
		Checker: l.mesh.checker, Node: l.cfg.ID, Addresses: l.media.prober.clientAddresses,
		Others: l.mesh.members.witnesses, Delay: l.cfg.Checks.Reachability,
		Changed: l.names.advertiser.addressChanged, Reachable: l.reachable, Log: l.log,
	}
}

// newHealthMonitor creates the component that takes this node out of the edges while it serves clients badly.
func newHealthMonitor(p *process, m *meshLayer, prober *reachabilityProber) *health.Monitor {
	return &health.Monitor{
		CallSelf: prober.sfu.CallSelf, Interval: p.cfg.Checks.Health, Log: p.log,
		Others: func() []mesh.NodeID {
			return slices.DeleteFunc(m.members.witnesses(), func(id mesh.NodeID) bool { return !m.cluster.Alive(id) })
		},
		Probe: func(ctx context.Context, witness mesh.NodeID) map[string]string {
			a := prober.clientAddresses()
			a.TCP = nil // few clients need it
			found, err := m.checker.Ask(ctx, witness, a)
			if err != nil {
				return nil
			}
			return reachability.Judge(a, found)
		},
		Changed: func(failing bool) { m.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.Failing = failing }) },
	}
}

// reachabilityProber has other nodes observe and test this node's addresses.
type reachabilityProber struct {
	cfg       *Config
	gossip    *gossip.Gossip
	sfu       *sfu.SFU
	finder    *publicaddr.Finder
	observing *cluster.Observers
	checker   *reachability.Checker
	address   *publicAddress
	members   *membership
}

func newReachabilityProber(p *process, m *meshLayer, media *sfu.SFU) *reachabilityProber {
	return &reachabilityProber{
		cfg: p.cfg, gossip: m.gossip, sfu: media, finder: m.address.finder, observing: m.observers, checker: m.checker,
		address: m.address, members: m.members,
	}
}

// clientAddresses returns the addresses at which clients connect to this node.
func (rp *reachabilityProber) clientAddresses() reachability.Addresses {
	d := reachability.Addresses{URL: "http" + strings.TrimPrefix(rp.address.clientURL(), "ws")}
	for _, a := range rp.sfu.Addresses() {
		d.UDP = append(d.UDP, netip.AddrPortFrom(a, uint16(rp.sfu.UDPPort())))
		if port := rp.sfu.TCPPort(); port != 0 {
			d.TCP = append(d.TCP, netip.AddrPortFrom(a, uint16(port)))
		}
	}
	return d
}

func (rp *reachabilityProber) askObservers(ctx context.Context) (reports []publicaddr.Report, only bool) {
	seen, only := rp.observing.Ask(ctx)
	for _, o := range seen {
		reports = append(reports, publicaddr.Report{Node: o.Node, Addr: o.Seen})
	}
	return reports, only
}

// testAddress has packets sent to the media port at an address, and reports whether one has arrived here.
func (rp *reachabilityProber) testAddress(ctx context.Context, addr netip.Addr, by publicaddr.Senders) bool {
	token, arrived, done := rp.checker.Expect()
	defer done()
	to := netip.AddrPortFrom(addr, uint16(rp.sfu.UDPPort()))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, addressTestTimeout)
	defer cancel()
	wg.Go(func() { rp.checker.Knock(ctx, to, token) })
	if by.Others {
		wg.Go(func() { rp.observing.Knock(ctx, to, token, by.Except) })
	}
	select {
	case <-arrived:
		return true
	case <-ctx.Done():
		return false
	}
}
