package node

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// layers has the parts that serve clients, in the order in which they are built. Each layer is made by its
// constructor, from those before it.
type layers struct {
	*process
	mesh     *meshLayer
	media    *mediaLayer
	names    *nameLayer
	services *serviceLayer
	entry    *entryLayer
}

// assembly is a whole node: the layers, what operates them, and the HTTP server in front of both.
type assembly struct {
	layers
	ops  *operationsLayer
	http *httpServer
}

// assemble builds all parts of a node, and starts none. After an error no port stays bound.
func assemble(cfg Config, log *slog.Logger, reg prometheus.Registerer) (_ *assembly, err error) {
	p, err := newProcess(cfg, log, reg)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			p.closers.close()
		}
	}()
	m, err := newMeshLayer(p)
	if err != nil {
		return nil, err
	}
	media, err := newMediaLayer(p, m)
	if err != nil {
		return nil, err
	}
	names, err := newNameLayer(p, m, media)
	if err != nil {
		return nil, err
	}
	services, err := newServiceLayer(p, m, media, names)
	if err != nil {
		return nil, err
	}
	entry, err := newEntryLayer(p, m, media, names, services)
	if err != nil {
		return nil, err
	}
	below := layers{p, m, media, names, services, entry}
	ops, err := newOperationsLayer(below)
	if err != nil {
		return nil, err
	}
	server, err := newHTTPServer(below, ops.api)
	if err != nil {
		return nil, err
	}
	a := &assembly{below, ops, server}
	a.connectRooms()
	a.connectPurges()
	return a, nil
}

// connectRooms breaks the cycle between the rooms and nearly everything else: the directory, the services and
// admission act on rooms, and the rooms ask them about their participants.
func (a *assembly) connectRooms() {
	media, services, access := a.media, a.services, a.entry.access
	media.rooms.Use(localroom.Deps{
		Cluster: a.mesh.cluster, Directory: media.directory, Upstreams: media.upstreams, Media: media.sfu,
		KeepLink: media.cascade.Keep, Steady: media.cascade.Steady, Way: media.meshObserver.Way,
		Keys: a.keys.current, CPUTime: a.cfg.cpuTimeEach,
		ICEServers: func(p mesh.ParticipantID, apiKey string) []signal.ICEServer {
			return iceServers(media.turn, p, apiKey)
		},
		Left:   media.turn.Revoke,
		Seated: media.quotas.HoldParticipant, Ceilings: media.quotas.Ceilings,
		Expels: access.Expels, Silences: access.Silences, Revoked: access.TokenRevoked, Denied: access.Denied,
		Suspended: access.Suspended, Replaced: access.Replaced,
		Outcome: media.health.Outcome, Learn: media.edges.Learn, Timeline: services.timelines.Open,
		Measured: services.callBridge.Measured, Noted: services.callBridge.NoteEvent,
	})
	media.roomEvents.Add(bridge.NewWebhooks(services.webhooks, a.log).Send)
	media.roomEvents.Add(services.callBridge.Observe)
	media.roomEvents.Add(func(e directory.Event) { bridge.ObserveAgents(a.entry.agents, e) })
}

// connectPurges breaks the cycle between the registry of projects and the parts that keep their data. The rooms come
// first, because they make the data of the others.
func (a *assembly) connectPurges() {
	purges, services := a.mesh.purges, a.services
	purges.add("rooms", a.ops.rooms.EndRoomsOf)
	purges.add("webhooks", func(ctx context.Context, p mesh.Project) error {
		// Its receivers have gone with their events, and this rewrites the file.
		_, err := services.webhooks.EraseIn(ctx, p, "")
		return err
	})
	purges.add("recordings", services.recordings.DeleteProject)
	purges.add("ingresses", a.entry.ingresses.DeleteProject)
	purges.add("timelines", services.sessions.Delete)
	purges.add("calls", services.calls.DeleteProject)
}

// node keeps what it takes to run the parts.
func (a *assembly) node() *Node {
	return &Node{
		cfg: a.cfg, log: a.log, components: a.components(), closers: a.closers, httpAddr: a.http.listener.Addr(),
		address: a.mesh.address, advertiser: a.names.advertiser, readiness: a.services.readiness,
		reloader: a.services.reloader, drainer: a.ops.drainer,
		parts: Parts{
			Gossip: a.mesh.gossip, Raft: a.mesh.raft, Cascade: a.media.cascade, Upstreams: a.media.upstreams,
			Directory: a.media.directory, Rooms: a.media.rooms, Entrance: a.entry.admitter,
			Joiner: a.entry.joiner, Tester: a.entry.joiner, Reachability: a.newReachabilityMonitor(),
		},
	}
}

// components returns the parts that run, in the order of their start. Errors show their names.
func (a *assembly) components() []component {
	m, media, services, entry, ops := a.mesh, a.media, a.services, a.entry, a.ops
	list := []component{
		{"audit", a.audit.Run},
		{"trace", a.trace.Run},
		{"meshnet", m.net.Run},
		{"gossip", m.gossip.Run},
		{"cluster", m.cluster.Run},
		{"ownership", m.raft.Run},
		{"admission", m.certificates.Run},
		{"revocation", m.revocations.Run},
		{"networks", media.networks.Run},
		{"cascade", media.cascade.Run},
		{"upstreams", media.upstreams.Run},
		{"webhooks", services.webhooks.Run},
		{"quota", m.quota.Run},
		{"directory", media.directory.Run},
		{"agents", entry.agents.Run},
		{"sfu", media.sfu.Run},
		{"rooms", media.rooms.Run},
		{"failures", media.meshObserver.Run},
		{"recordings", services.recordings.Run},
		{"turn", media.turn.Run},
		{"database", services.db.Run}, // It stops after its users.
		{"audit store", services.auditStore.Run},
		{"audit table", services.auditTable.Run},
		{"calls", services.calls.Run},
		{"sessions", services.sessions.Run},
		{"erasures", services.eraser.run},
		{"webhook signer", func(ctx context.Context) error { return a.signer.run(ctx, m.raft.Store()) }},
		{"broadcasts", services.broadcasts.Service.Run},
		{"projects", m.registry.Run},  // It stops before the parts whose data it purges.
		{"meter", services.meter.Run}, // So does this.
		{"backups", ops.backups.Run},
		{"backup schedule", ops.schedule.Run},
		{"load", ops.load.Run},
		{"usage", ops.usage.Run},
		{"overload", entry.throttle.Run},
		{"signal", entry.signal.Run},
		{"ingress", entry.ingresses.Run},
		{"keys", a.keyReloader.run},
		{"key uses", a.keyUses.run},
		{"handoff", entry.handoff.Run},
		{"drain", ops.drainer.Run},
		{"moves", ops.mover.Run},
		{"reachability", a.newReachabilityMonitor().Run},
		{"health", media.health.Run},
		{"geo", func(ctx context.Context) error { return media.geo.Run(ctx, a.log) }},
		{"warnings", func(ctx context.Context) error {
			return a.warnings.Watch(ctx, a.cfg.Checks.Warnings, ops.diagnostics.Warnings)
		}},
	}
	if a.cfg.Shared != nil {
		list = append(list, component{"shared configuration", services.shared.run})
	}
	if a.cfg.findsAddress() {
		list = append(list, component{"address", m.address.finder.Run})
	}
	list = append(list, a.names.components(a.process, m.raft)...)
	return append(list, component{"http", a.http.run})
}
