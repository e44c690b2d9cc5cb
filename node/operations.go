package node

import (
	"os"
	"path/filepath"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/node/internal/roomsapi"
	"github.com/meridian-sfu/meridian/node/internal/status"
	"github.com/meridian-sfu/meridian/sfu/limits"
)

// operationsLayer has the parts that applications and operators use: the API, drains, backups and reports.
type operationsLayer struct {
	rooms       *roomsapi.Rooms
	drainer     *drain.Drainer
	mover       *drain.Mover
	backups     *backup.Service
	schedule    *backup.Scheduler
	load        *load.Reporter
	usage       *usage.Collector
	diagnostics *status.Diagnostics
	api         *api.API
}

func newOperationsLayer(l layers) (*operationsLayer, error) {
	m, media, s, cfg := l.mesh, l.media, l.services, l.cfg
	rc := roomsapi.Config{NoAutoCreate: cfg.Rooms.NoAutoCreate, RemoteUnmute: cfg.Rooms.RemoteUnmute}
	rooms := roomsapi.New(rc, roomsapi.Deps{
		Gossip: m.gossip, Cluster: m.cluster, Raft: m.raft, Revocations: m.revocations, Directory: media.directory,
		Ingresses: l.entry.ingresses, Recordings: s.recordings, Agents: l.entry.agents, Pins: media.pins,
		Quotas: media.quotas, Calls: s.callBridge,
	})
	dc := drain.Config{
		Node: cfg.ID, Deadline: cfg.DrainDeadline, Ephemeral: cfg.Ephemeral,
		DatabaseDir: cfg.callsDir(), DataDir: cfg.DataDir,
		NoMoves: cfg.Geo.NoMoves || cfg.Geo.NoLearning,
	}
	drainer := drain.NewDrainer(dc, drain.DrainerDeps{
		Draining: l.draining, Gossip: m.gossip, Cluster: m.cluster, Raft: m.raft, Directory: media.directory,
		Rooms: media.rooms, DB: s.db, Recordings: s.recordings, Handoff: l.entry.handoff, Pins: media.pins,
		Edges: media.edges,
	}, l.log)
	mover, err := drain.NewMover(dc, drain.MoverDeps{
		Draining: l.draining, Rooms: media.rooms, Pins: media.pins, Edges: media.edges,
	}, l.log, l.reg)
	if err != nil {
		return nil, err
	}
	backups := newBackups(l)
	schedule, err := backup.NewScheduler(backups, cfg.Backup, cfg.Ephemeral, l.reg)
	if err != nil {
		return nil, err
	}
	history := newUsageCollector(l)
	diagnostics := newDiagnostics(l, schedule)
	server, err := newAPI(l, apiParts{rooms, drainer, backups, diagnostics, newReporter(l, history, schedule)})
	if err != nil {
		return nil, err
	}
	return &operationsLayer{
		rooms: rooms, drainer: drainer, mover: mover, backups: backups, schedule: schedule, usage: history,
		diagnostics: diagnostics, api: server,
		load: load.NewReporter(load.ReporterDeps{
			Load: l.load, Gossip: m.gossip, Cascade: media.cascade, Directory: media.directory, Rooms: media.rooms,
			SFU: media.sfu, Calls: s.calls, CPUTime: cfg.cpuTime, PublishURL: l.names.advertiser.publishURL,
		}),
	}, nil
}

func newUsageCollector(l layers) *usage.Collector {
	machine := usage.Machine{Region: string(l.cfg.Region), KeepRecordings: l.cfg.Media.Recording.Keep.Hours() / 24}
	if l.cfg.Host == nil { // An emulated host shares its machine with others.
		machine.Cores, machine.Memory = runtime.GOMAXPROCS(0), usage.MachineMemory(os.DirFS("/"))
	}
	metrics, _ := l.reg.(prometheus.Gatherer)
	sampler := status.NewSampler(l.statusConfig(), status.SamplerDeps{
		Gossip: l.mesh.gossip, Cluster: l.mesh.cluster, Rooms: l.media.rooms, Load: l.load, Origins: l.media.origins,
		Metrics: metrics,
	})
	return usage.NewCollector(filepath.Join(l.cfg.DataDir, "usage.json"), machine, sampler.Look, l.log)
}

func newDiagnostics(l layers, backups *backup.Scheduler) *status.Diagnostics {
	m, s := l.mesh, l.services
	return status.NewDiagnostics(l.statusConfig(), status.DiagnosticsDeps{
		Gossip: m.gossip, Raft: m.raft, Registry: m.registry, Finder: m.address.finder, Regions: m.regions,
		MeshCertificates: m.certificates, Certificate: l.names.certificate, Wildcard: l.names.wildcard,
		Geo: l.media.geo, Health: l.media.health, Ingresses: l.entry.ingresses, Backups: backups,
		DB: s.db, Calls: s.calls, Sessions: s.sessions, Timelines: s.timelineStorage, Recordings: s.recordings,
		Webhooks: s.webhooks, Audit: s.auditStore, Proxies: l.proxies, Revoked: m.members.revoked,
		CheckDisks: l.cfg.CheckDisks, KeysStale: l.keyReloader.stale.Load, ConfigWarning: s.reloader.warning,
	})
}

func newReporter(l layers, history *usage.Collector, backups *backup.Scheduler) *status.Reporter {
	m, media := l.mesh, l.media
	return status.NewReporter(l.statusConfig(), status.ReporterDeps{
		Gossip: m.gossip, Cluster: m.cluster, Raft: m.raft, Addresses: m.address.statuses, Revoked: m.members.revoked,
		Cascade: media.cascade, Directory: media.directory, Rooms: media.rooms, Origins: media.origins,
		DB: l.services.db, Webhooks: l.services.webhooks, Load: l.load, Draining: l.draining, Warnings: l.warnings,
		Digests: func() status.Digests { return l.settings.get().sharedDigests(l.keys.ofConfig()) },
		History: history.Encode, Backups: backups.Status, OnlyCopies: l.services.recordings.OnlyCopies,
	}, l.log)
}

// apiParts has what the API needs of its own layer.
type apiParts struct {
	rooms       *roomsapi.Rooms
	drainer     *drain.Drainer
	backups     *backup.Service
	diagnostics *status.Diagnostics
	reporter    *status.Reporter
}

func newAPI(l layers, own apiParts) (*api.API, error) {
	cfg, m, media, s, entry := l.cfg, l.mesh, l.media, l.services, l.entry
	ac := api.DefaultConfig()
	ac.Keys, ac.TrustedProxies, ac.AdminToken = cfg.Keys, cfg.HTTP.TrustedProxies, cfg.HTTP.AdminToken
	ac.AllowFakeAddress, ac.OpenStatus = cfg.HTTP.AllowFakeAddress, cfg.HTTP.OpenStatus
	ac.AnyoneRecords, ac.AllowShortSecrets = cfg.Media.Recording.Anyone, cfg.AllowShortSecrets
	ac.ServeMetrics, ac.BehindProxy = cfg.HTTP.Metrics, cfg.HTTP.behindProxy()
	if cfg.HTTP.OpenTokens {
		ac.TokenPolicy = api.TokensOpen
	}
	gatherer, _ := l.reg.(prometheus.Gatherer)
	activity := status.NewActivity(status.ActivityDeps{Cluster: m.cluster, Webhooks: s.webhooks, KeysUsed: l.keyUses.of})
	return api.New(ac, api.Deps{
		Gate: entry.gate, AllowIn: limits.NewRequests(cfg.Limits).AllowIn, Admit: media.quotas.AdmitRequest,
		Keys: l.keys.current, AdminToken: l.settings.adminToken, Operators: newOperators(l),
		Revoked: entry.tokenRevoked, Allows: entry.access.AllowRequest, Remaining: entry.access.Remaining,

		Rooms: own.rooms, Edges: media.edges.Rank, Broadcasts: s.broadcasts,
		Sessions: s.timelines.Query, SessionsNotStored: s.timelineStorage.WhyNotStored,

		Projects: l.projects, Manager: bridge.NewResealingManager(m.registry, entry.ingresses),
		ProjectNow: media.quotas.ProjectNow, ProjectWarnings: own.diagnostics.ProjectWarnings,
		ProjectUsage: bridge.NewMeter(s.meter, m.raft).ProjectUsage, Activity: activity.OfProject,

		Ready: s.readiness.Problems, Rollout: cfg.rollout, Warnings: l.warnings.PublicTexts, Gatherer: gatherer,
		Status: own.reporter.Status, Mesh: own.reporter.MeshView, Usage: own.reporter.MeshUsage,
		Audit: l.audit.Add, AdmitAudit: l.audit.Admit, ReadAudit: s.auditStore.Find,
		Examine: media.prober.examine, Backup: own.backups.Write,
		Reload: s.reloader.reload, ChangeShared: s.shared.change,
		Drain: &api.Drainer{
			Start: own.drainer.Start, Stop: own.drainer.Cancel, Status: own.drainer.Status, Within: cfg.DrainDeadline,
		},
	}, l.log, l.reg)
}
