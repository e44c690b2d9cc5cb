package node

import (
	"context"
	"fmt"
	"math"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

func (n *Node) buildMesh(reg prometheus.Registerer) error {
	id, err := meshnet.LoadIdentity(n.cfg.Mesh.CAFile, n.cfg.Mesh.CertFile, n.cfg.Mesh.KeyFile)
	if err != nil {
		return err
	}
	if id.NodeID() != n.cfg.ID {
		return fmt.Errorf("node: %s is the certificate of node %q, but node.id is %q", n.cfg.Mesh.CertFile, id.NodeID(), n.cfg.ID)
	}
	socket, err := n.cfg.meshSocket()
	if err != nil {
		return err
	}
	mc := meshnet.DefaultConfig()
	mc.Listen, mc.Direct = n.cfg.Mesh.Listen, n.cfg.Mesh.Direct
	if n.mesh, err = meshnet.New(mc, id, socket, n.log, reg); err != nil {
		return fmt.Errorf("node: mesh.listen: %w", err)
	}

	gc := gossip.DefaultConfig()
	gc.Seeds, gc.Advertise, gc.Profile = n.cfg.Mesh.Seeds, n.cfg.Mesh.advertise(), n.cfg.Mesh.Profile
	gc.PeersFile = n.cfg.peersFile()
	v4, v6 := n.cfg.publicAddrs(n.address.offered()...)
	incarnation := cluster.NewIncarnation()
	n.gossip, err = gossip.New(gc, n.mesh, mesh.NodeInfo{
		ID: n.cfg.ID, Region: n.cfg.Region, Zone: n.cfg.Zone, MeshAddr: n.cfg.Mesh.advertise(), ClientURL: n.address.clientURL(),
		Latitude: n.cfg.Latitude, Longitude: n.cfg.Longitude, Version: n.cfg.Version,
		IPv4: v4, IPv6: v6, NameServer: n.cfg.DNS.Listen.IsValid(), Load: mesh.Load{Capacity: uint32(min(n.cfg.Limits.Participants, math.MaxInt32))},
		Ephemeral: n.cfg.Ephemeral, Issuer: n.cfg.Mesh.IssuerFile != "", Incarnation: incarnation, Protocol: mesh.Protocol,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.mesh.SetResolver(n.gossip.Resolve)
	n.buildCluster(incarnation, reg)
	n.members = membership{cfg: &n.cfg, started: n.started, mesh: n.mesh, gossip: n.gossip, cluster: n.cluster, address: &n.address}
	n.advertiser = advertiser{
		cfg: &n.cfg, log: n.log, mesh: n.mesh, gossip: n.gossip, servers: &n.servers, address: &n.address,
		addressChanged: make(chan struct{}, 1),
	}
	n.buildObservers()
	n.handoff = newHandoff(&n.cfg, n.cluster, &n.signalling, n.advertiser.meshAddress, n.log)
	return nil
}

func (n *Node) buildOwnership(reg prometheus.Registerer) (err error) {
	oc := raft.DefaultConfig()
	oc.DataDir = filepath.Join(n.cfg.DataDir, "ownership")
	n.foundingConfig(&oc)
	n.ownership, err = raft.New(oc, raft.Deps{
		Net:     raft.OverMeshnet(n.mesh),
		Members: n.gossip.Members,
		Alive:   n.members.ownerAlive,
		AnnounceCluster: func(id string) {
			n.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.RaftCluster = id })
		},
		Awaits: n.members.awaitedNodes, Dismissed: n.members.revoked,
		MultiTenant: func() bool { return len(n.projects.Current().All()) > 1 },
		Trace:       n.trace,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.admission, err = pki.New(n.cfg.Admission(), pki.Deps{
		Net: n.mesh, Cluster: n.cluster, Members: n.gossip.Members, Audit: n.audit.Add, Shared: n.shared.current,
		Remembers: func(id mesh.NodeID) bool {
			_, known := n.gossip.Remembered(id)
			return known
		},
		Spend: func(ctx context.Context, use pki.Use) error { return spendToken(ctx, n.ownership, use) },
	}, n.log, reg)
	if err != nil {
		return err
	}
	return n.buildRevocation()
}
