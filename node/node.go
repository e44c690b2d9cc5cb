package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/node/survey"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/limits"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/sfu/turn"
	"github.com/meridian-sfu/meridian/sfu/whip"
	"github.com/meridian-sfu/meridian/tenant/meter"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/quota"
	"github.com/meridian-sfu/meridian/tenant/registry"
	"github.com/meridian-sfu/meridian/tenant/revocation"
)

const (
	tickInterval = time.Second
	loadInterval = 2 * time.Second
)

// Node is one process of the mesh. It builds the components, connects them through its jobs, and starts and stops them.
type Node struct {
	cfg     Config
	log     *slog.Logger
	audit   *audit.Log
	trace   *trace.Tracer // nil unless joins are traced
	started time.Time
	keys    keyRing

	settings liveConfig

	// These fields have the applications that share the mesh.
	projects *project.Table
	registry *registry.Registry
	quota    *quota.Quota
	purges   purgeList
	meter    *meter.Meter

	// These components connect the nodes, and agree on the members of the mesh and the owners of rooms.
	mesh        *meshnet.Network
	gossip      *gossip.Gossip
	cluster     *cluster.Cluster
	ownership   *raft.Ownership
	admission   *pki.CertManager
	revocations *revocation.Store // revoked access tokens

	// These components keep the rooms, and exchange media with clients and other nodes.
	cascade    *cascade.Cascade
	upstreams  *upstream.Router
	directory  *directory.Directory
	observers  directory.Observers
	rooms      *localroom.Registry
	sfu        *sfu.SFU
	turn       *turn.Server
	recordings *recording.Service
	ingresses  *ingress.Service
	broadcasts api.Broadcasts

	// These components serve clients, applications and operators.
	gate     *overload.Gate
	joins    *limits.Joins
	webhooks *webhook.Webhooks
	survey   *survey.Survey
	backups  *backup.Service
	schedule *backup.Scheduler
	agents   *agents.Agents
	db       *db.DB
	calls    *calls.Service
	sessions *journal.Journal
	signal   *signal.Server
	whip     *whip.Server
	api      *api.API
	geo      *geo.File
	chooser  *nearest.Chooser
	networks *nearest.Replicator
	moves    prometheus.Counter
	reasons  *reasonCounter
	servers  clientServers

	// These fields find the node's public address.
	finder    *publicaddr.Finder
	observing *cluster.Observers

	// These fields follow the node's own state.
	checker   *reachability.Checker
	reachable *prometheus.GaugeVec
	health    *health.Monitor
	warnings  *warnings.Warnings
	proxies   warnings.Proxies
	load      load
	usage     *usage.Collector
	handoff   *handoff
	regions   seenRegions

	// The jobs. Components and jobs depend on each other in cycles, so a job is a value here: its address and its methods can be handed out
	// before it is filled in. It is filled in once, after the components that it holds and before its first use. A component whose constructor
	// may call the job is added to it afterwards.
	reloader        keyReloader
	configs         configReloader
	shared          sharedFollower
	signer          webhookSigner
	codecs          codecPolicy
	address         publicAddress
	advertiser      advertiser
	members         membership
	prober          reachabilityProber
	pins            regionPins
	edges           edgeSelector
	origins         originCache
	mover           edgeMover
	redirector      redirector
	drain           drainer
	access          accessPolicy
	throttle        joinThrottle
	quotas          projectQuotas
	admitter        admitter
	whipBridge      whipBridge
	signalling      signalHandler
	roomsAPI        roomsAPI
	callBridge      callBridge
	webhookBridge   webhookBridge
	recordingBridge recordingBridge
	meterBridge     meterBridge
	backupRooms     backupRooms
	timelines       timelineStore
	meshObserver    meshObserver
	loadReporter    loadReporter
	readiness       readiness
	reporter        statusReporter
	diagnostics     diagnostics
	sampler         usageSampler
	keyUses         keyUses
	activity        activityReporter
}

// New creates a node and binds all its ports, so that a port in use is reported here. Run starts the components. If reg is also a
// prometheus.Gatherer, its metrics are served at /metrics.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := backup.CheckFinished(cfg.DataDir); err != nil {
		return nil, err
	}
	if err := cfg.awaitAddresses(log); err != nil {
		return nil, err
	}
	cfg = cfg.withURLs()
	if place, ok := PlaceOfRegion(cfg.Region); ok && cfg.Latitude == 0 && cfg.Longitude == 0 {
		cfg.Latitude, cfg.Longitude = place.Latitude, place.Longitude
	}
	n := &Node{cfg: cfg, log: log, started: time.Now(), projects: project.NewTable()}
	n.proxies.Trusted = cfg.HTTP.TrustedProxies
	n.keys.setConfigured(cfg.Keys)
	n.settings.set(cfg, &cfg)
	n.reachable = n.registerMetrics(reg)
	n.warnings = warnings.New(log, reg)
	if cfg.Audit == nil {
		cfg.Audit = io.Discard
	}
	var err error
	if n.audit, err = audit.New(cfg.ID, cfg.Audit, log, reg); err != nil {
		return nil, err
	}
	if cfg.Host != nil {
		cfg.Trace.Client = cfg.collectorClient()
	}
	if n.trace, err = trace.New(cfg.Trace, cfg.ID, cfg.Region, cfg.Version, log); err != nil {
		return nil, err
	}
	n.signer = webhookSigner{settings: &n.settings, log: n.log, keys: &n.keys}
	n.reloader = keyReloader{settings: &n.settings, log: n.log, audit: n.audit, keys: &n.keys, signer: &n.signer}
	n.keyUses = keyUses{file: filepath.Join(cfg.DataDir, "key-uses.json"), log: n.log, keys: &n.keys}
	n.codecs = codecPolicy{cfg: &n.cfg, projects: n.projects}
	for _, build := range []func(prometheus.Registerer) error{
		n.buildFinder, n.buildMesh, n.buildOwnership, n.buildRegistry, n.buildQuota, n.buildEdges, n.buildMoves, n.buildMedia,
		n.buildWebhooks, n.buildRecordings, n.buildIngress, n.buildDatabase, n.buildSessions, n.buildCalls, n.buildBroadcasts,
		n.buildMeter, n.buildBackups, n.buildUsage, n.buildServers,
	} {
		if err := build(reg); err != nil {
			n.unbind()
			return nil, err
		}
	}
	return n, nil
}

// unbind releases the ports after New failed halfway. Components without a Close method are released by running them with a context
// that has ended.
func (n *Node) unbind() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if n.mesh != nil {
		_ = n.mesh.Close()
	}
	if n.sfu != nil {
		_ = n.sfu.Run(ended)
	}
	if n.turn != nil {
		_ = n.turn.Close()
	}
	if n.ownership != nil {
		_ = n.ownership.Close()
	}
	if n.ingresses != nil {
		n.ingresses.Close()
	}
	n.servers.unbind()
}

func (n *Node) buildServers(reg prometheus.Registerer) (err error) {
	sc := signal.DefaultConfig()
	sc.NodeID, sc.Region, sc.SoftwareVersion = n.cfg.ID, n.cfg.Region, n.cfg.Version
	sc.ClientAddr = n.cfg.clientAddr
	sc.CodecsOf = func(id mesh.Project) []signal.Codec { return publishCodecs(sc.PublishCodecs, n.codecs.enabled(id)) }
	sc.Revoked = n.keyUses.noting(n.access.tokenRevoked)
	sc.Admit = func(id mesh.Project) error { return joinRefusal(n.projects.Current().Admit(id)) }
	sc.MessageRate, sc.MessageByteRate = n.cfg.Limits.Messages, n.cfg.Limits.MessageKB*1000
	n.gate = overload.New(n.cfg.Limits.QueueDelay, reg)
	n.joins = limits.New(n.cfg.Limits, reg)
	if n.signal, err = signal.New(sc, n.keys.current, n, n.log, reg); err != nil {
		return err
	}
	n.buildAgents(reg)
	n.buildActivity()
	n.wireAdmission()
	n.wireOperations()
	n.wireSharedConfig()
	n.whip = whip.New(n.cfg.ID, n.whipDeps(), n.log, reg)
	n.handoff.whip = n.whip
	ac := api.DefaultConfig()
	ac.Keys, ac.TrustedProxies, ac.AdminToken = n.cfg.Keys, n.cfg.HTTP.TrustedProxies, n.cfg.HTTP.AdminToken
	ac.AllowFakeAddress, ac.OpenStatus, ac.ServeMetrics = n.cfg.HTTP.AllowFakeAddress, n.cfg.HTTP.OpenStatus, n.cfg.HTTP.Metrics
	ac.AnyoneRecords, ac.AllowShortSecrets = n.cfg.Media.Recording.Anyone, n.cfg.AllowShortSecrets
	ac.BehindProxy = n.cfg.HTTP.behindProxy()
	if n.cfg.HTTP.OpenTokens {
		ac.TokenPolicy = api.TokensOpen
	}
	gatherer, _ := reg.(prometheus.Gatherer)
	deps := api.Deps{
		Gate: n.gate, Keys: n.keys.current, Projects: n.projects, Manager: resealingManager{n.registry, n.ingresses}, Admit: n.quotas.admitRequest,
		Revoked: n.keyUses.noting(n.access.tokenRevoked), Allows: n.access.allowRequest, AllowIn: limits.NewRequests(n.cfg.Limits).AllowIn,
		Remaining:  n.access.remaining,
		ProjectNow: n.quotas.projectNow, ProjectWarnings: n.diagnostics.projectWarnings, Edges: n.edges.rank,
		Ready: n.NotReady, Rollout: n.cfg.rollout, Warnings: n.warnings.PublicTexts, Status: n.reporter.status, Mesh: n.reporter.meshView,
		Usage: n.reporter.meshUsage, ProjectUsage: n.meterBridge.projectUsage, Rooms: &n.roomsAPI, Gatherer: gatherer,
		Audit: n.audit.Add, Examine: n.prober.examine, Backup: n.backups.Write, Sessions: n.timelines.query,
		SessionsNotStored: n.timelines.whyNotStored, AdminToken: n.settings.adminToken, Reload: n.configs.reload, ChangeShared: n.shared.change,
		Operators: n.operators(), ReadAudit: n.activity.auditLines, Activity: n.activity.ofProject, Broadcasts: &n.broadcasts,
		Drain: &api.Drainer{Start: n.drain.start, Stop: n.drain.cancel, Status: n.drain.status, Within: n.cfg.DrainDeadline},
	}
	if n.api, err = api.New(ac, deps, n.log, reg); err != nil {
		return err
	}
	if err = n.buildNames(reg); err != nil {
		return err
	}
	return n.buildHTTP(reg)
}

// wireAdmission connects the jobs that decide about joins and API requests.
func (n *Node) wireAdmission() {
	n.access = accessPolicy{
		cfg: &n.cfg, projects: n.projects, revocations: n.revocations, directory: n.directory, calls: n.calls, pins: &n.pins,
		broadcasts: n.broadcasts.Service,
	}
	n.throttle = joinThrottle{cfg: &n.cfg, gate: n.gate, joins: n.joins, calls: n.calls, emulatedProbe: func() {}}
	n.redirector = redirector{
		cfg: &n.cfg, gossip: n.gossip, cluster: n.cluster, signal: n.signal, handoff: n.handoff, pins: &n.pins, edges: &n.edges,
	}
	n.admitter = admitter{
		cfg: &n.cfg, quota: n.quota, gossip: n.gossip, directory: n.directory, rooms: n.rooms, agents: n.agents, handoff: n.handoff,
		draining: &n.drain.active, redirector: &n.redirector, access: &n.access, throttle: &n.throttle, quotas: &n.quotas,
		callBridge: &n.callBridge, recordingBridge: &n.recordingBridge, timelines: &n.timelines,
	}
	n.signalling = signalHandler{trace: n.trace, signal: n.signal}
	n.whipBridge = whipBridge{keys: &n.keys, signal: n.signal, codecs: &n.codecs, admitter: &n.admitter, ingresses: n.ingresses, clientAddr: n.cfg.clientAddr}
	n.roomsAPI = roomsAPI{
		cfg: &n.cfg, quota: n.quota, gossip: n.gossip, cluster: n.cluster, ownership: n.ownership, revocations: n.revocations,
		directory: n.directory, recordings: n.recordings, agents: n.agents, pins: &n.pins, quotas: &n.quotas, callBridge: &n.callBridge,
		ingresses: n.ingresses,
	}
}

// wireOperations connects the jobs that move clients away and report on the node.
func (n *Node) wireOperations() {
	n.drain = drainer{
		cfg: &n.cfg, log: n.log, gossip: n.gossip, cluster: n.cluster, ownership: n.ownership, directory: n.directory, rooms: n.rooms,
		db: n.db, handoff: n.handoff, pins: &n.pins, edges: &n.edges, recordings: n.recordings,
	}
	n.mover = edgeMover{cfg: &n.cfg, log: n.log, rooms: n.rooms, moves: n.moves, draining: &n.drain.active, pins: &n.pins, edges: &n.edges}
	n.loadReporter = loadReporter{
		cfg: &n.cfg, gossip: n.gossip, cascade: n.cascade, directory: n.directory, rooms: n.rooms, sfu: n.sfu, calls: n.calls, load: &n.load,
		advertiser: &n.advertiser,
	}
	n.reporter = statusReporter{
		cfg: &n.cfg, started: n.started, gossip: n.gossip, cluster: n.cluster, ownership: n.ownership, cascade: n.cascade,
		directory: n.directory, rooms: n.rooms, webhooks: n.webhooks, survey: n.survey, warnings: n.warnings, load: &n.load,
		draining: &n.drain.active, address: &n.address, origins: &n.origins, members: &n.members, db: n.db,
	}
	n.configs = configReloader{
		cfg: &n.cfg, log: n.log, audit: n.audit, settings: &n.settings, keys: &n.reloader, webhooks: n.webhooks, joins: n.joins,
	}
	n.diagnostics = diagnostics{
		cfg: &n.cfg, registry: n.registry, gossip: n.gossip, ownership: n.ownership, admission: n.admission, calls: n.calls,
		sessions: n.sessions, geo: n.geo, servers: &n.servers, finder: n.finder, health: n.health, proxies: &n.proxies, regions: &n.regions,
		reloader: &n.reloader, configs: &n.configs, backups: n.schedule, timelines: &n.timelines, ingresses: n.ingresses, recordings: n.recordings,
		webhooks: n.webhooks, audit: n.audit,
	}
}

// component is a part of the node that runs for as long as the node does.
type component struct {
	name string
	run  func(context.Context) error
}

// Run runs the node until ctx ends or a component fails. Then it stops the components in the reverse order of their start: the HTTP
// server first, the mesh network and the logs last. It returns the error of the component that failed, or nil.
func (n *Node) Run(ctx context.Context) error {
	if err := n.address.find(ctx); err != nil {
		n.unbind()
		return err
	}
	components := []component{
		{"audit", n.audit.Run},
		{"trace", n.trace.Run},
		{"meshnet", n.mesh.Run},
		{"gossip", n.gossip.Run},
		{"cluster", n.cluster.Run},
		{"ownership", n.ownership.Run},
		{"admission", n.admission.Run},
		{"revocation", n.revocations.Run},
		{"networks", n.networks.Run},
		{"cascade", n.cascade.Run},
		{"upstreams", n.upstreams.Run},
		{"webhooks", n.webhooks.Run},
		{"quota", n.quota.Run},
		{"directory", n.directory.Run},
		{"agents", n.agents.Run},
		{"sfu", n.sfu.Run},
		{"rooms", n.rooms.Run},
		{"failures", n.meshObserver.reportFailures},
		{"recordings", n.recordings.Run},
		{"turn", n.turn.Run},
		{"database", n.db.Run}, // It stops after its users.
		{"calls", n.calls.Run},
		{"sessions", n.sessions.Run},
		{"erasures", n.finishErasures},
		{"broadcasts", n.broadcasts.Service.Run},
		{"projects", n.registry.Run}, // It stops before the parts whose data it purges.
		{"meter", n.meter.Run},       // So does this.
		{"backups", n.backups.Run},
		{"backup schedule", n.schedule.Run},
		{"load", n.loadReporter.run},
		{"usage", n.usage.Run},
		{"overload", n.throttle.run},
		{"signal", n.signal.Run},
		{"ingress", n.ingresses.Run},
		{"keys", n.reloader.run},
		{"key uses", n.keyUses.run},
		{"handoff", n.handoff.run},
		{"drain", n.drain.run},
		{"moves", n.mover.run},
		{"reachability", n.reachability().Run},
		{"health", n.health.Run},
		{"geo", func(ctx context.Context) error { return n.geo.Run(ctx, n.log) }},
		{"warnings", func(ctx context.Context) error {
			return n.warnings.Watch(ctx, n.cfg.Checks.Warnings, n.diagnostics.findWarnings)
		}},
	}
	if n.cfg.Shared != nil {
		components = append(components, component{"shared configuration", n.shared.run})
	}
	if n.cfg.findsAddress() {
		components = append(components, component{"address", n.finder.Run})
	}
	components = append(components, n.nameComponents()...)
	components = append(components, component{"http", n.servers.run})
	failed := make(chan error, len(components))
	stops := make([]func(), 0, len(components))
	for _, c := range components {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		done := make(chan struct{})
		go func() {
			defer close(done)
			err := c.run(own)
			switch {
			case own.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
			case err == nil:
				failed <- fmt.Errorf("node: %s ended unexpectedly", c.name)
			default:
				failed <- fmt.Errorf("node: %s: %w", c.name, err)
			}
		}()
		stops = append(stops, func() { cancel(); <-done })
	}
	n.log.Info("node started", "node", n.cfg.ID, "region", n.cfg.Region, "http", n.servers.listener.Addr().String(), "mesh", n.advertiser.meshAddress().String())
	var err error
	select {
	case <-ctx.Done():
		n.drain.beforeStop()
	case err = <-failed:
	}
	for i := len(stops) - 1; i >= 0; i-- {
		stops[i]()
	}
	n.log.Info("node stopped", "node", n.cfg.ID)
	return err
}
