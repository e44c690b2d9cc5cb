package node

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
)

// This file connects the finder of the public address with its witnesses, and with everything that holds the address.

// addressTestTimeout is how long a node waits for a test packet. Another node needs two round trips and a half to send it.
const addressTestTimeout = 2 * time.Second

// buildFinder creates the finder, which knows the address of the last run. Until an address is known, the machine's own stands in for it.
func (n *Node) buildFinder(reg prometheus.Registerer) (err error) {
	n.addressChanged = make(chan struct{}, 1)
	n.finder, err = publicaddr.New(n.cfg.finder(), publicaddr.Deps{
		Dial: n.cfg.dialer(), Nodes: n.askObservers, Test: n.testAddress, Changed: n.followAddress,
	}, n.log, reg)
	if err != nil || !n.cfg.findsAddress() {
		return err
	}
	n.ownAddress = n.cfg.ownAddress()
	if n.cfg.Mesh.PublicPort != 0 {
		n.cfg.Mesh.Advertise = netip.AddrPortFrom(n.publicAddress(), n.cfg.Mesh.PublicPort)
	}
	return nil
}

// buildObservers makes this node a witness for others, whether or not it looks for its own address.
func (n *Node) buildObservers() {
	n.observing = cluster.NewObservers(n.cluster, cluster.ObserverDeps{
		Net: n.mesh, Seeds: n.gossip.Seeds, Called: n.finder.Wake,
		Knock: func(ctx context.Context, to netip.AddrPort, token [12]byte) { n.checker.Knock(ctx, to, token) },
		Absent: func() (list []cluster.Contact) {
			for _, p := range n.gossip.Absent() {
				list = append(list, cluster.Contact{Node: p.Node, Addr: p.Address, Seen: p.Seen})
			}
			return list
		},
	})
}

// findAddress looks for the public address before the node joins the mesh and serves clients. It fails only if the node must not start without one.
func (n *Node) findAddress(ctx context.Context) error {
	if !n.cfg.findsAddress() {
		return nil
	}
	began := time.Now()
	err := n.finder.First(ctx)
	if n.firstSearch.Store(int64(time.Since(began))); n.cfg.onlySTUN() && ctx.Err() == nil {
		return err
	}
	return nil // The node warns, and goes on looking.
}

func (n *Node) askObservers(ctx context.Context) (reports []publicaddr.Report, only bool) {
	seen, only := n.observing.Ask(ctx)
	for _, o := range seen {
		reports = append(reports, publicaddr.Report{Node: o.Node, Addr: o.Seen})
	}
	return reports, only
}

// testAddress has packets sent to the media port at an address, and reports whether one has arrived here.
func (n *Node) testAddress(ctx context.Context, addr netip.Addr, by publicaddr.Senders) bool {
	token, arrived, done := n.checker.Expect()
	defer done()
	to := netip.AddrPortFrom(addr, uint16(n.sfm.UDPPort()))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, addressTestTimeout)
	defer cancel()
	wg.Go(func() { n.checker.Knock(ctx, to, token) })
	if by.Others {
		wg.Go(func() { n.observing.Knock(ctx, to, token, by.Except) })
	}
	select {
	case <-arrived:
		return true
	case <-ctx.Done():
		return false
	}
}

// followAddress tells the mesh a new public address. Candidates and TURN read the address whenever a client joins.
func (n *Node) followAddress() {
	former, to := n.meshAddress(), netip.AddrPortFrom(n.publicAddress(), n.cfg.Mesh.PublicPort)
	present := n.cfg
	if present.Mesh.PublicPort != 0 {
		present.Mesh.Advertise = to // n.cfg has the address of the start.
	}
	v4, v6 := present.publicAddrs(n.offeredPublic()...)
	n.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.IPv4, self.IPv6 = v4, v6 })
	n.publishURL()
	wait.Wake(n.addressChanged)
	if n.cfg.Mesh.PublicPort == 0 || to == former {
		return
	}
	if err := n.gossip.Move(to); err != nil {
		n.log.Error("other nodes cannot be told the public address", "addr", to, "err", err)
	} else if mesh.IsPublic(former.Addr()) && former.Addr().Is4() == to.Addr().Is4() {
		n.mesh.Moved()
	}
}

// publicAddress returns the public address, that of IPv4 if there are two, or else the machine's own.
func (n *Node) publicAddress() netip.Addr {
	if found := n.finder.IPs(); len(found) > 0 {
		return found[0]
	}
	return n.ownAddress
}

// offeredPublic returns the found addresses that clients get.
func (n *Node) offeredPublic() []netip.Addr {
	if !n.cfg.offersFound() {
		return nil
	}
	return n.finder.IPs()
}

// meshAddress returns the address at which other nodes are told to reach this one.
func (n *Node) meshAddress() netip.AddrPort {
	addr, _ := n.gossip.Resolve(n.cfg.ID)
	return addr
}

// clientURL returns the base URL at which clients reach this node now.
func (n *Node) clientURL() string { return n.cfg.HTTP.clientURLAt(n.publicAddress()) }

func (n *Node) addressStatuses() (list []api.PublicAddress) {
	for _, a := range n.finder.Addresses() {
		list = append(list, api.PublicAddress{Address: a.IP.String(), Source: a.Source, Since: a.Since})
	}
	return list
}

// addressFindings describes the public address for 'meridian doctor'.
func addressFindings(found []publicaddr.Address, problem string) []api.Finding {
	o := examination{}
	for _, a := range found {
		o.add("addresses", api.FindingOK, "the public address is %s (%s)", a.IP, a.Source)
	}
	if problem != "" {
		o.add("addresses", api.FindingWarning, "%s", problem)
	}
	return o.findings
}
