package node

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
	"github.com/meridian-sfu/meridian/node/reachability"
)

// This file connects the finder of the public address with its witnesses.

// newPublicAddress creates the finder, which knows the address of the last run. Until an address is known, the
// machine's own stands in for it. It completes p.cfg with the address for other nodes.
func newPublicAddress(p *process) (*publicAddress, error) {
	finder, err := publicaddr.New(p.cfg.finder(), publicaddr.Deps{Dial: p.cfg.dialer()}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	pa := &publicAddress{cfg: p.cfg, finder: finder}
	if p.cfg.findsAddress() {
		pa.ownAddress = p.cfg.ownAddress()
	}
	if p.cfg.Mesh.PublicPort != 0 {
		p.cfg.Mesh.Advertise = netip.AddrPortFrom(pa.current(), p.cfg.Mesh.PublicPort)
	}
	return pa, nil
}

// newObservers makes this node a witness for others, whether or not it looks for its own address.
func newObservers(nodes *cluster.Cluster, members *membership, checker *reachability.Checker) *cluster.Observers {
	return cluster.NewObservers(nodes, cluster.ObserverDeps{
		Net: members.mesh, Seeds: members.gossip.Seeds, Called: members.address.finder.Wake,
		Knock: func(ctx context.Context, to netip.AddrPort, token [12]byte) { checker.Knock(ctx, to, token) },
		Absent: func() (list []cluster.Contact) {
			for _, p := range members.gossip.Absent() {
				list = append(list, cluster.Contact{Node: p.Node, Addr: p.Address, Seen: p.Seen})
			}
			return list
		},
	})
}

// publicAddress is the node's public IP address, which may change while it runs.
type publicAddress struct {
	cfg    *Config
	finder *publicaddr.Finder

	ownAddress  netip.Addr   // fallback while the public address is unknown
	firstSearch atomic.Int64 // nanoseconds by which the search delayed the start
}

// find looks for the public address before the node joins the mesh and serves clients. It fails only if the node must not start without one.
func (pa *publicAddress) find(ctx context.Context) error {
	if !pa.cfg.findsAddress() {
		return nil
	}
	began := time.Now()
	err := pa.finder.First(ctx)
	if pa.firstSearch.Store(int64(time.Since(began))); pa.cfg.onlySTUN() && ctx.Err() == nil {
		return err
	}
	return nil // The node warns, and goes on looking.
}

// current returns the public address, that of IPv4 if there are two, or else the machine's own.
func (pa *publicAddress) current() netip.Addr {
	if found := pa.finder.IPs(); len(found) > 0 {
		return found[0]
	}
	return pa.ownAddress
}

// offered returns the found addresses that clients get.
func (pa *publicAddress) offered() []netip.Addr {
	if !pa.cfg.offersFound() {
		return nil
	}
	return pa.finder.IPs()
}

// clientURL returns the base URL at which clients reach this node now.
func (pa *publicAddress) clientURL() string { return pa.cfg.HTTP.clientURLAt(pa.current()) }

func (pa *publicAddress) statuses() (list []api.PublicAddress) {
	for _, a := range pa.finder.Addresses() {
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
