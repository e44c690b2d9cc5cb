package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

func (n *Node) buildMedia(reg prometheus.Registerer) (err error) {
	n.rooms = localroom.New(localroom.Config{
		Node: n.cfg.ID, Region: n.cfg.Region, Speakers: n.cfg.Rooms.Speakers, RemoteUnmute: n.cfg.Rooms.RemoteUnmute,
		Tracks: n.cfg.Limits.Tracks, Subscriptions: n.cfg.Limits.Subscriptions, DataRate: n.cfg.Limits.DataKB * 1000,
	}, n.log, reg)
	cc := cascade.DefaultConfig()
	cc.Lanes, cc.Linger = n.cfg.Mesh.Lanes, n.cfg.Mesh.Linger
	if n.upstreams, err = upstream.New(n.upstreamDeps(), n.log); err != nil {
		return err
	}
	n.cascade, err = cascade.New(cc, cascade.Deps{
		Net: cascade.Over(n.mesh), Resolve: n.gossip.Resolve, Local: n.pins.mediaFor, Relay: n.upstreams.Relay,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.upstreams.Use(n.cascade)
	n.cascade.WatchLinks(func(mesh.NodeID, bool) { n.cluster.Refresh() })
	dc := directory.DefaultConfig()
	dc.EmptyTimeout, dc.DepartureTimeout, dc.Seats = n.cfg.Rooms.EmptyTimeout, n.cfg.Rooms.DepartureTimeout, n.cfg.Rooms.MaxParticipants
	dc.MinPlayoutDelay, dc.MaxPlayoutDelay, dc.SyncStreams = n.cfg.Rooms.MinPlayoutDelay, n.cfg.Rooms.MaxPlayoutDelay, n.cfg.Rooms.SyncStreams
	n.directory, err = directory.New(dc, directory.Deps{
		Cluster: n.cluster, Owners: owners{n.ownership, n.cfg.ID}, Handler: n.rooms, RTT: n.gossip.RTT, Trace: n.trace,
		Observe: n.observers.Observe, Opened: n.quotas.holdRoom,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.pins = regionPins{
		cfg: &n.cfg, projects: n.projects, gossip: n.gossip, cluster: n.cluster, directory: n.directory, rooms: n.rooms, regions: &n.regions,
	}
	n.edges = edgeSelector{
		cfg: &n.cfg, gossip: n.gossip, cluster: n.cluster, ownership: n.ownership, rooms: n.rooms, geo: n.geo, chooser: n.chooser,
		reasons: n.reasons, load: &n.load, address: &n.address, pins: &n.pins,
	}
	n.origins = originCache{cfg: &n.cfg, rooms: n.rooms, geo: n.geo, chooser: n.chooser, edges: &n.edges}
	n.quotas = projectQuotas{cfg: &n.cfg, projects: n.projects, quota: n.quota, ownership: n.ownership, directory: n.directory, rooms: n.rooms}
	n.meshObserver = meshObserver{gossip: n.gossip, cluster: n.cluster, cascade: n.cascade, rooms: n.rooms}
	n.purges.add("rooms", n.roomsAPI.endRoomsOf)
	n.buildSurvey()
	reg.MustRegister(newOriginMetrics(n.origins.current))
	n.checker = reachability.NewChecker(n.cluster, n.log)
	n.checker.Dial = n.cfg.dialer()
	sc := n.cfg.sfu()
	sc.CodecsOf = n.codecs.enabled
	sc.Awaits, sc.Public, sc.HideOwn = n.checker.Awaits, n.address.offered, n.cfg.onlySTUN()
	if err = n.cfg.emulateMedia(&sc); err != nil {
		return err
	}
	if n.sfu, err = sfu.New(sc, n.log, reg); err != nil {
		return err
	}
	if err = n.buildTURN(reg); err != nil {
		return err
	}
	n.prober = reachabilityProber{
		cfg: &n.cfg, gossip: n.gossip, sfu: n.sfu, finder: n.finder, observing: n.observing, checker: n.checker, address: &n.address,
		members: &n.members,
	}
	n.buildHealth()
	n.readiness = readiness{
		cfg: &n.cfg, registry: n.registry, gossip: n.gossip, ownership: n.ownership, servers: &n.servers, health: n.health,
		draining: &n.drain.active, shared: &n.shared,
	}
	n.rooms.Use(localroom.Deps{
		Directory: n.directory, Upstreams: n.upstreams, Media: n.sfu, KeepLink: n.cascade.Keep, Keys: n.keys.current, Left: n.turn.Revoke,
		ICEServers: func(p mesh.ParticipantID, apiKey string) []signal.ICEServer { return iceServers(n.turn, p, apiKey) },
		Seated:     n.quotas.holdParticipant, Expels: n.access.expels, Silences: n.access.silences, Measured: n.callBridge.measured,
		Revoked: n.access.tokenRevoked, Denied: n.access.denied,
		Outcome: n.health.Outcome, Learn: n.edges.learn, Cluster: n.cluster, Steady: n.cascade.Steady,
		Way: n.meshObserver.way, CPUTime: n.cfg.cpuTimeEach, Timeline: n.timelines.open, Noted: n.callBridge.noteEvent,
		Suspended: n.access.suspended, Replaced: n.access.replaced, Ceilings: n.quotas.ceilings,
	})
	return nil
}
