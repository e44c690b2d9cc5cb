package node

import (
	"context"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/route"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/turn"
)

// mediaLayer has the parts that keep the rooms, exchange media with clients and other nodes, and choose edges.
type mediaLayer struct {
	rooms      *localroom.Registry
	directory  *directory.Directory
	roomEvents *directory.Observers
	pins       *edge.Pins
	quotas     *admission.Quotas

	upstreams    *upstream.Router
	cascade      *cascade.Cascade
	meshObserver *bridge.MeshObserver
	sfu          *sfu.SFU
	turn         *turn.Server
	prober       *reachabilityProber
	health       *health.Monitor

	*edgeParts
}

func newMediaLayer(p *process, m *meshLayer) (*mediaLayer, error) {
	cfg := p.cfg
	rooms := localroom.New(localroom.Config{
		Node: cfg.ID, Region: cfg.Region, Speakers: cfg.Rooms.Speakers, RemoteUnmute: cfg.Rooms.RemoteUnmute,
		Tracks: cfg.Limits.Tracks, Subscriptions: cfg.Limits.Subscriptions, DataRate: cfg.Limits.DataKB * 1000,
	}, p.log, p.reg)
	events := new(directory.Observers)
	dir, err := directory.New(cfg.directory(), directory.Deps{
		Cluster: m.cluster, Owners: bridge.NewOwners(m.raft, cfg.ID), Handler: rooms, RTT: m.gossip.RTT, Trace: p.trace,
		Observe: events.Observe, Opened: admission.HoldRooms(m.quota),
	}, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	pins := edge.NewPins(cfg.edge(), edge.PinsDeps{
		Projects: p.projects, Gossip: m.gossip, Cluster: m.cluster, Directory: dir, Rooms: rooms, Regions: m.regions,
		WellKnown: func(r mesh.Region) bool {
			_, known := PlaceOfRegion(r)
			return known
		},
	})
	upstreams, links, err := newCascade(p, m, pins)
	if err != nil {
		return nil, err
	}
	edges, err := newEdgeParts(p, m, rooms, pins)
	if err != nil {
		return nil, err
	}
	media, err := newSFU(p, m)
	if err != nil {
		return nil, err
	}
	relay, err := newTURN(p, m.address, media)
	if err != nil {
		return nil, err
	}
	prober := newReachabilityProber(p, m, media)
	return &mediaLayer{
		rooms: rooms, directory: dir, roomEvents: events, pins: pins, upstreams: upstreams, cascade: links,
		sfu: media, turn: relay, prober: prober, health: newHealthMonitor(p, m, prober), edgeParts: edges,
		quotas: admission.NewQuotas(p.admissionConfig(), admission.QuotasDeps{
			Projects: p.projects, Quota: m.quota, Raft: m.raft, Directory: dir,
		}),
		meshObserver: bridge.NewMeshObserver(bridge.MeshObserverDeps{
			Gossip: m.gossip, Cluster: m.cluster, Cascade: links, Rooms: rooms,
		}),
	}, nil
}

func (c *Config) directory() directory.Config {
	dc, r := directory.DefaultConfig(), &c.Rooms
	dc.EmptyTimeout, dc.DepartureTimeout, dc.Seats = r.EmptyTimeout, r.DepartureTimeout, r.MaxParticipants
	dc.MinPlayoutDelay, dc.MaxPlayoutDelay, dc.SyncStreams = r.MinPlayoutDelay, r.MaxPlayoutDelay, r.SyncStreams
	return dc
}

// newCascade creates the links to other nodes, and the router that chooses among them by what gossip knows.
func newCascade(p *process, m *meshLayer, pins *edge.Pins) (*upstream.Router, *cascade.Cascade, error) {
	router, err := upstream.New(upstream.Deps{
		Self: p.cfg.ID, Region: p.cfg.Region,
		Members: func() (nodes []route.Node) {
			members := m.gossip.Members()
			outlier := health.Outliers(members)
			for _, info := range members {
				nodes = append(nodes, route.Node{
					ID: info.ID, Region: info.Region, Draining: info.Draining || outlier(info),
				})
			}
			return nodes
		},
		RegionOf: func(id mesh.NodeID) (mesh.Region, bool) {
			info, ok := m.gossip.Lookup(id)
			return info.Region, ok
		},
		Pin:       pins.Of,
		Distance:  m.gossip.Distance,
		Subscribe: func(f func()) (cancel func()) { return m.gossip.Subscribe(func(gossip.Event) { f() }) },
	}, p.log)
	if err != nil {
		return nil, nil, err
	}
	cc := cascade.DefaultConfig()
	cc.Lanes, cc.Linger = p.cfg.Mesh.Lanes, p.cfg.Mesh.Linger
	links, err := cascade.New(cc, cascade.Deps{
		Net: cascade.Over(m.net), Resolve: m.gossip.Resolve, Local: pins.MediaFor, Relay: router.Relay,
	}, p.log, p.reg)
	if err != nil {
		return nil, nil, err
	}
	router.Use(links) // a cycle: the router opens flows, and the cascade asks it for those that it relays
	m.cluster.UseLinks(links)
	links.WatchLinks(func(mesh.NodeID, bool) { m.cluster.Refresh() })
	return router, links, nil
}

func newSFU(p *process, m *meshLayer) (*sfu.SFU, error) {
	sc := p.cfg.sfu()
	sc.CodecsOf = p.codecs.Enabled
	sc.Awaits, sc.Public, sc.HideOwn = m.checker.Awaits, m.address.offered, p.cfg.onlySTUN()
	if err := p.cfg.emulateMedia(&sc); err != nil {
		return nil, err
	}
	media, err := sfu.New(sc, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	p.closers.add(func() error { // It has no Close, and releases its ports when Run returns.
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		return media.Run(ended)
	})
	return media, nil
}
