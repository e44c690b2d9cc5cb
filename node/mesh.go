package node

import (
	"context"
	"fmt"
	"math"
	"path/filepath"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/tenant/quota"
	"github.com/meridian-sfu/meridian/tenant/registry"
	"github.com/meridian-sfu/meridian/tenant/revocation"
)

// meshLayer has the parts that connect the nodes, and what they agree on: the members, the owners of rooms, the
// projects and the revoked tokens.
type meshLayer struct {
	address   *publicAddress
	net       *meshnet.Network
	gossip    *gossip.Gossip
	members   *membership
	regions   *edge.Regions
	cluster   *cluster.Cluster
	checker   *reachability.Checker
	observers *cluster.Observers

	raft         *raft.Ownership
	certificates *pki.CertManager
	revocations  *revocation.Store
	registry     *registry.Registry
	purges       *purgeList
	quota        *quota.Quota
}

func newMeshLayer(p *process) (*meshLayer, error) {
	address, err := newPublicAddress(p)
	if err != nil {
		return nil, err
	}
	network, err := newNetwork(p)
	if err != nil {
		return nil, err
	}
	incarnation := cluster.NewIncarnation()
	g, err := newGossip(p, network, address, incarnation)
	if err != nil {
		return nil, err
	}
	members := &membership{cfg: p.cfg, started: p.started, mesh: network, gossip: g, address: address}
	regions := new(edge.Regions)
	nodes := newCluster(p, members, regions, incarnation)
	checker := reachability.NewChecker(nodes, p.log)
	checker.Dial = p.cfg.dialer()
	observers := newObservers(nodes, members, checker)

	group, err := newRaft(p, nodes, members)
	if err != nil {
		return nil, err
	}
	nodes.UseQuorum(func() bool { return group.Status().Ready })
	certificates, err := pki.New(p.cfg.PKI(), pki.Deps{
		Net: network, Cluster: nodes, Members: g.Members, Audit: p.audit.Add, Shared: p.settings.sharedDocument,
		Remembers: func(id mesh.NodeID) bool {
			_, known := g.Remembered(id)
			return known
		},
		Spend: func(ctx context.Context, use pki.Use) error { return spendToken(ctx, group, use) },
	}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	store := group.Store()
	revocations := revocation.New(revocation.DefaultConfig(), revocation.Deps{Cluster: nodes, Store: store}, p.log)
	// The registry comes before the parts that watch the projects, so that they find those of the node's copy.
	purges := new(purgeList)
	projects, err := registry.New(registry.Config{
		SealKey: p.cfg.Projects.SealKey, OldSealKey: p.cfg.Projects.OldSealKey,
	}, registry.Deps{
		Store: store, Cluster: nodes, Table: p.projects, Check: p.cfg.checkSettings, Purge: purges.run,
	}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	return &meshLayer{
		address: address, net: network, gossip: g, members: members, regions: regions, cluster: nodes,
		checker: checker, observers: observers, raft: group, certificates: certificates, revocations: revocations,
		registry: projects, purges: purges, quota: quota.New(quota.Deps{Cluster: nodes, Projects: p.projects}, p.reg),
	}, nil
}

func newNetwork(p *process) (*meshnet.Network, error) {
	c := &p.cfg.Mesh
	id, err := meshnet.LoadIdentity(c.CAFile, c.CertFile, c.KeyFile)
	if err != nil {
		return nil, err
	}
	if id.NodeID() != p.cfg.ID {
		return nil, fmt.Errorf("node: %s is the certificate of node %q, but node.id is %q",
			c.CertFile, id.NodeID(), p.cfg.ID)
	}
	socket, err := p.cfg.meshSocket()
	if err != nil {
		return nil, err
	}
	mc := meshnet.DefaultConfig()
	mc.Listen, mc.Direct = c.Listen, c.Direct
	network, err := meshnet.New(mc, id, socket, p.log, p.reg)
	if err != nil {
		return nil, fmt.Errorf("node: mesh.listen: %w", err)
	}
	p.closers.add(network.Close)
	return network, nil
}

func newGossip(p *process, network *meshnet.Network, at *publicAddress, incarnation uint64) (*gossip.Gossip, error) {
	cfg, gc := p.cfg, gossip.DefaultConfig()
	gc.Seeds, gc.Advertise, gc.Profile = cfg.Mesh.Seeds, cfg.Mesh.advertise(), cfg.Mesh.Profile
	gc.PeersFile = cfg.peersFile()
	v4, v6 := cfg.publicAddrs(at.offered()...)
	g, err := gossip.New(gc, network, mesh.NodeInfo{
		ID: cfg.ID, Region: cfg.Region, Zone: cfg.Zone, MeshAddr: cfg.Mesh.advertise(), ClientURL: at.clientURL(),
		SharedURL: cfg.HTTP.SharedURL, Latitude: cfg.Latitude, Longitude: cfg.Longitude, Version: cfg.Version,
		IPv4: v4, IPv6: v6, NameServer: cfg.DNS.Listen.IsValid(),
		Load:      mesh.Load{Capacity: uint32(min(cfg.Limits.Participants, math.MaxInt32))},
		Ephemeral: cfg.Ephemeral, Issuer: cfg.Mesh.IssuerFile != "", Incarnation: incarnation, Protocol: mesh.Protocol,
	}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	network.SetResolver(g.Resolve)
	return g, nil
}

func newCluster(p *process, members *membership, regions *edge.Regions, incarnation uint64) *cluster.Cluster {
	network, g := members.mesh, members.gossip
	nodes := cluster.New(cluster.Deps{
		Net: meshnet.Services{Network: network}, Metrics: p.reg, Incarnation: incarnation, Members: g.Members,
		Doubt: network.Doubt, Absent: members.absentNodes, Report: g.Report,
	}, p.log)
	g.HandleReports(nodes.Reported)
	g.Subscribe(func(e gossip.Event) {
		regions.Add(e.Node.Region)
		if e.Type == gossip.Updated {
			nodes.Describe(e.Node)
		} else {
			nodes.Refresh()
		}
	})
	return nodes
}

func newRaft(p *process, nodes *cluster.Cluster, members *membership) (*raft.Ownership, error) {
	rc := raft.DefaultConfig()
	rc.DataDir, rc.CopyDir = filepath.Join(p.cfg.DataDir, "ownership"), p.cfg.DataDir
	p.cfg.setFounding(&rc)
	group, err := raft.New(rc, raft.Deps{
		Net:     raft.OverMeshnet(members.mesh),
		Members: members.gossip.Members,
		// The leader asks this when another node wants the owner's room. The owner is probed too, because no neighbour
		// reports one that has lost only some of its paths. The other node repeats its request.
		Alive: func(owner mesh.NodeID) bool {
			nodes.Check(owner)
			return nodes.Alive(owner)
		},
		AnnounceCluster: func(id string) {
			members.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.RaftCluster = id })
		},
		Awaits: members.awaitedNodes, Dismissed: members.revoked, AwaitsRelease04: members.awaitsRelease04,
		MultiTenant: func() bool { return len(p.projects.Current().All()) > 1 },
		Trace:       p.trace,
	}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	p.closers.add(group.Close)
	members.gossip.RefuseRelease(group.CheckRelease)
	return group, nil
}
