package node

import (
	"log/slog"
	"net/netip"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/certificate"
)

// advertiser publishes the node's addresses and client URL by gossip.
type advertiser struct {
	cfg         *Config
	log         *slog.Logger
	mesh        *meshnet.Network
	gossip      *gossip.Gossip
	certificate *certificate.Manager // nil without TLS
	address     *publicAddress

	addressChanged chan struct{} // wakes the reachability monitor
}

func newAdvertiser(p *process, m *meshLayer, own *certificate.Manager) *advertiser {
	return &advertiser{
		cfg: p.cfg, log: p.log, mesh: m.net, gossip: m.gossip, certificate: own, address: m.address,
		addressChanged: make(chan struct{}, 1),
	}
}

// followAddress tells the mesh a new public address. Candidates and TURN read the address whenever a client joins.
func (ad *advertiser) followAddress() {
	former, to := ad.meshAddress(), netip.AddrPortFrom(ad.address.current(), ad.cfg.Mesh.PublicPort)
	present := *ad.cfg
	if present.Mesh.PublicPort != 0 {
		present.Mesh.Advertise = to // The configuration has the address of the start.
	}
	v4, v6 := present.publicAddrs(ad.address.offered()...)
	ad.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.IPv4, self.IPv6 = v4, v6 })
	ad.publishURL()
	wait.Wake(ad.addressChanged)
	if ad.cfg.Mesh.PublicPort == 0 || to == former {
		return
	}
	if err := ad.gossip.Move(to); err != nil {
		ad.log.Error("other nodes cannot be told the public address", "addr", to, "err", err)
	} else if mesh.IsPublic(former.Addr()) && former.Addr().Is4() == to.Addr().Is4() {
		ad.mesh.Moved()
	}
}

// publishURL publishes the URLs for clients by gossip. The node's own is empty while it has no valid certificate, for
// example at its first start.
func (ad *advertiser) publishURL() {
	url := ad.address.clientURL()
	shared, regionNames := ad.cfg.sharedURL(url, func(host string) bool {
		return ad.certificate == nil || ad.certificate.Covers(host)
	})
	if ad.certificate != nil && ad.certificate.Problem() != "" {
		url = ""
	}
	ad.gossip.UpdateSelf(func(self *mesh.NodeInfo) {
		self.ClientURL, self.SharedURL, self.RegionNames = url, shared, regionNames
	})
}

// meshAddress returns the address at which other nodes are told to reach this one.
func (ad *advertiser) meshAddress() netip.AddrPort {
	addr, _ := ad.gossip.Resolve(ad.cfg.ID)
	return addr
}
